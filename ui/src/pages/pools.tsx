import { call } from '../api/call.ts';
import { guests, storages } from '../live/store.ts';
import { Button, confirm } from '../parts/dialog.tsx';
import { entered, openForm } from '../parts/form.tsx';
import { Show, useLoad } from '../parts/page.tsx';
import { ACTIONS_COLUMN, Table } from '../parts/table.tsx';
import { t } from '../words/words.ts';

interface Pool {
    poolid: string;
    comment?: string;
}

/** Guests and storages that belong together: for permissions, and for the tree. */
export function Pools() {
    const list = useLoad(() => call('GET /pools') as Promise<Pool[]>);
    const members = (pool: string) => guests.value.filter((guest) => guest.pool === pool);
    const add = () =>
        openForm({
            title: t('New pool'),
            action: t('Make'),
            fields: [
                { name: 'poolid', label: t('Name'), needed: true },
                { name: 'comment', label: t('Comment') },
            ],
            submit: (values) => call('POST /pools', entered(values)).then(list.reload),
        });
    const edit = ({ poolid }: Pool) => {
        const now = members(poolid).map((guest) => String(guest.vmid));
        openForm({
            title: t('Members of {name}', { name: poolid }),
            values: { vms: now.join(',') },
            fields: [
                {
                    name: 'vms',
                    label: t('VMs'),
                    kind: 'many',
                    options: guests.value.map((guest) => ({
                        value: String(guest.vmid),
                        text: `${guest.vmid} ${guest.name ?? ''}`,
                    })),
                },
                {
                    name: 'storage',
                    label: t('Add a storage'),
                    kind: 'select',
                    options: [...new Set(storages.value.map((row) => row.storage!))],
                    placeholder: '–',
                },
            ],
            submit: async ({ vms = '', storage }) => {
                const chosen = vms.split(',').filter((one) => one !== '');
                const fresh = chosen.filter((one) => !now.includes(one));
                const gone = now.filter((one) => !chosen.includes(one));
                await call('PUT /pools', {
                    poolid,
                    vms: fresh.join(',') || undefined,
                    'remove-vms': gone.join(',') || undefined,
                    storage: storage || undefined,
                    'allow-move': 1,
                });
            },
        });
    };
    const remove = ({ poolid }: Pool) =>
        confirm({
            title: t('Remove pool {name}', { name: poolid }),
            action: t('Remove'),
            danger: true,
            text: t('It has to be empty; its VMs are not touched.'),
            run: () => call('DELETE /pools', { poolid }).then(list.reload),
        });
    return (
        <>
            <div class="toolbar">
                <Button icon="plus" writes onClick={add}>
                    {t('Add')}
                </Button>
            </div>
            <Show of={list}>
                {(rows) => (
                    <Table
                        label={t('Pools')}
                        rows={rows}
                        id={(row) => row.poolid}
                        sort="name"
                        onOpen={edit}
                        empty={<p>{t('No pools.')}</p>}
                        columns={[
                            { key: 'name', title: t('Name'), value: (row) => row.poolid },
                            {
                                key: 'members',
                                title: t('VMs'),
                                value: (row) => members(row.poolid).length,
                                cell: (row) =>
                                    members(row.poolid)
                                        .map((guest) => guest.vmid)
                                        .join(', ') || '–',
                            },
                            { key: 'comment', title: t('Comment'), wide: true, value: (row) => row.comment },
                            {
                                ...ACTIONS_COLUMN,
                                width: '6rem',
                                cell: (row) => (
                                    <span class="row-actions">
                                        <Button
                                            kind="quiet"
                                            icon="edit"
                                            writes
                                            label={t('Edit {key}', { key: row.poolid })}
                                            onClick={() => edit(row)}
                                        />
                                        <Button
                                            kind="quiet"
                                            icon="trash"
                                            writes
                                            label={t('Remove {key}', { key: row.poolid })}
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
