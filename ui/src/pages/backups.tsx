import { call } from '../api/call.ts';
import type { Resource } from '../core/resource.ts';
import { bytes, dateTime } from '../core/text.ts';
import { Button, confirm, Dialog, openDialog, openProblem, Problem } from '../parts/dialog.tsx';
import { entered, openForm } from '../parts/form.tsx';
import { Icon } from '../parts/icon.tsx';
import { openMenu, type Action } from '../parts/menu.tsx';
import { Show, useLoad } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { ACTIONS_COLUMN, Table, type Column } from '../parts/table.tsx';
import { finished, follow } from '../parts/task.tsx';
import { t } from '../words/words.ts';
import { openFiles } from './backup-files.tsx';
import { backupDefaults, backupFields } from './backup-options.ts';
import { openRestore, otherVmText, type Origin } from './backup-restore.ts';
import { storagesFor } from './choices.ts';

interface Archive extends Origin {
    volid: string;
    size: number;
    ctime?: number;
    format?: string;
    notes?: string;
    protected?: number;
    rehearsal?: { state: string };
    verification?: { state: string };
    suspect?: number;
}

const storageOf = ({ volid }: Archive) => volid.slice(0, volid.indexOf(':'));

/** A storage that fails does not hide the archives of the others. */
async function loadArchives(node: string, vmid: number) {
    const storages = await storagesFor(node, 'backup');
    const lists = await Promise.allSettled(
        storages.map(async ({ value: storage, off }) => {
            if (off) throw new Error(`${storage}: ${off}`);
            return call('GET /nodes/{node}/storage/{storage}/content', { node, storage, content: 'backup', vmid });
        }),
    );
    return {
        archives: lists.flatMap((list) => (list.status === 'fulfilled' ? (list.value as Archive[]) : [])),
        failure: lists.find((list) => list.status === 'rejected')?.reason as unknown,
    };
}

/** Calls @then when the task in @answer, if there is one, has ended. */
function afterTask(answer: unknown, then: () => void): void {
    const ended = String(answer).startsWith('UPID:') ? finished(String(answer)) : Promise.resolve();
    void ended.catch(() => undefined).then(then);
}

async function openBackup({ node, vmid }: Resource, reload: () => void): Promise<void> {
    const storages = await storagesFor(node!, 'backup');
    openForm({
        title: t('Back up VM {vmid}', { vmid }),
        action: t('Back up'),
        values: { ...backupDefaults(storages), remove: '0' },
        fields: [
            ...backupFields(storages),
            { name: 'protected', label: t('Protect from deletion'), kind: 'check' },
            {
                name: 'remove',
                label: t('Prune older backups'),
                kind: 'check',
                help: t('The retention of the storage applies.'),
            },
            {
                name: 'compare',
                label: t('Read all data'),
                kind: 'check',
                help: t('An incremental backup then also checks that no change was missed.'),
            },
        ],
        submit: async (values) => {
            const upid = await call('POST /nodes/{node}/vzdump', { node, vmid, ...entered(values) });
            follow(upid);
            afterTask(upid, reload);
        },
    });
}

function Configuration({ node, volume }: { node: string; volume: string }) {
    const config = useLoad(() => call('GET /nodes/{node}/vzdump/extractconfig', { node, volume }));
    return (
        <Dialog title={t('Stored configuration')} wide>
            <Show of={config}>
                {(text) => (
                    <pre class="log" tabIndex={0}>
                        {text}
                    </pre>
                )}
            </Show>
        </Dialog>
    );
}

function archiveActions(node: string, archive: Archive, reload: () => void): Action[] {
    const where = { node, storage: storageOf(archive), volume: archive.volid };
    const edit = () =>
        openForm({
            title: t('Notes and protection'),
            values: { notes: archive.notes ?? '', protected: archive.protected ? '1' : '0' },
            fields: [
                { name: 'notes', label: t('Notes'), kind: 'area' },
                { name: 'protected', label: t('Protect from deletion'), kind: 'check' },
            ],
            submit: (values) =>
                call('PUT /nodes/{node}/storage/{storage}/content/{volume}', {
                    ...where,
                    notes: values.notes,
                    protected: values.protected === '1',
                }).then(reload),
        });
    const remove = () =>
        confirm({
            title: t('Delete the backup of {time}', { time: dateTime(archive.ctime) }),
            action: t('Delete'),
            danger: true,
            text: archive.volid,
            run: async () =>
                afterTask(await call('DELETE /nodes/{node}/storage/{storage}/content/{volume}', where), reload),
        });
    return [
        {
            text: t('Restore files'),
            icon: 'folder',
            off: archive.format !== 'restic' && t('Only for backups on a storage of the type restic'),
            run: () => openFiles(where, archive.ctime),
        },
        {
            text: t('Stored configuration'),
            icon: 'list',
            run: () => openDialog(() => <Configuration node={node} volume={archive.volid} />),
        },
        { text: t('Notes and protection'), icon: 'edit', run: edit },
        { text: t('Delete'), icon: 'trash', off: !!archive.protected && t('The backup is protected'), run: remove },
    ];
}

function verdictOf({ verification, suspect }: Archive): string | undefined {
    if (verification && verification.state !== 'ok') return t('damaged');
    return suspect ? t('suspect') : verification && t('passed');
}

const jobOf = ({ owner = '' }: Archive) => (owner === 'manual' ? t('by hand') : /^job:(.*)/.exec(owner)?.[1]);

const columns = (guest: Resource, reload: () => void): Column<Archive>[] => [
    {
        key: 'time',
        title: t('Taken'),
        width: '12rem',
        value: (row) => row.ctime,
        cell: (row) => (
            <span class="with-icon" title={row.volid}>
                {dateTime(row.ctime)}
                {!!row.protected && (
                    <>
                        <Icon name="shield" />
                        <span class="unseen">{t('The backup is protected')}</span>
                    </>
                )}
                {otherVmText(row) && <State of="warn" text={otherVmText(row)} />}
            </span>
        ),
    },
    { key: 'owner', title: t('Job'), width: '8rem', wide: true, value: jobOf },
    { key: 'notes', title: t('Notes'), wide: true, value: (row) => row.notes?.split('\n')[0] ?? '' },
    { key: 'storage', title: t('Storage'), wide: true, value: storageOf },
    { key: 'format', title: t('Format'), width: '7rem', wide: true, value: (row) => row.format },
    {
        key: 'verification',
        title: t('Verification'),
        width: '8rem',
        wide: true,
        value: verdictOf,
    },
    {
        key: 'rehearsal',
        title: t('Rehearsal'),
        width: '7rem',
        wide: true,
        value: ({ rehearsal }) => rehearsal && (rehearsal.state === 'ok' ? t('passed') : t('not passed')),
    },
    {
        key: 'size',
        title: t('Size'),
        width: '7rem',
        wide: true,
        numeric: true,
        value: (row) => row.size,
        cell: (row) => bytes(row.size),
    },
    {
        ...ACTIONS_COLUMN,
        width: '12rem',
        cell: (row) => (
            <span class="row-actions">
                <Button writes onClick={() => void openRestore(guest.node!, row.volid, guest, row).catch(openProblem)}>
                    {t('Restore')}
                </Button>
                <Button
                    kind="quiet"
                    icon="more"
                    label={t('More for the backup of {time}', { time: dateTime(row.ctime) })}
                    onClick={(event) => openMenu(event, archiveActions(guest.node!, row, reload))}
                />
            </span>
        ),
    },
];

export function Backups({ guest }: { guest: Resource }) {
    const list = useLoad(() => loadArchives(guest.node!, guest.vmid!), [guest.node, guest.lock], 15_000);
    return (
        <>
            <div class="toolbar">
                <Button
                    icon="download"
                    writes
                    off={guest.lock && t('The VM is locked: {lock}', { lock: guest.lock })}
                    onClick={() => void openBackup(guest, list.reload)}
                >
                    {t('Back up now')}
                </Button>
            </div>
            <Show of={list}>
                {({ archives, failure }) => (
                    <>
                        <Problem error={failure} retry={list.reload} />
                        <Table
                            label={t('Backups')}
                            rows={archives}
                            id={(row) => row.volid}
                            sort="-time"
                            columns={columns(guest, list.reload)}
                            empty={t('The storages of this node have no backup of this VM.')}
                        />
                    </>
                )}
            </Show>
        </>
    );
}
