import { call } from '../api/call.ts';
import { nodeNames } from '../live/store.ts';
import { Button, confirm } from '../parts/dialog.tsx';
import { asValues, changes, entered, openForm, unchanged, type Field } from '../parts/form.tsx';
import { Icon } from '../parts/icon.tsx';
import { openMenu } from '../parts/menu.tsx';
import { Show, useLoad } from '../parts/page.tsx';
import { Preflight } from '../parts/preflight.tsx';
import { State } from '../parts/status.tsx';
import { ACTIONS_COLUMN, Table } from '../parts/table.tsx';
import { t } from '../words/words.ts';
import { Storages } from './storage.tsx';

/** The keys that the form offers, in this order, for each type that has them. */
const offered = (type?: string): Field[] => [
    { name: 'path', label: t('Directory') },
    {
        name: 'repository',
        label: t('Repository'),
        help: t('A directory on all nodes, rest:https://HOST/PATH, or s3:https://HOST/BUCKET/PATH.'),
    },
    { name: 'server', label: t('Server') },
    { name: 'export', label: t('Export') },
    { name: 'portal', label: t('Portal') },
    { name: 'target', label: t('Target') },
    { name: 'pool', label: type === 'zfspool' ? t('ZFS pool') : t('Pool') },
    { name: 'vgname', label: t('Volume group') },
    { name: 'thinpool', label: t('Thin pool') },
    { name: 'monhost', label: t('Monitors') },
    { name: 'share', label: t('Share') },
    { name: 'fs-name', label: t('File system') },
    { name: 'username', label: type === 'iscsi' ? t('CHAP user') : t('User') },
    {
        name: 'server-secret',
        label: t('Secret of the user'),
        kind: 'password',
        help: t('For S3, the user is the access key, and this is the secret key.'),
    },
    { name: 'region', label: t('S3 region'), placeholder: 'us-east-1' },
    {
        name: 'bucket-lookup',
        label: t('S3 addressing'),
        kind: 'select',
        options: [
            { value: 'path', text: 'HOST/BUCKET' },
            { value: 'dns', text: 'BUCKET.HOST' },
        ],
        placeholder: 'HOST/BUCKET',
    },
    {
        name: 'password',
        label: type === 'iscsi' ? t('CHAP secret') : type === 'restic' ? t('Encryption password') : t('Password'),
        kind: 'password',
    },
    {
        name: 'password-saved',
        label: t('Password stored elsewhere'),
        kind: 'check',
        help: t('Without a copy outside the cluster, the backups are lost with the cluster.'),
    },
    { name: 'append-only', label: t('Append-only'), kind: 'check', help: t('Only the server deletes backups.') },
    { name: 'read-only', label: t('Restore only'), kind: 'check' },
    { name: 'domain', label: t('Domain') },
    {
        name: 'keyring',
        label: t('Keyring'),
        kind: 'area',
        rows: 3,
        help: t('The keyring or secret of that Ceph user.'),
    },
    { name: 'krbd', label: 'KRBD', kind: 'check' },
    { name: 'options', label: t('Mount options'), placeholder: t('none') },
    { name: 'sparse', label: t('Thin provisioning'), kind: 'check' },
    { name: 'shared', label: t('Shared'), kind: 'check', help: t('The same files are there on all nodes.') },
];

interface StorageType {
    type: string;
    supported: number;
    required: string;
    optional: string;
    content: string;
}

function fieldsOf(type: StorageType | undefined, exists: boolean): Field[] {
    // A type with a server is mounted at a default path.
    const required = (type?.required.split(',') ?? []).filter(
        (key, _, all) => key !== 'path' || !all.includes('server'),
    );
    const optional = type?.optional.split(',') ?? [];
    const isSecret = ({ name }: Field) => ['password', 'server-secret', 'keyring'].includes(name);
    return offered(type?.type)
        .filter(({ name }) => required.includes(name) || optional.includes(name))
        .map((field) => (exists && isSecret(field) ? { ...field, placeholder: t('unchanged') } : field))
        .map((field) => (required.includes(field.name) ? { ...field, needed: true, fixed: exists } : field));
}

interface Definition {
    storage: string;
    type: string;
    content?: string;
    nodes?: string;
    disable?: number;
    digest?: string;
    [key: string]: unknown;
}

export function StorageConfig() {
    const list = useLoad(() => call('GET /storage') as unknown as Promise<Definition[]>);
    const known = useLoad(() => call('GET /cluster/storage-types') as unknown as Promise<StorageType[]>);
    const edit = (type: string, row?: Definition) => {
        const facts = known.data?.find((each) => each.type === type);
        const content = facts?.content.split(',').filter((each) => each !== 'none') ?? [];
        const digest = unchanged(() => call('GET /storage/{storage}', { storage: row!.storage }), row ?? {});
        openForm({
            title: row ? t('Storage {name}', { name: row.storage }) : t('Add storage: {type}', { type }),
            action: row ? undefined : t('Add'),
            fields: [
                { name: 'storage', label: 'ID', needed: true, fixed: !!row },
                ...fieldsOf(facts, !!row),
                { name: 'content', label: t('Content'), kind: 'many', options: content },
                {
                    name: 'nodes',
                    label: t('Nodes'),
                    kind: 'many',
                    options: nodeNames.value,
                    help: t('All, if none is selected'),
                },
                { name: 'disable', label: t('Disabled'), kind: 'check' },
            ],
            values: row ? asValues(row) : { content: type === 'restic' ? 'backup' : 'images' },
            submit: async (values, initial) =>
                (row
                    ? call('PUT /storage/{storage}', {
                          storage: row.storage,
                          ...changes(values, initial),
                          digest: await digest(values, initial),
                      })
                    : call('POST /storage', { type, ...entered(values) })
                ).then(list.reload),
        });
    };
    const remove = (row: Definition) =>
        confirm({
            title: t('Remove storage {name}', { name: row.storage }),
            action: t('Remove'),
            danger: true,
            text: (
                <>
                    <p>{t('Only its definition is removed; its data is kept.')}</p>
                    <Preflight action="remove-storage" id={row.storage} />
                </>
            ),
            run: () => call('DELETE /storage/{storage}', { storage: row.storage }).then(list.reload),
        });
    return (
        <>
            <div class="toolbar">
                <Button
                    icon="plus"
                    writes
                    onClick={(event) =>
                        openMenu(
                            event,
                            (known.data ?? [])
                                .filter(({ supported }) => supported)
                                .map(({ type }) => ({ text: type, run: () => edit(type) })),
                        )
                    }
                >
                    {t('Add')}
                </Button>
            </div>
            <Show of={list}>
                {(rows) => (
                    <Table
                        label={t('Definitions')}
                        rows={rows}
                        id={(row) => row.storage}
                        sort="storage"
                        onOpen={(row) => edit(row.type, row)}
                        columns={[
                            {
                                key: 'storage',
                                title: 'ID',
                                value: (row) => row.storage,
                                cell: (row) => (
                                    <span class="with-icon">
                                        <Icon name="storage" />
                                        {row.storage}
                                    </span>
                                ),
                            },
                            { key: 'type', title: t('Type'), width: '7rem', value: (row) => row.type },
                            {
                                key: 'content',
                                title: t('Content'),
                                wide: true,
                                value: (row) => row.content,
                                cell: (row) => (row.content ?? '').replaceAll(',', ', '),
                            },
                            {
                                key: 'where',
                                title: t('Where'),
                                wide: true,
                                value: (row) =>
                                    String(
                                        row.path ??
                                            row.repository ??
                                            row.server ??
                                            row.pool ??
                                            row.vgname ??
                                            row.portal ??
                                            '',
                                    ),
                            },
                            {
                                key: 'nodes',
                                title: t('Nodes'),
                                value: (row) => row.nodes,
                                cell: (row) => row.nodes ?? t('all'),
                            },
                            {
                                key: 'on',
                                title: t('State'),
                                width: '8rem',
                                value: (row) => row.disable,
                                cell: (row) => (row.disable ? <State of="disabled" /> : t('enabled')),
                            },
                            {
                                ...ACTIONS_COLUMN,
                                width: '6rem',
                                cell: (row) => (
                                    <span class="row-actions">
                                        <Button
                                            kind="quiet"
                                            icon="edit"
                                            writes
                                            label={t('Edit {key}', { key: row.storage })}
                                            onClick={() => edit(row.type, row)}
                                        />
                                        <Button
                                            kind="quiet"
                                            icon="trash"
                                            writes
                                            label={t('Remove {key}', { key: row.storage })}
                                            onClick={() => remove(row)}
                                        />
                                    </span>
                                ),
                            },
                        ]}
                    />
                )}
            </Show>
            <h2 class="section">{t('On the nodes')}</h2>
            <Storages />
        </>
    );
}
