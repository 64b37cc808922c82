import { call, session } from '../api/call.ts';
import { dateTime } from '../core/text.ts';
import { Button, confirm, Dialog, openDialog } from '../parts/dialog.tsx';
import { entered, openForm } from '../parts/form.tsx';
import { Facts, Show, useLoad } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { ACTIONS_COLUMN, Table } from '../parts/table.tsx';
import { t } from '../words/words.ts';
import { names, Records, type Row } from './records.tsx';

const showSecret = (id: string, value: string) =>
    openDialog(() => (
        <Dialog title={t('Token {id}', { id })}>
            <p class="banner warn">{t('The secret is shown only once. Keep it in a safe place.')}</p>
            <Facts
                of={[
                    [t('Token'), <code class="wrap">{id}</code>],
                    [t('Secret'), <code class="wrap secret">{value}</code>],
                ]}
            />
            <div class="actions">
                <Button icon="copy" onClick={() => void navigator.clipboard.writeText(value)}>
                    {t('Copy')}
                </Button>
            </div>
        </Dialog>
    ));

function Tokens({ userid }: { userid: string }) {
    const list = useLoad(() => call('GET /access/users/{userid}/token', { userid }) as Promise<Row[]>, [userid]);
    const add = () =>
        openForm({
            title: t('New API token of {user}', { user: userid }),
            action: t('Make'),
            values: { privsep: '1' },
            fields: [
                { name: 'tokenid', label: t('Name'), needed: true },
                {
                    name: 'privsep',
                    label: t('Privilege separation'),
                    kind: 'check',
                    help: t("Otherwise the token has all of the user's permissions."),
                },
                { name: 'comment', label: t('Comment') },
            ],
            submit: async (values) => {
                const made = (await call('POST /access/users/{userid}/token/{tokenid}', {
                    userid,
                    ...entered(values),
                })) as Row;
                showSecret(made['full-tokenid'], made.value);
            },
        });
    const remove = (tokenid: string) =>
        confirm({
            title: t('Revoke token {id}', { id: tokenid }),
            action: t('Revoke'),
            danger: true,
            text: t('Clients that use it lose access immediately.'),
            run: () => call('DELETE /access/users/{userid}/token/{tokenid}', { userid, tokenid }),
        });
    return (
        <Dialog title={t('API tokens of {user}', { user: userid })} wide>
            <div class="toolbar">
                <Button icon="plus" writes onClick={add}>
                    {t('New token')}
                </Button>
            </div>
            <Show of={list}>
                {(rows) => (
                    <Table
                        label={t('API tokens')}
                        rows={rows}
                        id={(row) => row.tokenid}
                        empty={<p>{t('None.')}</p>}
                        columns={[
                            { key: 'tokenid', title: t('Name'), value: (row) => row.tokenid },
                            {
                                key: 'privsep',
                                title: t('Rights'),
                                value: (row) => row.privsep,
                                cell: (row) => (row.privsep ? t('separate') : t('those of the user')),
                            },
                            {
                                key: 'expire',
                                title: t('Expires'),
                                value: (row) => row.expire,
                                cell: (row) => (row.expire ? dateTime(row.expire) : t('never')),
                            },
                            { key: 'comment', title: t('Comment'), value: (row) => row.comment },
                            {
                                ...ACTIONS_COLUMN,
                                width: '7rem',
                                cell: (row) => (
                                    <Button writes onClick={() => remove(row.tokenid)}>
                                        {t('Revoke')}
                                    </Button>
                                ),
                            },
                        ]}
                    />
                )}
            </Show>
        </Dialog>
    );
}

const password = (userid: string) =>
    openForm({
        title: t('Password of {user}', { user: userid }),
        fields: [
            { name: 'password', label: t('New password'), kind: 'password', needed: true },
            { name: 'again', label: t('Confirm password'), kind: 'password', needed: true },
            ...(session.value?.username === 'root@pam'
                ? []
                : [
                      {
                          name: 'confirmation-password',
                          label: t('Your own password'),
                          kind: 'password' as const,
                          needed: true,
                      },
                  ]),
        ],
        submit: ({ again, ...values }) => {
            if (again !== values.password) throw new Error(t('The passwords do not match.'));
            return call('PUT /access/password', { userid, ...entered(values) });
        },
    });

export const Users = () => (
    <Records
        what={t('User')}
        id="userid"
        path="/access/users"
        fixed={['password']}
        columns={[
            {
                key: 'enable',
                title: t('State'),
                width: '8rem',
                value: (row) => row.enable,
                cell: (row) => <State of={row.enable === 0 ? 'disabled' : 'active'} />,
            },
            {
                key: 'name',
                title: t('Full name'),
                wide: true,
                value: (row) => [row.firstname, row.lastname].filter(Boolean).join(' '),
            },
            { key: 'groups', title: t('Groups'), wide: true, value: (row) => String(row.groups ?? '') },
            {
                key: 'expire',
                title: t('Expires'),
                width: '9rem',
                wide: true,
                value: (row) => row.expire,
                cell: (row) => (row.expire ? dateTime(row.expire).slice(0, 10) : t('never')),
            },
            { key: 'comment', title: t('Comment'), wide: true, value: (row) => row.comment },
        ]}
        fields={async () => [
            {
                name: 'password',
                label: t('Password'),
                kind: 'password',
                help: t("At least 8 characters; users of realm pam use the host's password."),
            },
            { name: 'groups', label: t('Groups'), kind: 'many', options: await names('/access/groups', 'groupid') },
            { name: 'firstname', label: t('First name') },
            { name: 'lastname', label: t('Last name') },
            { name: 'email', label: t('E-mail') },
            { name: 'comment', label: t('Comment') },
            { name: 'enable', label: t('Enabled'), kind: 'check' },
        ]}
        more={(row) => (
            <>
                <Button onClick={() => openDialog(() => <Tokens userid={row.userid} />)}>{t('Tokens')}</Button>
                <Button
                    kind="quiet"
                    icon="key"
                    writes
                    label={t('Password of {user}', { user: row.userid })}
                    onClick={() => password(row.userid)}
                />
            </>
        )}
    />
);
