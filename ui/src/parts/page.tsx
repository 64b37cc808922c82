import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { until } from '../api/call.ts';
import { query, setQuery } from '../live/route.ts';
import { t } from '../words/words.ts';
import { Problem } from './dialog.tsx';
import { Help } from './help.tsx';
import { Icon, type IconName } from './icon.tsx';

export interface Tab {
    id: string;
    title: string;
    render: () => ComponentChildren;
}

interface TabGroup {
    title: string;
    tabs: readonly Tab[];
}

/** A page: what it is about, what can be done, and its tabs; groups of tabs make a side menu. `base` is its route. */
export function Page({
    icon,
    title,
    state,
    actions,
    tabs,
    base,
    tab,
}: {
    icon: IconName;
    title: ComponentChildren;
    state?: ComponentChildren;
    actions?: ComponentChildren;
    tabs: readonly Tab[] | { groups: readonly TabGroup[] };
    base: string;
    tab: string | undefined;
}) {
    const groups = 'groups' in tabs ? tabs.groups : undefined;
    const all = 'groups' in tabs ? tabs.groups.flatMap((group) => group.tabs) : tabs;
    const shown = all.find((one) => one.id === tab) ?? all[0]!;
    return (
        <article class={groups ? 'page with-menu' : 'page'}>
            <header class="page-head">
                <h1>
                    <Icon name={icon} />
                    <span>{title}</span>
                </h1>
                {state}
                <div class="page-actions">
                    {actions}
                    <Help base={base} tab={shown.id} />
                </div>
            </header>
            {groups ? (
                <SideMenu groups={groups} base={base} shown={shown} />
            ) : (
                <Tabs tabs={all} base={base} shown={shown} />
            )}
            <section class="page-body" key={shown.id} aria-label={shown.title}>
                {shown.render()}
            </section>
        </article>
    );
}

const tabLinks = (tabs: readonly Tab[], base: string, shown: Tab) =>
    tabs.map((one) => (
        <a key={one.id} href={`#${base}/${one.id}`} aria-current={one === shown ? 'page' : undefined}>
            {one.title}
        </a>
    ));

/** In a narrow window, the menu collapses into a button that names the current tab. */
function SideMenu({ groups, base, shown }: { groups: readonly TabGroup[]; base: string; shown: Tab }) {
    const [open, setOpen] = useState(false);
    const button = useRef<HTMLButtonElement>(null);
    const close = () => {
        if (open) button.current!.focus();
        setOpen(false);
    };
    return (
        <nav
            class="side-menu"
            aria-label={t('Sections of the page')}
            onKeyDown={(event) => event.key === 'Escape' && close()}
        >
            <button ref={button} type="button" class="button" aria-expanded={open} onClick={() => setOpen(!open)}>
                <Icon name="list" />
                {t('Menu: {tab}', { tab: shown.title })}
            </button>
            <div onClick={close}>
                {groups.map(({ title, tabs }) => (
                    <div key={title} role="group" aria-label={title}>
                        <small aria-hidden="true">{title}</small>
                        {tabLinks(tabs, base, shown)}
                    </div>
                ))}
            </div>
        </nav>
    );
}

export function Tabs({
    tabs,
    base,
    shown,
    minor,
}: {
    tabs: readonly Tab[];
    base: string;
    shown: Tab;
    minor?: boolean;
}) {
    const bar = useRef<HTMLElement>(null);
    /* On a telephone most tabs are out of sight: not the one that is shown, nor its neighbours. */
    useEffect(() => {
        const { clientWidth, scrollWidth } = bar.current!;
        const tab = bar.current!.querySelector<HTMLElement>('[aria-current]')!;
        if (scrollWidth > clientWidth) bar.current!.scrollLeft = tab.offsetLeft - (clientWidth - tab.offsetWidth) / 2;
    }, [shown.id]);
    return (
        <nav
            ref={bar}
            class={`tabs ${minor ? 'minor' : ''}`}
            aria-label={minor ? t('Sections of the tab') : t('Sections of the page')}
        >
            {tabLinks(tabs, base, shown)}
        </nav>
    );
}

export function Card({
    title,
    icon,
    actions,
    children,
    class: extra = '',
}: {
    title?: string;
    icon?: IconName;
    actions?: ComponentChildren;
    children: ComponentChildren;
    class?: string;
}) {
    return (
        <section class={`card ${extra}`} aria-label={title}>
            {title && (
                <header>
                    <h2>
                        {icon && <Icon name={icon} />}
                        {title}
                    </h2>
                    <div class="card-actions">{actions}</div>
                </header>
            )}
            {children}
        </section>
    );
}

/** Words that narrow a page's list. They live in the address, as `q`. */
export const typedFilter = () => query.value.get('q') ?? '';
export const Filter = ({ label }: { label: string }) => (
    <input
        type="search"
        value={typedFilter()}
        placeholder={label}
        aria-label={label}
        onInput={(event) => setQuery('q', event.currentTarget.value)}
    />
);

/** The first of a list that may have thousands, and how many more there are. */
export function First<T>({
    of,
    n,
    children,
}: {
    of: readonly T[];
    n: number;
    children: (one: T) => ComponentChildren;
}) {
    return (
        <>
            {of.slice(0, n).map(children)}
            {of.length > n && <small class="detail muted">{t('{n} more', { n: of.length - n })}</small>}
        </>
    );
}

/** Names and values; what is undefined is left out. */
export const Facts = ({ of }: { of: [string, ComponentChildren][] }) => (
    <dl class="facts">
        {of
            .filter(([, value]) => value !== undefined && value !== '')
            .map(([name, value]) => (
                <div key={name}>
                    <dt>{name}</dt>
                    <dd>{value}</dd>
                </div>
            ))}
    </dl>
);

export interface Loaded<T> {
    data: T | undefined;
    error: unknown;
    reload: () => void;
}

/** Longer than a node waits for another: asked anew before, its word that the other hangs would never be seen. */
const PATIENCE_MS = 35_000;

/** Loads what a page shows; again when `deps` change or `reload` is called. Old data stays meanwhile. */
export function useLoad<T>(load: () => Promise<T>, deps: readonly unknown[] = [], everyMs?: number): Loaded<T> {
    const [state, setState] = useState<{ data?: T; error?: unknown }>({});
    const [turn, setTurn] = useState(0);
    const waitsUntil_ms = useRef(0);
    useEffect(() => {
        const over = new AbortController();
        const take = (next: Parameters<typeof setState>[0]) => {
            if (over.signal.aborted) return;
            waitsUntil_ms.current = 0;
            setState(next);
        };
        waitsUntil_ms.current = Date.now() + PATIENCE_MS;
        until(over.signal, load).then(
            (data) => take({ data }),
            (error: unknown) => take((old) => ({ ...old, error })),
        );
        return () => over.abort();
    }, [...deps, turn]);
    useEffect(() => {
        if (everyMs === undefined) return undefined;
        const timer = setInterval(() => {
            if (!document.hidden && Date.now() >= waitsUntil_ms.current) setTurn((n) => n + 1);
        }, everyMs);
        return () => clearInterval(timer);
    }, [everyMs]);
    return { data: state.data, error: state.error, reload: () => setTurn((n) => n + 1) };
}

/** What was loaded, or that it is being loaded, or why it cannot be had. */
export function Show<T>({
    of: { data, error, reload },
    children,
}: {
    of: Loaded<T>;
    children: (data: T) => ComponentChildren;
}) {
    return (
        <>
            <Problem error={error} retry={reload} />
            {data !== undefined
                ? children(data)
                : error === undefined && (
                      <p class="loading" role="status">
                          {t('Loading…')}
                      </p>
                  )}
        </>
    );
}
