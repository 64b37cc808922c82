import type { ComponentChildren, RefObject } from 'preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { compare } from '../core/text.ts';
import { t } from '../words/words.ts';
import { Button } from './dialog.tsx';

export interface Column<Row> {
    key: string;
    title: string;
    /** what is sorted by, and shown unless there is `cell` */
    value: (row: Row) => string | number | undefined;
    cell?: (row: Row) => ComponentChildren;
    numeric?: boolean;
    /** left out where there is little room */
    wide?: boolean;
    width?: string;
}

/** What every column of row buttons has; add `width` and `cell`. */
export const ACTIONS_COLUMN = { key: 'do', title: '', value: () => '' };

/** The column with a row's buttons to edit and to remove it. @off: why they cannot be pressed */
export const rowActions = <Row,>(
    name: (row: Row) => string,
    edit: (row: Row) => void,
    remove: (row: Row) => void,
    off?: string | false,
): Column<Row> => ({
    ...ACTIONS_COLUMN,
    width: '6rem',
    cell: (row) => (
        <span class="row-actions">
            <Button
                kind="quiet"
                icon="edit"
                writes
                off={off}
                label={t('Edit {key}', { key: name(row) })}
                onClick={() => edit(row)}
            />
            <Button
                kind="quiet"
                icon="trash"
                writes
                off={off}
                label={t('Remove {key}', { key: name(row) })}
                onClick={() => remove(row)}
            />
        </span>
    ),
});

interface TableProps<Row> {
    label: string;
    columns: readonly Column<Row>[];
    rows: readonly Row[];
    id: (row: Row) => string;
    /** what stands there instead when there are no rows */
    empty?: ComponentChildren;
    sort?: string;
    /** thousands of rows: the table fills its place and draws only what is seen */
    long?: boolean;
    /** uncut: a long table's columns grow with their text; stacked: on a phone, first and last cell get a line each */
    layout?: 'uncut' | 'stacked';
    selected?: ReadonlySet<string>;
    onSelect?: (selected: ReadonlySet<string>) => void;
    onOpen?: (row: Row) => void;
    onMenu?: (row: Row, event: MouseEvent) => void;
    tone?: (row: Row) => string | undefined;
}

const AHEAD = 6;
/** Rows that are as high as their words cannot be drawn by place: of these, so many at a time. All nodes fit. */
const PAGE = 32;
const rowHeight = () => (matchMedia('(pointer: coarse)').matches ? 44 : 28);

/** Sorted, but no row jumps under the pointer: while it is over the table, what stands there stays in place. */
function useOrder<Row>(
    rows: readonly Row[],
    columns: readonly Column<Row>[],
    sort: string,
    id: (row: Row) => string,
    hovered: boolean,
): readonly Row[] {
    const last = useRef<{ sort: string; places: Map<string, number> }>({ sort: '', places: new Map() });
    return useMemo(() => {
        const column = columns.find((one) => one.key === sort.replace(/^-/, ''));
        const way = sort.startsWith('-') ? -1 : 1;
        const { sort: before, places } = last.current;
        const held = hovered && before === sort;
        const sorted =
            column === undefined
                ? [...rows]
                : rows
                      .map((row) => ({ row, value: column.value(row), place: held ? places.get(id(row)) : undefined }))
                      .sort((a, b) =>
                          a.place !== undefined && b.place !== undefined
                              ? a.place - b.place
                              : way * compare(a.value, b.value),
                      )
                      .map(({ row }) => row);
        last.current = { sort, places: new Map(sorted.map((row, place) => [id(row), place])) };
        return sorted;
    }, [rows, columns, sort, hovered]);
}

/** Which rows are seen: in a box that scrolls, or on a page. */
function useWindow(count: number, long: boolean, page: number) {
    const box = useRef<HTMLDivElement>(null);
    const [view, setView] = useState({ top: 0, height: 800 });
    useLayoutEffect(() => {
        const element = box.current;
        if (!long || element === null) return undefined;
        const look = () => setView({ top: element.scrollTop, height: element.clientHeight });
        const observer = new ResizeObserver(look);
        observer.observe(element);
        element.addEventListener('scroll', look, { passive: true });
        return () => {
            observer.disconnect();
            element.removeEventListener('scroll', look);
        };
    }, [long]);
    const height = rowHeight();
    const first = long
        ? Math.max(0, Math.floor(view.top / height) - AHEAD)
        : PAGE * Math.max(0, Math.min(page, Math.ceil(count / PAGE) - 1));
    const end = Math.min(count, long ? Math.ceil((view.top + view.height) / height) + AHEAD : first + PAGE);
    return { box, first: Math.min(first, Math.max(0, end - 1)), end, height };
}

function Pager({ first, end, count, turn }: { first: number; end: number; count: number; turn: (to: number) => void }) {
    const page = first / PAGE;
    return (
        <p class="pager">
            <span class="muted" role="status">
                {t('{first} to {last} of {all}', { first: first + 1, last: end, all: count })}
            </span>
            <Button off={first === 0 && t('These are the first')} onClick={() => turn(page - 1)}>
                {t('Previous rows')}
            </Button>
            <Button off={end === count && t('These are the last')} onClick={() => turn(page + 1)}>
                {t('Next rows')}
            </Button>
        </p>
    );
}

const inRow = (row: Element | null | undefined) => [...(row?.querySelectorAll<HTMLElement>('a, button, input') ?? [])];

/**
 * A long or paged table draws other guests into the rows that it has: making new ones takes twice as long. The focus stays
 * with its guest, or goes back to the table, so that no key acts on another one.
 */
function useFocus(box: RefObject<HTMLDivElement | null>) {
    const last = useRef({ id: '', nth: -1 });
    useLayoutEffect(() => {
        const row = document.activeElement?.closest<HTMLElement>('tr[data-id]');
        if (!row || !box.current?.contains(row) || row.dataset.id === last.current.id) return;
        const rows = [...box.current.querySelectorAll<HTMLElement>('tr[data-id]')];
        const now = rows.find(({ dataset }) => dataset.id === last.current.id);
        (inRow(now)[last.current.nth] ?? box.current).focus();
    });
    return ({ target }: FocusEvent) => {
        const row = (target as HTMLElement).closest<HTMLElement>('tr[data-id]');
        if (row) last.current = { id: row.dataset.id!, nth: inRow(row).indexOf(target as HTMLElement) };
    };
}

function moveFocus(event: KeyboardEvent): void {
    const step =
        event.key === 'ArrowDown'
            ? 'nextElementSibling'
            : event.key === 'ArrowUp'
              ? 'previousElementSibling'
              : undefined;
    const row = (event.target as HTMLElement).closest('tr');
    const target = step && row?.[step]?.querySelector<HTMLElement>('a, button, input');
    if (target && !(event.target as HTMLElement).matches('select, input:not([type=checkbox])')) {
        event.preventDefault();
        target.focus();
    }
}

export function Table<Row>({
    label,
    columns,
    rows,
    id,
    empty,
    sort: initial = '',
    long = false,
    layout,
    selected,
    onSelect,
    onOpen,
    onMenu,
    tone,
}: TableProps<Row>) {
    const [sort, setSort] = useState(initial);
    const [hovered, setHovered] = useState(false);
    const [page, turn] = useState(0);
    const ordered = useOrder(rows, columns, sort, id, hovered);
    const { box, first, end, height } = useWindow(ordered.length, long, page);
    const noteFocus = useFocus(box);
    const paged = !long && rows.length > PAGE;
    const width = columns.length + (onSelect ? 1 : 0);

    if (rows.length === 0 && empty !== undefined) return <div class="empty">{empty}</div>;

    const toggle = (key: string) => {
        const next = new Set(selected);
        if (!next.delete(key)) next.add(key);
        onSelect?.(next);
    };
    const all = rows.length > 0 && rows.every((row) => selected?.has(id(row)));
    return (
        <div
            ref={box}
            class={`table ${long ? 'long' : ''} ${layout ?? ''}`}
            tabIndex={long ? 0 : paged ? -1 : undefined}
            role={long ? 'region' : undefined}
            aria-label={long ? label : undefined}
            onPointerEnter={() => setHovered(true)}
            onPointerLeave={() => setHovered(false)}
        >
            <table aria-label={label} aria-rowcount={long ? ordered.length + 1 : undefined}>
                <thead>
                    <tr>
                        {onSelect && (
                            <th class="check">
                                <input
                                    type="checkbox"
                                    aria-label={t('Select all')}
                                    checked={all}
                                    onChange={() => onSelect(all ? new Set() : new Set(rows.map(id)))}
                                />
                            </th>
                        )}
                        {columns.map((column) => {
                            const way =
                                sort === column.key
                                    ? 'ascending'
                                    : sort === `-${column.key}`
                                      ? 'descending'
                                      : undefined;
                            return (
                                <th
                                    key={column.key}
                                    class={`${column.numeric ? 'numeric' : ''} ${column.wide ? 'if-wide' : ''}`}
                                    aria-sort={way}
                                    style={{ width: column.width }}
                                >
                                    {column.title === '' ? (
                                        <span class="unseen">{t('Actions')}</span>
                                    ) : (
                                        <button
                                            type="button"
                                            onClick={() => {
                                                setSort(way === 'ascending' ? `-${column.key}` : column.key);
                                                turn(0);
                                            }}
                                        >
                                            {column.title}
                                        </button>
                                    )}
                                </th>
                            );
                        })}
                    </tr>
                </thead>
                <tbody onKeyDown={moveFocus} onFocusIn={noteFocus}>
                    {long && first > 0 && (
                        <tr aria-hidden="true" class="gap" style={{ height: `${first * height}px` }}>
                            <td colSpan={width} />
                        </tr>
                    )}
                    {ordered.slice(first, end).map((row, place) => {
                        const key = id(row);
                        return (
                            <tr
                                key={long ? first + place : paged ? place : key}
                                data-id={long || paged ? key : undefined}
                                aria-rowindex={long ? first + place + 2 : undefined}
                                class={tone?.(row)}
                                aria-selected={onSelect ? (selected?.has(key) ?? false) : undefined}
                                onDblClick={onOpen && (() => onOpen(row))}
                                onContextMenu={
                                    onMenu &&
                                    ((event) => {
                                        event.preventDefault();
                                        onMenu(row, event);
                                    })
                                }
                            >
                                {onSelect && (
                                    <td class="check">
                                        <input
                                            type="checkbox"
                                            aria-label={t('Select {name}', { name: key })}
                                            checked={selected?.has(key) ?? false}
                                            onChange={() => toggle(key)}
                                        />
                                    </td>
                                )}
                                {columns.map((column) => (
                                    <td
                                        key={column.key}
                                        class={`${column.numeric ? 'numeric' : ''} ${column.wide ? 'if-wide' : ''}`}
                                    >
                                        {column.cell ? column.cell(row) : (column.value(row) ?? '–')}
                                    </td>
                                ))}
                            </tr>
                        );
                    })}
                    {long && end < ordered.length && (
                        <tr aria-hidden="true" class="gap" style={{ height: `${(ordered.length - end) * height}px` }}>
                            <td colSpan={width} />
                        </tr>
                    )}
                </tbody>
            </table>
            {paged && <Pager first={first} end={end} count={rows.length} turn={turn} />}
            {rows.length === 0 && <p class="empty">{t('Nothing here.')}</p>}
        </div>
    );
}
