import { call } from '../api/call.ts';
import type { Resource } from '../core/resource.ts';
import { bytes, dateTime } from '../core/text.ts';
import { guestOf, onlineNodes, storages } from '../live/store.ts';
import { Button, confirm, openDialog, openProblem } from '../parts/dialog.tsx';
import { Card, Facts, Page, Show, useLoad } from '../parts/page.tsx';
import { Meter, State } from '../parts/status.tsx';
import { ACTIONS_COLUMN, Table } from '../parts/table.tsx';
import { follow } from '../parts/task.tsx';
import { t } from '../words/words.ts';
import { PermissionsOn } from './acl.tsx';
import type { Origin } from './backup-restore.ts';
import { downloadUrl, Upload } from './upload.tsx';

interface Volume extends Origin {
    volid: string;
    content: string;
    format: string;
    size: number;
    ctime?: number;
    vmid?: number;
    notes?: string;
}

/** One that is unknown to a node that runs has not answered it. */
function StorageState({ row }: { row: Resource | undefined }) {
    const isAway = row?.status === 'unknown' && onlineNodes.value.includes(row.node!);
    return isAway ? <State of="offline" text={t('does not respond')} /> : <State of={row?.status} />;
}

const isArchive = (volume: Volume) => volume.content === 'backup' && /^(vma|restic)/.test(volume.format);

function Content({ node, storage }: { node: string; storage: string }) {
    const list = useLoad(
        () => call('GET /nodes/{node}/storage/{storage}/content', { node, storage }) as unknown as Promise<Volume[]>,
        [node, storage],
    );
    const remove = (volume: Volume) =>
        confirm({
            title: t('Delete {volume}', { volume: volume.volid }),
            action: t('Delete'),
            danger: true,
            text: t('The volume is permanently deleted.'),
            run: async () => {
                follow(
                    await call('DELETE /nodes/{node}/storage/{storage}/content/{volume}', {
                        node,
                        storage,
                        volume: volume.volid,
                    }),
                );
                setTimeout(list.reload, 1000);
            },
        });
    const restore = async ({ volid, vmid = 0, ...origin }: Volume) =>
        (await import('./backup-restore.ts')).openRestore(node, volid, guestOf(vmid), origin);
    const upkeep = (path: 'verify' | 'compact') =>
        call(`POST /nodes/{node}/storage/{storage}/${path}`, { node, storage }).then(follow, openProblem);
    const site = async (form: 'openSync' | 'openRecover') => (await import('./second-site.ts'))[form](node, storage);
    return (
        <div class="fill">
            <div class="toolbar">
                {list.data?.some(({ format }) => format === 'restic') && (
                    <>
                        <Button writes onClick={() => void upkeep('verify')}>
                            {t('Verify backups')}
                        </Button>
                        <Button writes onClick={() => void upkeep('compact')}>
                            {t('Free unused space')}
                        </Button>
                        <Button writes onClick={() => void site('openSync')}>
                            {t('Copy backups')}
                        </Button>
                        <Button writes onClick={() => void site('openRecover')}>
                            {t('Recover a site')}
                        </Button>
                    </>
                )}
                <Button
                    icon="upload"
                    writes
                    onClick={() => openDialog(() => <Upload node={node} storage={storage} done={list.reload} />)}
                >
                    {t('Upload')}
                </Button>
                <Button icon="download" writes onClick={() => downloadUrl(node, storage, list.reload)}>
                    {t('Download from URL')}
                </Button>
            </div>
            <Show of={list}>
                {(rows) => (
                    <Table
                        label={t('Content')}
                        long
                        rows={rows}
                        id={(row) => row.volid}
                        sort="volid"
                        empty={<p>{t('Nothing is stored here yet.')}</p>}
                        columns={[
                            {
                                key: 'volid',
                                title: t('Volume'),
                                value: (row) => row.volid,
                                cell: (row) => <span class="mono">{row.volid.replace(/^[^:]*:/, '')}</span>,
                            },
                            { key: 'content', title: t('Content'), width: '8rem', value: (row) => row.content },
                            {
                                key: 'format',
                                title: t('Format'),
                                width: '6rem',
                                wide: true,
                                value: (row) => row.format,
                            },
                            {
                                key: 'vmid',
                                title: t('VM'),
                                width: '6rem',
                                wide: true,
                                value: (row) => row.vmid,
                                cell: (row) => (row.vmid ? <a href={`#/guest/${row.vmid}`}>{row.vmid}</a> : '–'),
                            },
                            {
                                key: 'size',
                                title: t('Size'),
                                width: '7rem',
                                numeric: true,
                                value: (row) => row.size,
                                cell: (row) => bytes(row.size),
                            },
                            {
                                key: 'ctime',
                                title: t('Created'),
                                width: '10rem',
                                wide: true,
                                value: (row) => row.ctime,
                                cell: (row) => dateTime(row.ctime),
                            },
                            {
                                key: 'restore',
                                title: '',
                                width: rows.some(isArchive) ? '10rem' : '0',
                                value: () => '',
                                cell: (row) =>
                                    isArchive(row) && (
                                        <Button
                                            kind="quiet"
                                            writes
                                            onClick={() => void restore(row).catch(openProblem)}
                                        >
                                            {t('Restore')}
                                        </Button>
                                    ),
                            },
                            {
                                ...ACTIONS_COLUMN,
                                width: '4rem',
                                cell: (row) => (
                                    <Button
                                        kind="quiet"
                                        icon="trash"
                                        writes
                                        label={t('Delete {volume}', { volume: row.volid })}
                                        onClick={() => remove(row)}
                                    />
                                ),
                            },
                        ]}
                    />
                )}
            </Show>
        </div>
    );
}

function StorageSummary({ node, storage }: { node: string; storage: string }) {
    const data = useLoad(
        () => call('GET /nodes/{node}/storage/{storage}/status', { node, storage }) as Promise<Record<string, any>>,
        [node, storage],
        10_000,
    );
    const others = storages.value.filter((row) => row.storage === storage);
    const medium: string | undefined = data.data?.medium;
    const lacksMount = medium === 'unmounted' || medium === 'not-shared';
    const adopt = () =>
        confirm({
            title: t('Adopt the medium of {storage}', { storage }),
            action: t('Adopt'),
            danger: medium !== 'unproven',
            text: lacksMount
                ? t('The expected file system is not mounted. New disks and backups will go to the plain directory.')
                : t(
                      'The storage will use what is at its path now. Volumes on the earlier medium will count as missing.',
                  ),
            run: async () => {
                await call('POST /nodes/{node}/storage/{storage}/adopt', { node, storage, force: lacksMount });
                data.reload();
            },
        });
    return (
        <div class="grid two">
            <Card
                title={t('Space')}
                icon="storage"
                actions={
                    medium && (
                        <Button writes onClick={adopt}>
                            {t('Adopt medium')}
                        </Button>
                    )
                }
            >
                <Show of={data}>
                    {(row) => (
                        <Facts
                            of={[
                                [
                                    t('State'),
                                    <State
                                        of={row.active ? 'available' : 'offline'}
                                        text={
                                            row.active
                                                ? undefined
                                                : row.medium
                                                  ? t('its medium is missing')
                                                  : row.since
                                                    ? t('no response since {time}', { time: dateTime(row.since) })
                                                    : t('does not respond')
                                        }
                                    />,
                                ],
                                [t('Reason'), row.why],
                                [
                                    t('Used'),
                                    <Meter
                                        label={t('Used')}
                                        share={row.used / row.total}
                                        text={`${bytes(row.used)} / ${bytes(row.total)}`}
                                    />,
                                ],
                                [t('Type'), row.type],
                                [t('Content'), String(row.content).replaceAll(',', ', ')],
                                [t('Shared'), row.shared ? t('Yes') : t('No')],
                            ]}
                        />
                    )}
                </Show>
            </Card>
            <Card title={t('On the nodes')} icon="node">
                <ul class="rows">
                    {others.map((row) => (
                        <li key={row.id}>
                            <a href={`#/storage/${row.node}/${storage}`}>{row.node}</a>
                            <StorageState row={row} />
                        </li>
                    ))}
                </ul>
            </Card>
        </div>
    );
}

export const StoragePage = ({ node, storage, tab }: { node: string; storage: string; tab: string | undefined }) => {
    const row = storages.value.find((one) => one.node === node && one.storage === storage);
    return (
        <Page
            icon="storage"
            title={<b>{storage}</b>}
            state={
                <>
                    <StorageState row={row} />
                    <span class="muted">{t('on {node}', { node })}</span>
                </>
            }
            base={`/storage/${node}/${storage}`}
            tab={tab}
            tabs={[
                { id: 'summary', title: t('Summary'), render: () => <StorageSummary node={node} storage={storage} /> },
                { id: 'content', title: t('Content'), render: () => <Content node={node} storage={storage} /> },
                {
                    id: 'permissions',
                    title: t('Permissions'),
                    render: () => <PermissionsOn path={`/storage/${storage}`} />,
                },
            ]}
        />
    );
};

export function Storages({ node }: { node?: string }) {
    const rows = storages.value.filter((row) => node === undefined || row.node === node);
    return (
        <Table
            label={t('Storage')}
            rows={rows}
            id={(row) => row.id}
            sort="status"
            columns={[
                {
                    key: 'status',
                    title: t('State'),
                    width: '9rem',
                    value: (row) => (row.status === 'available' ? 1 : 0),
                    cell: (row) => <StorageState row={row} />,
                },
                {
                    key: 'storage',
                    title: t('Name'),
                    value: (row) => row.storage,
                    cell: (row) => <a href={`#/storage/${row.node}/${row.storage}`}>{row.storage}</a>,
                },
                ...(node === undefined
                    ? [{ key: 'node', title: t('Node'), width: '8rem', value: (row: (typeof rows)[0]) => row.node }]
                    : []),
                { key: 'type', title: t('Type'), width: '7rem', wide: true, value: (row) => row.plugintype },
                {
                    key: 'shared',
                    title: t('Shared'),
                    width: '6rem',
                    wide: true,
                    value: (row) => row.shared,
                    cell: (row) => (row.shared ? t('Yes') : t('No')),
                },
                {
                    key: 'content',
                    title: t('Content'),
                    wide: true,
                    value: (row) => row.content,
                    cell: (row) => (row.content ?? '').replaceAll(',', ', '),
                },
                {
                    key: 'used',
                    title: t('Used'),
                    width: '14rem',
                    value: (row) => (row.disk ?? 0) / (row.maxdisk ?? 1),
                    cell: (row) => (
                        <Meter
                            label={t('Used')}
                            share={(row.disk ?? NaN) / (row.maxdisk ?? NaN)}
                            text={`${bytes(row.disk)} / ${bytes(row.maxdisk)}`}
                        />
                    ),
                },
            ]}
        />
    );
}
