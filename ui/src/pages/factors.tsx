import { call, session } from '../api/call.ts';
import { makeKey } from '../api/passkey.ts';
import { dateTime } from '../core/text.ts';
import { Button, Dialog, openDialog } from '../parts/dialog.tsx';
import { openForm } from '../parts/form.tsx';
import { Show, useLoad } from '../parts/page.tsx';
import { ACTIONS_COLUMN, Table } from '../parts/table.tsx';
import { t } from '../words/words.ts';

interface Factor {
    id: string;
    type: string;
    description?: string;
    created?: number;
    enable?: number;
}
interface OfUser {
    userid: string;
    entries: Factor[];
    'totp-locked'?: number;
    'tfa-locked-until'?: number;
}

const ALPHABET = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';
/** 160 random bits as authenticator programs take them. */
const secret = () => [...crypto.getRandomValues(new Uint8Array(32))].map((byte) => ALPHABET[byte % 32]).join('');

const ownPassword = () =>
    session.value?.username === 'root@pam'
        ? []
        : [{ name: 'password', label: t('Your own password'), kind: 'password' as const, needed: true }];

function addTotp(userid: string, done: () => void): void {
    const key = secret();
    const uri = `otpauth://totp/${encodeURIComponent(`quorate:${userid}`)}?secret=${key}&issuer=quorate&digits=6&algorithm=SHA1&period=30`;
    openForm({
        title: t('Add an authenticator'),
        action: t('Add'),
        values: { description: t('phone') },
        intro: (
            <>
                <p>{t('Enter this key in an authenticator program, then the code that it shows.')}</p>
                <p>
                    <code class="wrap secret">{key.replace(/(.{4})/g, '$1 ')}</code>
                </p>
                <p>
                    <a href={uri}>{t('Open in a program on this device')}</a>
                </p>
            </>
        ),
        fields: [
            { name: 'description', label: t('Description'), needed: true },
            { name: 'value', label: t('Code'), needed: true },
            ...ownPassword(),
        ],
        submit: (values) =>
            call('POST /access/tfa/{userid}', { userid, type: 'totp', totp: uri, ...values }).then(done),
    });
}

const addKey = (userid: string, done: () => void) =>
    openForm({
        title: t('Add a security key'),
        action: t('Add'),
        intro: t('A passkey of this browser or phone, or a key that is plugged in.'),
        fields: [{ name: 'description', label: t('Description'), needed: true }, ...ownPassword()],
        submit: async (values) => {
            const asked = { userid, type: 'webauthn' as const, ...values };
            const { challenge } = (await call('POST /access/tfa/{userid}', asked)) as { challenge: string };
            await call('POST /access/tfa/{userid}', { ...asked, value: await makeKey(challenge) });
            done();
        },
    });

const addRecovery = (userid: string, done: () => void) =>
    openForm({
        title: t('Create recovery keys'),
        action: t('Make'),
        intro: t('Each key allows one login if the authenticator is lost. Older keys become invalid.'),
        fields: ownPassword(),
        submit: async (values) => {
            const made = (await call('POST /access/tfa/{userid}', { userid, type: 'recovery', ...values })) as {
                recovery: string[];
            };
            done();
            openDialog(() => (
                <Dialog title={t('Recovery keys')}>
                    <p class="banner warn">
                        {t('They are shown only once. Print them, or keep them in a safe place.')}
                    </p>
                    <pre class="log">{made.recovery.join('\n')}</pre>
                </Dialog>
            ));
        },
    });

export function SecondFactors() {
    const list = useLoad(() => call('GET /access/tfa') as Promise<OfUser[]>);
    const userid = session.value!.username;
    const remove = (user: string, id: string) =>
        openForm({
            title: t('Remove the second factor'),
            action: t('Remove'),
            intro: t('{user} then logs in without it.', { user }),
            fields: ownPassword(),
            submit: (values) =>
                call('DELETE /access/tfa/{userid}/{id}', { userid: user, id, ...values }).then(list.reload),
        });
    return (
        <>
            <div class="toolbar">
                <Button icon="plus" writes onClick={() => addTotp(userid, list.reload)}>
                    {t('Authenticator')}
                </Button>
                <Button icon="key" writes onClick={() => addKey(userid, list.reload)}>
                    {t('Security key')}
                </Button>
                <Button icon="key" writes onClick={() => addRecovery(userid, list.reload)}>
                    {t('Recovery keys')}
                </Button>
            </div>
            <Show of={list}>
                {(users) => (
                    <Table
                        label={t('Two Factor')}
                        rows={users.flatMap((user) => user.entries.map((entry) => ({ ...entry, user })))}
                        id={(row) => `${row.user.userid} ${row.id}`}
                        empty={<p>{t('No user has a second factor. A stolen password is enough to log in.')}</p>}
                        columns={[
                            { key: 'user', title: t('User'), value: (row) => row.user.userid },
                            { key: 'type', title: t('Type'), value: (row) => row.type },
                            { key: 'description', title: t('Description'), value: (row) => row.description },
                            {
                                key: 'created',
                                title: t('Created'),
                                wide: true,
                                value: (row) => row.created,
                                cell: (row) => dateTime(row.created),
                            },
                            {
                                ...ACTIONS_COLUMN,
                                width: '10rem',
                                cell: (row) => (
                                    <span class="row-actions">
                                        {!!row.user['totp-locked'] && (
                                            <Button
                                                writes
                                                onClick={() =>
                                                    void call('PUT /access/users/{userid}/unlock-tfa', {
                                                        userid: row.user.userid,
                                                    }).then(list.reload)
                                                }
                                            >
                                                {t('Unlock')}
                                            </Button>
                                        )}
                                        <Button
                                            kind="quiet"
                                            icon="trash"
                                            writes
                                            label={t('Remove the second factor')}
                                            onClick={() => remove(row.user.userid, row.id)}
                                        />
                                    </span>
                                ),
                            },
                        ]}
                    />
                )}
            </Show>
        </>
    );
}
