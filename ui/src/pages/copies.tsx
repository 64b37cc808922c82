import { call } from '../api/call.ts';
import { bytes, later, shortTime } from '../core/text.ts';
import { guestOf, now, replications } from '../live/store.ts';
import { Button, confirm } from '../parts/dialog.tsx';
import { openForm } from '../parts/form.tsx';
import { Card, Show, useLoad } from '../parts/page.tsx';
import { Ago, State } from '../parts/status.tsx';
import { ACTIONS_COLUMN, Table } from '../parts/table.tsx';
import { followThen } from '../parts/task.tsx';
import { t } from '../words/words.ts';
import { rootOnly } from './fence-devices.tsx';

interface DiskCopy {
    node: string;
    online: boolean | number;
    kind: string;
    state: string;
    size: number;
    time?: number;
    name?: string;
    problem?: string;
    'last-seen'?: number;
}

const POLL_MS = 5000;
const STATES: Record<string, [string, string]> = {
    current: ['ok', later('current')],
    older: ['idle', later('older')],
    newer: ['warn', later('newer')],
    diverged: ['warn', later('diverged')],
};

function CopyState({ copy }: { copy: DiskCopy }) {
    const [look, word] = STATES[copy.state] ?? ['unknown', later('unknown')];
    const seen = copy['last-seen'];
    return (
        <>
            <State of={copy.problem || !copy.online ? 'warn' : look} text={t(word)} />
            {copy.problem && <small class="condition">{copy.problem}</small>}
            {!copy.online && (
                <small class="condition">
                    {seen ? t('offline, last seen {time}', { time: shortTime(seen, now.value) }) : t('offline')}
                </small>
            )}
        </>
    );
}

/** All copies of a VM's disks in the cluster. Shows nothing for a VM that has only its own. */
export function Copies({ vmid }: { vmid: number }) {
    const list = useLoad<DiskCopy[]>(() => call('GET /cluster/copies', { vmid }), [vmid, replications.value], POLL_MS);
    const restore = (node: string, name: string) =>
        confirm({
            title: t('Restore {name}', { name }),
            text: [
                t('The VM must be stopped. It is switched to this data, and its present disks are set aside in turn.'),
                guestOf(vmid)?.node === node ? '' : t('The VM moves to {node}.', { node }),
            ].join(' '),
            action: t('Restore'),
            danger: true,
            run: async () => followThen(await call('POST /nodes/{node}/restore-diverged', { node, name }), list.reload),
        });
    const save = (node: string, name: string) =>
        openForm({
            title: t('Export {name}', { name }),
            intro: t('Its disk images are copied into a directory on {node}.', { node }),
            fields: [{ name: 'directory', label: t('Directory'), needed: true }],
            values: { directory: `/var/lib/vz/${name}` },
            action: t('Export'),
            submit: async ({ directory = '' }) =>
                followThen(await call('POST /nodes/{node}/export-diverged', { node, name, directory }), list.reload),
        });
    const discard = (node: string, name: string) =>
        confirm({
            title: t('Discard {name}', { name }),
            text: t('Writes that exist only in this data are lost. This cannot be undone.'),
            action: t('Discard data'),
            danger: true,
            run: async () => followThen(await call('POST /nodes/{node}/discard-diverged', { node, name }), list.reload),
        });
    if (list.data?.length === 1) return null;
    return (
        <Show of={list}>
            {(copies) => (
                <Card title={t('Copies')}>
                    <Table
                        label={t('Copies')}
                        rows={copies}
                        id={(copy) => `${copy.node}/${copy.name ?? copy.kind}`}
                        columns={[
                            {
                                key: 'state',
                                title: t('State'),
                                width: '16rem',
                                value: (copy) => copy.state,
                                cell: (copy) => <CopyState copy={copy} />,
                            },
                            { key: 'node', title: t('Node'), width: '8rem', value: (copy) => copy.node },
                            {
                                key: 'kind',
                                title: t('Type'),
                                width: '16rem',
                                value: (copy) => copy.name ?? (copy.kind === 'disks' ? t('Disks') : t('Replica')),
                            },
                            {
                                key: 'age',
                                title: t('Age'),
                                width: '9rem',
                                value: (copy) => copy.time,
                                cell: (copy) =>
                                    !copy.time ? (
                                        '–'
                                    ) : now.value - copy.time <= POLL_MS / 1000 + 1 ? (
                                        t('just now')
                                    ) : (
                                        <Ago at={copy.time} />
                                    ),
                            },
                            {
                                key: 'size',
                                title: t('Size'),
                                width: '7rem',
                                numeric: true,
                                value: (copy) => copy.size,
                                cell: (copy) => bytes(copy.size),
                            },
                            {
                                ...ACTIONS_COLUMN,
                                width: '24rem',
                                cell: ({ node, name, online }) =>
                                    name && online ? (
                                        <span class="row-actions">
                                            <Button writes onClick={() => restore(node, name)}>
                                                {t('Restore')}
                                            </Button>
                                            <Button writes off={rootOnly()} onClick={() => save(node, name)}>
                                                {t('Export')}
                                            </Button>
                                            <Button writes onClick={() => discard(node, name)}>
                                                {t('Discard data')}
                                            </Button>
                                        </span>
                                    ) : null,
                            },
                        ]}
                    />
                </Card>
            )}
        </Show>
    );
}
