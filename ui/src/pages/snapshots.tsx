import { call } from '../api/call.ts';
import type { Resource } from '../core/resource.ts';
import { Button, confirm } from '../parts/dialog.tsx';
import { openForm } from '../parts/form.tsx';
import { Icon } from '../parts/icon.tsx';
import { Show, useLoad } from '../parts/page.tsx';
import { Ago } from '../parts/status.tsx';
import { ACTIONS_COLUMN, Table } from '../parts/table.tsx';
import { finished, follow } from '../parts/task.tsx';
import { t } from '../words/words.ts';

interface Snapshot {
    name: string;
    description?: string;
    snaptime?: number;
    vmstate?: number;
    parent?: string;
    depth: number;
}

/** Children below their parents; the present state is the last of its line. */
function inOrder(rows: readonly Omit<Snapshot, 'depth'>[]): Snapshot[] {
    const below = (parent: string | undefined, depth: number): Snapshot[] =>
        rows
            .filter(
                (row) =>
                    row.parent === parent || (parent === undefined && !rows.some((other) => other.name === row.parent)),
            )
            .sort((a, b) => (a.snaptime ?? Infinity) - (b.snaptime ?? Infinity))
            .flatMap((row) => [{ ...row, depth }, ...below(row.name, depth + 1)]);
    return below(undefined, 0);
}

export function Snapshots({ guest }: { guest: Resource }) {
    const where = { node: guest.node!, vmid: guest.vmid! };
    const list = useLoad(
        () => call('GET /nodes/{node}/qemu/{vmid}/snapshot', where) as Promise<Snapshot[]>,
        [guest.node, guest.lock],
    );
    const run = (answer: unknown) => {
        follow(answer);
        void finished(String(answer))
            .catch(() => undefined)
            .then(list.reload);
    };
    const take = () =>
        openForm({
            title: t('Take a snapshot'),
            action: t('Take'),
            values: { vmstate: guest.status === 'running' ? '1' : '0' },
            fields: [
                { name: 'snapname', label: t('Name'), needed: true, help: t('Begins with a letter') },
                { name: 'description', label: t('Description'), kind: 'area' },
                {
                    name: 'vmstate',
                    label: t('Include RAM'),
                    kind: 'check',
                    when: () => guest.status === 'running',
                    help: t('After a rollback the VM resumes where it was.'),
                },
            ],
            submit: async ({ snapname = '', description, vmstate }) =>
                run(
                    await call('POST /nodes/{node}/qemu/{vmid}/snapshot', {
                        ...where,
                        snapname,
                        description: description || undefined,
                        vmstate: vmstate === '1',
                    }),
                ),
        });
    const rollback = ({ name, vmstate }: Snapshot) =>
        confirm({
            title: t('Roll back to {name}', { name }),
            action: t('Rollback'),
            danger: true,
            text: `${t('What the VM has written since then is lost.')} ${vmstate ? t('It resumes in the state of the snapshot.') : t('It is stopped afterwards.')}`,
            run: async () =>
                run(
                    await call('POST /nodes/{node}/qemu/{vmid}/snapshot/{snapname}/rollback', {
                        ...where,
                        snapname: name,
                    }),
                ),
        });
    const remove = ({ name }: Snapshot) =>
        confirm({
            title: t('Delete snapshot {name}', { name }),
            action: t('Delete'),
            danger: true,
            text: t('The VM stays as it is now.'),
            run: async () =>
                run(await call('DELETE /nodes/{node}/qemu/{vmid}/snapshot/{snapname}', { ...where, snapname: name })),
        });
    return (
        <>
            <div class="toolbar">
                <Button
                    icon="camera"
                    writes
                    off={guest.lock && t('The VM is locked: {lock}', { lock: guest.lock })}
                    onClick={take}
                >
                    {t('Take a snapshot')}
                </Button>
            </div>
            <Show of={list}>
                {(rows) => (
                    <Table
                        label={t('Snapshots')}
                        rows={inOrder(rows)}
                        id={(row) => row.name}
                        columns={[
                            {
                                key: 'name',
                                title: t('Name'),
                                value: (row) => row.name,
                                cell: (row) => (
                                    <span class="with-icon" style={{ paddingLeft: `${row.depth * 16}px` }}>
                                        <Icon name={row.name === 'current' ? 'running' : 'camera'} />
                                        {row.name === 'current' ? <b>{t('Now')}</b> : row.name}
                                    </span>
                                ),
                            },
                            {
                                key: 'time',
                                title: t('Taken'),
                                width: '10rem',
                                value: (row) => row.snaptime,
                                cell: (row) => (row.name === 'current' ? '' : <Ago at={row.snaptime} />),
                            },
                            {
                                key: 'memory',
                                title: t('Memory'),
                                width: '7rem',
                                wide: true,
                                value: (row) => row.vmstate,
                                cell: (row) => (row.name === 'current' ? '' : row.vmstate ? t('with') : t('without')),
                            },
                            {
                                key: 'text',
                                title: t('Description'),
                                wide: true,
                                value: (row) => (row.name === 'current' ? '' : (row.description ?? '')),
                            },
                            {
                                ...ACTIONS_COLUMN,
                                width: '14rem',
                                cell: (row) =>
                                    row.name === 'current' ? null : (
                                        <span class="row-actions">
                                            <Button writes onClick={() => rollback(row)}>
                                                {t('Rollback')}
                                            </Button>
                                            <Button
                                                kind="quiet"
                                                icon="trash"
                                                writes
                                                label={t('Delete snapshot {name}', { name: row.name })}
                                                onClick={() => remove(row)}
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
