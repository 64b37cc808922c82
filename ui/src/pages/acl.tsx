import { useState } from 'preact/hooks';
import { call } from '../api/call.ts';
import { Button, confirm } from '../parts/dialog.tsx';
import { entered, openForm, type Values } from '../parts/form.tsx';
import { Card, Facts, Show, useLoad } from '../parts/page.tsx';
import { ACTIONS_COLUMN, Table } from '../parts/table.tsx';
import { t } from '../words/words.ts';
import { names, type Row } from './records.tsx';

const PATHS = ['/', '/vms', '/nodes', '/storage', '/pool', '/access', '/access/groups', '/sdn'];

/** Permissions on a path, or all of them. */
export function PermissionsOn({ path }: { path?: string }) {
    const list = useLoad(() => call('GET /access/acl') as unknown as Promise<Row[]>, [path]);
    const rows = (all: Row[]) =>
        all.filter(
            (row) =>
                path === undefined ||
                row.path === path ||
                (row.propagate && (row.path === '/' || path.startsWith(`${row.path}/`))),
        );
    const add = async () => {
        const [roles, users, groups] = await Promise.all([
            names('/access/roles', 'roleid'),
            names('/access/users', 'userid'),
            names('/access/groups', 'groupid'),
        ]);
        openForm({
            title: t('Add a permission'),
            action: t('Give'),
            values: { path: path ?? '/', propagate: '1' },
            fields: [
                {
                    name: 'path',
                    label: t('Path'),
                    needed: true,
                    fixed: path !== undefined,
                    help: path === undefined ? PATHS.join('  ') : undefined,
                },
                { name: 'users', label: t('User'), kind: 'select', options: users, placeholder: '–' },
                { name: 'groups', label: t('Group'), kind: 'select', options: groups, placeholder: '–' },
                { name: 'tokens', label: t('API token'), placeholder: 'user@realm!name' },
                { name: 'roles', label: t('Role'), kind: 'select', needed: true, options: roles },
                { name: 'propagate', label: t('Propagate'), kind: 'check' },
            ],
            submit: (values) => call('PUT /access/acl', entered(values)).then(list.reload),
        });
    };
    const remove = (row: Row) =>
        confirm({
            title: t('Remove the permission'),
            action: t('Take away'),
            danger: true,
            text: t('{who} loses {role} on {path}.', { who: row.ugid, role: row.roleid, path: row.path }),
            run: () =>
                call('PUT /access/acl', {
                    path: row.path,
                    roles: row.roleid,
                    [`${row.type}s`]: row.ugid,
                    delete: 1,
                }).then(list.reload),
        });
    return (
        <>
            <div class="toolbar">
                <Button icon="plus" writes onClick={() => void add()}>
                    {t('Add')}
                </Button>
            </div>
            <Show of={list}>
                {(all) => (
                    <Table
                        label={t('Permissions')}
                        rows={rows(all)}
                        id={(row) => `${row.path} ${row.ugid} ${row.roleid}`}
                        sort="path"
                        empty={<p>{t('Only root@pam has permissions here.')}</p>}
                        columns={[
                            {
                                key: 'path',
                                title: t('Path'),
                                value: (row) => row.path,
                                cell: (row) => <span class="mono">{row.path}</span>,
                            },
                            {
                                key: 'who',
                                title: t('Who'),
                                value: (row) => row.ugid,
                                cell: (row) => `${row.type === 'group' ? '@' : ''}${row.ugid}`,
                            },
                            { key: 'role', title: t('Role'), value: (row) => row.roleid },
                            {
                                key: 'below',
                                title: t('Propagate'),
                                width: '8rem',
                                wide: true,
                                value: (row) => row.propagate,
                                cell: (row) => (row.propagate ? t('Yes') : t('No')),
                            },
                            {
                                ...ACTIONS_COLUMN,
                                width: '4rem',
                                cell: (row) =>
                                    (path === undefined || row.path === path) && (
                                        <Button
                                            kind="quiet"
                                            icon="trash"
                                            writes
                                            label={t('Remove the permission')}
                                            onClick={() => remove(row)}
                                        />
                                    ),
                            },
                        ]}
                    />
                )}
            </Show>
        </>
    );
}

/** "What may X do on Y?" */
export function Ask() {
    const [asked, setAsked] = useState<Values>({});
    const users = useLoad(() => names('/access/users', 'userid'));
    const answer = useLoad(
        async () =>
            asked.userid
                ? ((await call('GET /access/permissions', {
                      userid: asked.userid,
                      path: asked.path || undefined,
                  })) as Record<string, Record<string, number>>)
                : {},
        [asked],
    );
    return (
        <Card title={t('Effective permissions')} icon="key">
            <form
                class="toolbar"
                onSubmit={(event) => {
                    event.preventDefault();
                    setAsked(Object.fromEntries(new FormData(event.currentTarget)) as Values);
                }}
            >
                <select name="userid" aria-label={t('User')}>
                    {users.data?.map((user) => (
                        <option key={user}>{user}</option>
                    ))}
                </select>
                <input name="path" aria-label={t('Path')} placeholder="/vms/100" />
                <Button type="submit">{t('Ask')}</Button>
            </form>
            <Show of={answer}>
                {(paths) => (
                    <Facts
                        of={Object.entries(paths).map(([path, rights]) => [
                            path,
                            Object.keys(rights).sort().join(', '),
                        ])}
                    />
                )}
            </Show>
        </Card>
    );
}
