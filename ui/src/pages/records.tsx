import type { ComponentChildren } from 'preact';
import { attempt, call } from '../api/call.ts';
import { Button, confirm } from '../parts/dialog.tsx';
import { asValues, changes, entered, openForm, unchanged, type Field } from '../parts/form.tsx';
import { Show, useLoad } from '../parts/page.tsx';
import { ACTIONS_COLUMN, Table, type Column } from '../parts/table.tsx';
import { t } from '../words/words.ts';

export type Row = Record<string, any>;

/** Things with a name that are listed, added, changed and removed: most of access control is that. */
export function Records({
    what,
    id,
    path,
    columns,
    fields,
    fixed = [],
    item = `${path}/{${id}}`,
    more,
    rows: filter,
    whole = false,
    implied = () => ({}),
}: {
    what: string;
    id: string;
    path: string;
    columns: Column<Row>[];
    fields: () => Field[] | Promise<Field[]>;
    fixed?: string[];
    item?: string;
    more?: (row: Row, reload: () => void) => ComponentChildren;
    rows?: (row: Row) => boolean;
    /** the list tells a part of each: all of it is read before it is changed, and can be deleted from */
    whole?: boolean;
    /** what the form shows for settings that @row, or a new record, does not have */
    implied?: (row?: Row) => Row;
}) {
    const readAll = () => call(`GET ${path}`, path === '/access/users' ? { full: 1 } : {}) as Promise<Row[]>;
    const list = useLoad(readAll, [path]);
    const add = async () => {
        const all: Field[] = [{ name: id, label: t('Name'), needed: true }, ...(await fields())];
        openForm({
            title: t('Add: {what}', { what }),
            action: t('Add'),
            fields: all,
            values: { enable: '1', ...implied() },
            submit: (values) => call(`POST ${path}`, entered(values, all)).then(list.reload),
        });
    };
    const edit = async (listed: Row) => {
        const read = () => call(`GET ${item}`, { [id]: listed[id] }) as Promise<Row>;
        const row = whole ? { ...listed, ...(await read()) } : listed;
        const readListed = async () => (await readAll()).find((one) => one[id] === listed[id]) ?? {};
        const digest = unchanged(whole ? read : readListed, row);
        openForm({
            title: `${what}: ${row[id]}`,
            fields: (await fields()).filter((field) => !fixed.includes(field.name)),
            values: asValues({
                ...implied(row),
                ...row,
                ...(Array.isArray(row.groups) ? { groups: row.groups.join(',') } : {}),
            }),
            submit: async (values, initial) => {
                const changed = changes(values, initial);
                if (whole)
                    return call(`PUT ${item}`, {
                        [id]: row[id],
                        digest: await digest(values, initial),
                        ...changed,
                    }).then(list.reload);
                await digest(values, initial); /* these methods take no digest, so this is the only check */
                const { delete: gone, ...rest } = changed;
                /* These methods know no "delete": an empty text is how something ends. */
                for (const name of (gone ?? '').split(',').filter((one) => one !== '')) rest[name] = '';
                return call(`PUT ${item}`, { [id]: row[id], ...rest }).then(list.reload);
            },
        });
    };
    const remove = (row: Row) =>
        confirm({
            title: t('Remove {key}', { key: row[id] }),
            action: t('Remove'),
            danger: true,
            text: t('The access that it grants ends immediately.'),
            run: () => call(`DELETE ${item}`, { [id]: row[id] }).then(list.reload),
        });
    return (
        <>
            <div class="toolbar">
                <Button icon="plus" writes onClick={() => void add()}>
                    {t('Add')}
                </Button>
            </div>
            <Show of={list}>
                {(rows) => (
                    <Table
                        label={what}
                        rows={filter ? rows.filter(filter) : rows}
                        id={(row) => row[id]}
                        sort={id}
                        onOpen={(row) => void edit(row)}
                        columns={[
                            { key: id, title: t('Name'), value: (row) => row[id] },
                            ...columns,
                            {
                                ...ACTIONS_COLUMN,
                                width: '12rem',
                                cell: (row) => (
                                    <span class="row-actions">
                                        {more?.(row, list.reload)}
                                        {!row.special && (
                                            <>
                                                <Button
                                                    kind="quiet"
                                                    icon="edit"
                                                    writes
                                                    label={t('Edit {key}', { key: row[id] })}
                                                    onClick={() => void edit(row)}
                                                />
                                                <Button
                                                    kind="quiet"
                                                    icon="trash"
                                                    writes
                                                    label={t('Remove {key}', { key: row[id] })}
                                                    onClick={() => remove(row)}
                                                />
                                            </>
                                        )}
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

export const names = async (path: string, key: string) =>
    (((await attempt(`GET ${path}`)) as Row[] | undefined) ?? []).map((row) => String(row[key]));
