import type { ComponentChildren } from 'preact';
import { wordFilter } from '../../core/text.ts';
import { query } from '../../live/route.ts';
import { Button } from '../../parts/dialog.tsx';
import { asValues, entered, openForm, type Field } from '../../parts/form.tsx';
import { Card, Filter, Show, typedFilter } from '../../parts/page.tsx';
import { ACTIONS_COLUMN, Table, type Column } from '../../parts/table.tsx';
import { t } from '../../words/words.ts';
import { change, confirmRemoval, Remark, RowActions, useFirewall, type Errors, type Place } from './place.tsx';
import { Rules } from './rules.tsx';

/** An alias, a security group, an IP set, or an entry of one. */
interface Row {
    name?: string;
    group?: string;
    cidr?: string;
    nomatch?: number;
    comment?: string;
    errors?: Errors;
    digest: string;
}

const nameOf = (row: Row) => row.name ?? row.group ?? row.cidr ?? '';
const commentField = (): Field => ({ name: 'comment', label: t('Comment') });
const nameField = (): Field => ({ name: 'name', label: t('Name'), needed: true });

interface ListProps {
    path: string;
    label: string;
    add: string;
    columns: Column<Row>[];
    /** without a row: a new one */
    open: (row?: Row) => void;
    remove: (row: Row) => void;
    filtered?: boolean;
    /** shown below the table */
    children?: (rows: Row[]) => ComponentChildren;
}

function List({ path, label, add, columns, open, remove, filtered, children }: ListProps) {
    const list = useFirewall<Row[]>(path);
    const fits = wordFilter(filtered ? typedFilter() : '');
    return (
        <>
            <div class="toolbar">
                <Button icon="plus" writes onClick={() => open()}>
                    {add}
                </Button>
                {filtered && <Filter label={t('Filter addresses')} />}
            </div>
            <Show of={list}>
                {(rows) => (
                    <>
                        <Table
                            label={label}
                            rows={rows.filter((row) => fits(`${nameOf(row)} ${row.cidr} ${row.comment ?? ''}`))}
                            id={nameOf}
                            onOpen={open}
                            columns={[
                                ...columns,
                                {
                                    key: 'comment',
                                    title: t('Comment'),
                                    value: (row) => row.comment,
                                    cell: (row) => <Remark of={row} />,
                                },
                                {
                                    ...ACTIONS_COLUMN,
                                    width: '6rem',
                                    cell: (row) => (
                                        <RowActions
                                            name={nameOf(row)}
                                            edit={() => open(row)}
                                            remove={() => remove(row)}
                                        />
                                    ),
                                },
                            ]}
                        />
                        {children?.(rows)}
                    </>
                )}
            </Show>
        </>
    );
}

export function Aliases({ place }: { place: Place }) {
    const path = `${place.api}/aliases`;
    const pathOf = (row: Row) => `${path}/${encodeURIComponent(nameOf(row))}`;
    const open = (row?: Row) =>
        openForm({
            title: row ? nameOf(row) : t('New alias'),
            action: row ? undefined : t('Add'),
            fields: [nameField(), { name: 'cidr', label: t('Address or network'), needed: true }, commentField()],
            values: asValues(row),
            submit: ({ name, cidr, comment }) =>
                row
                    ? change(`PUT ${pathOf(row)}`, { rename: name, cidr, comment, digest: row.digest })
                    : change(`POST ${path}`, { name, cidr, comment }),
        });
    return (
        <List
            path={path}
            label={t('Aliases')}
            add={t('Add alias')}
            filtered
            open={open}
            remove={(row) =>
                confirmRemoval(nameOf(row), t('It can be removed only if no rule uses it.'), pathOf(row), {
                    digest: row.digest,
                })
            }
            columns={[
                { key: 'name', title: t('Name'), value: nameOf },
                { key: 'cidr', title: t('Address or network'), value: (row) => row.cidr },
            ]}
        />
    );
}

function Entries({ path }: { path: string }) {
    const pathOf = (row: Row) => `${path}/${encodeURIComponent(nameOf(row))}`;
    const open = (row?: Row) =>
        openForm({
            title: row ? nameOf(row) : t('New entry'),
            action: row ? undefined : t('Add'),
            fields: [
                { name: 'cidr', label: t('Address, network or alias'), needed: true, fixed: !!row },
                { name: 'nomatch', label: t('Exclude from the set'), kind: 'check' },
                commentField(),
            ],
            values: asValues(row),
            submit: (values) => change(row ? `PUT ${pathOf(row)}` : `POST ${path}`, entered(values)),
        });
    return (
        <List
            path={path}
            label={t('Entries')}
            add={t('Add entry')}
            filtered
            open={open}
            remove={(row) =>
                confirmRemoval(nameOf(row), t('The change applies to every rule that uses the set.'), pathOf(row), {
                    digest: row.digest,
                })
            }
            columns={[
                {
                    key: 'cidr',
                    title: t('Address, network or alias'),
                    value: (row) => (row.nomatch ? t('except {address}', { address: row.cidr }) : row.cidr),
                },
            ]}
        />
    );
}

interface SectionsProps {
    path: string;
    /** the API's name for the name */
    parameter: 'name' | 'group';
    label: string;
    add: string;
    removal: string;
    content: (name: string) => ComponentChildren;
}

/** Sets or groups, and below them the content of the one that the address names. */
function Sections({ path, parameter, label, add, removal, content }: SectionsProps) {
    const page = location.hash.split('?')[0];
    const open = (row?: Row) =>
        openForm({
            title: row ? nameOf(row) : add,
            action: row ? undefined : t('Add'),
            fields: [{ ...nameField(), name: parameter }, commentField()],
            values: asValues(row),
            submit: (values) => change(`POST ${path}`, { ...values, rename: row && nameOf(row), digest: row?.digest }),
        });
    const remove = (row: Row) =>
        confirmRemoval(nameOf(row), removal, `${path}/${nameOf(row)}`, parameter === 'name' ? { force: 1 } : {});
    return (
        <List
            path={path}
            label={label}
            add={add}
            open={open}
            remove={remove}
            columns={[
                {
                    key: 'name',
                    title: t('Name'),
                    value: nameOf,
                    cell: (row) => <a href={`${page}?name=${nameOf(row)}`}>{nameOf(row)}</a>,
                },
            ]}
        >
            {(rows) => {
                const shown = rows.find((row) => nameOf(row) === query.value.get('name')) ?? rows[0];
                return (
                    shown && (
                        <Card key={nameOf(shown)} title={nameOf(shown)} class="firewall-content">
                            {content(nameOf(shown))}
                        </Card>
                    )
                );
            }}
        </List>
    );
}

export const IpSets = ({ place }: { place: Place }) => (
    <Sections
        path={`${place.api}/ipset`}
        parameter="name"
        label={t('IP sets')}
        add={t('Add IP set')}
        removal={t('All its entries are removed with it. No rule may use it.')}
        content={(name) => <Entries path={`${place.api}/ipset/${name}`} />}
    />
);

export const Groups = ({ place }: { place: Place }) => (
    <Sections
        path={`${place.api}/groups`}
        parameter="group"
        label={t('Security groups')}
        add={t('Add security group')}
        removal={t('It must be empty, and no rule may use it.')}
        content={(name) => <Rules place={place} group={name} />}
    />
);
