import { signal } from '@preact/signals';
import { useMemo, useRef, useState } from 'preact/hooks';
import { guestState, isGuest, nodeState, type Resource } from '../core/resource.ts';
import { later } from '../core/text.ts';
import { treeItems, type TreeItem, type TreeView } from '../core/tree.ts';
import { page } from '../live/route.ts';
import { resources } from '../live/store.ts';
import { Icon } from '../parts/icon.tsx';
import { openMenu } from '../parts/menu.tsx';
import { State } from '../parts/status.tsx';
import { t } from '../words/words.ts';
import { guestActions } from './guest-actions.ts';

const KEY = 'quorate-tree';
const view = signal((localStorage.getItem(KEY) ?? 'server') as TreeView);
const closed = signal<ReadonlySet<string>>(new Set());

const VIEWS: Record<TreeView, string> = {
    server: later('Server view'),
    folder: later('Folder view'),
    pool: later('Pool view'),
    tag: later('Tag view'),
    ha: later('HA view'),
};
const GROUPS: Record<string, string> = { nodes: later('Nodes'), storages: later('Storages'), guests: later('VMs') };
const NONE: Partial<Record<TreeView, string>> = {
    pool: later('Without a pool'),
    tag: later('Without a tag'),
    ha: later('Not under HA'),
};

export function linkOf(row: Resource): string {
    if (isGuest(row)) return `/guest/${row.vmid}`;
    return row.type === 'node'
        ? `/node/${row.node}`
        : row.type === 'storage'
          ? `/storage/${row.node}/${row.storage}`
          : '/';
}
export const nameOf = (row: Resource) =>
    isGuest(row) ? `${row.vmid} ${row.name ?? ''}` : (row.storage ?? row.node ?? row.id);

const HEIGHT = 28;
const AHEAD = 15;

function Item({ item }: { item: TreeItem }) {
    const { row, key, depth, open, children } = item;
    const link = row && linkOf(row);
    const selected = link !== undefined && (page.value === link || page.value.startsWith(`${link}/`));
    const text = row
        ? nameOf(row)
        : item.label === ''
          ? t(NONE[view.value] ?? '')
          : view.value === 'folder'
            ? t(GROUPS[item.label]!)
            : item.label;
    const toggle = () => {
        const next = new Set(closed.value);
        if (!next.delete(key)) next.add(key);
        closed.value = next;
    };
    return (
        <li
            class={`tree-item depth${depth} ${selected ? 'selected' : ''}`}
            onContextMenu={
                row && isGuest(row)
                    ? (event) => {
                          event.preventDefault();
                          openMenu(event, guestActions(row));
                      }
                    : undefined
            }
        >
            {depth === 0 && (
                <button
                    type="button"
                    class="twist"
                    aria-expanded={open}
                    aria-label={open ? t('Close {name}', { name: text }) : t('Open {name}', { name: text })}
                    onClick={toggle}
                >
                    <Icon name={open ? 'down' : 'right'} />
                </button>
            )}
            {link ? (
                <a href={`#${link}`} aria-current={selected ? 'page' : undefined} title={text}>
                    {row.type === 'storage' ? (
                        <Icon name="storage" />
                    ) : row.type === 'node' ? (
                        <Icon name="node" />
                    ) : (
                        <State of={guestState(row)} bare />
                    )}
                    <span class="name">{text}</span>
                    {row.type === 'node' && nodeState(row) !== 'online' && <State of={nodeState(row)} bare />}
                    {row.type === 'storage' && row.status !== 'available' && <State of={row.status} bare />}
                    {isGuest(row) && row.hastate && row.hastate !== 'stopped' && (
                        <Icon name="shield" class="faint-icon" />
                    )}
                </a>
            ) : (
                <button type="button" class="group" onClick={toggle}>
                    <Icon name="folder" />
                    <span class="name">{text}</span>
                    <span class="count">{children}</span>
                </button>
            )}
        </li>
    );
}

export function ResourceTree() {
    const [filter, setFilter] = useState('');
    const [top, setTop] = useState(0);
    const box = useRef<HTMLUListElement>(null);
    const items = useMemo(
        () => treeItems(resources.value.values(), view.value, filter, closed.value),
        [resources.value, view.value, filter, closed.value],
    );
    /* Of all resources, so that scrolling and filtering do not change the tree's width. */
    const longest = useMemo(
        () => [...resources.value.values()].reduce((most, row) => Math.max(most, nameOf(row).length), 0),
        [resources.value],
    );
    const first = Math.max(0, Math.floor(top / HEIGHT) - AHEAD);
    const end = Math.min(items.length, first + Math.ceil((box.current?.clientHeight ?? 900) / HEIGHT) + 2 * AHEAD);
    return (
        <>
            <div class="tree-head">
                <select
                    aria-label={t('View')}
                    value={view.value}
                    onChange={(event) => {
                        view.value = event.currentTarget.value as TreeView;
                        localStorage.setItem(KEY, view.value);
                    }}
                >
                    {Object.entries(VIEWS).map(([name, text]) => (
                        <option key={name} value={name}>
                            {t(text)}
                        </option>
                    ))}
                </select>
                <input
                    type="search"
                    placeholder={t('Filter')}
                    aria-label={t('Filter resources')}
                    value={filter}
                    onInput={(event) => setFilter(event.currentTarget.value)}
                />
            </div>
            <a class={`tree-root ${/^\/(dc|$)/.test(page.value) ? 'selected' : ''}`} href="#/dc/overview">
                <Icon name="cluster" />
                {t('Datacenter')}
            </a>
            <ul
                class="tree"
                style={{ '--longest-name': String(longest) }}
                ref={box}
                onScroll={(event) => setTop(event.currentTarget.scrollTop)}
            >
                <li aria-hidden="true" style={{ height: `${first * HEIGHT}px` }} />
                {items.slice(first, end).map((item) => (
                    <Item key={item.key} item={item} />
                ))}
                <li aria-hidden="true" style={{ height: `${(items.length - end) * HEIGHT}px` }} />
            </ul>
        </>
    );
}
