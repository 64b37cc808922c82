import { signal } from '@preact/signals';
import { Fragment } from 'preact';
import { useEffect } from 'preact/hooks';
import { call, caution, clusterTime, loginNeeded, may, session } from '../api/call.ts';
import { clock, later } from '../core/text.ts';
import { page, path } from '../live/route.ts';
import { armed, cluster, loaded, nodes, quorate, runningTasks, status, verdict } from '../live/store.ts';
import { lastHeard, liveness } from '../live/stream.ts';
import { applyTheme, theme, type Theme } from '../live/theme.ts';
import { Button, Caution, DialogHost } from '../parts/dialog.tsx';
import { Icon, Mark, type IconName } from '../parts/icon.tsx';
import { MenuHost, openMenu } from '../parts/menu.tsx';
import { Notices } from '../parts/task.tsx';
import { chooseLanguage, LANGUAGES, language, t } from '../words/words.ts';
import { openCreate } from './create.tsx';
import { Datacenter } from './datacenter.tsx';
import { Grace } from './grace.tsx';
import { Fix } from './fix.tsx';
import { GuestPage } from './guest.tsx';
import { NodePage } from './node.tsx';
import { openPalette } from './palette.tsx';
import { StoragePage } from './storage.tsx';
import { Suspended } from './suspension.tsx';
import { BottomPane } from './tasks.tsx';
import { ResourceTree } from './tree.tsx';

const drawer = signal(false);

const BADGE: Record<string, [IconName, string]> = {
    ok: ['shield', later('Safe')],
    warn: ['warn', later('At risk')],
    bad: ['error', later('Trouble')],
    unknown: ['unknown', later('State unknown')],
};

/** Always there: shape, word and colour. */
function SafetyBadge() {
    const stale = liveness.value === 'silent';
    const { level, causes } = verdict.value;
    const count = causes.reduce((sum, cause) => sum + cause.count, 0);
    const [icon, text] = BADGE[stale ? 'unknown' : level]!;
    return (
        <span role="status">
            <a href="#/dc/overview" class={`badge ${stale ? 'unknown' : level}`}>
                <Icon name={icon} />
                <span>
                    {t(text)}
                    {!stale && count > 1 && ` (${count})`}
                </span>
            </a>
        </span>
    );
}

/* The browser's other windows have the same session, and must not keep showing its data. */
const logouts = new BroadcastChannel('quorate-logout');
logouts.onmessage = () => location.reload();

/** After a failure the page stays, so that it does not look as if the session had ended. */
function logOut(): void {
    call('DELETE /access/ticket').then(
        () => {
            logouts.postMessage(null);
            location.reload();
        },
        (error: Error) => {
            const text = `${t('The session has not ended')}: ${error.message}`;
            caution.value = { text, statements: [], at: clusterTime() };
        },
    );
}

function userMenu(event: MouseEvent): void {
    const themes = { '': t('System theme'), light: t('Light'), dark: t('Dark') };
    openMenu(event, [
        ...Object.entries(themes)
            .filter(([name]) => name !== theme.value)
            .map(([name, text]) => ({ text, run: () => applyTheme(name as Theme) })),
        ...Object.entries(LANGUAGES)
            .filter(([name]) => name !== language.value)
            .map(([name, text]) => ({ text, run: () => void chooseLanguage(name) })),
        { text: t('Log out'), icon: 'power', run: logOut },
    ]);
}

function Header() {
    const busy = runningTasks.value.length;
    return (
        <header class="top">
            <Button
                kind="quiet"
                icon="menu"
                label={t('Resources')}
                class="only-narrow"
                onClick={() => {
                    drawer.value = !drawer.value;
                }}
            />
            <a
                class="home"
                href="#/dc/overview"
                aria-label={t('Overview of {name}', { name: cluster.value?.name ?? t('this node') })}
            >
                <Mark />
                <strong>{cluster.value?.name ?? nodes.value[0]?.node ?? 'Quorate'}</strong>
            </a>
            <SafetyBadge />
            <button type="button" class="finder" title={t('Search or do…')} onClick={() => openPalette()}>
                <Icon name="search" />
                <span>{t('Search or do…')}</span>
                <kbd>Ctrl K</kbd>
            </button>
            <div class="top-right">
                {busy > 0 && (
                    <a class="busy-count" href="#/dc/tasks">
                        <Icon name="busy" class="turning" />
                        <span>{t('{n} running', { n: busy })}</span>
                    </a>
                )}
                <Button
                    icon="plus"
                    kind="primary"
                    writes
                    off={!may('VM.Allocate') && t('Needs the privilege VM.Allocate')}
                    onClick={() => openCreate()}
                    label={t('Create VM')}
                >
                    {t('Create VM')}
                </Button>
                <Button
                    kind="quiet"
                    icon="user"
                    label={t('User {name}', { name: session.value?.username ?? '' })}
                    onClick={userMenu}
                >
                    {session.value?.username}
                </Button>
            </div>
        </header>
    );
}

const PORT = 8006;

/** Where the same page is when the node that serves this one is gone. */
function OtherNodes() {
    const rows = status.value.filter((row) => row.type === 'node' && row.online && !row.local && row.ip);
    if (rows.length === 0) return null;
    return (
        <>
            {' '}
            {t('Continue on another node:')}
            {rows.map(({ name, ip }) => (
                <Fragment key={name}>
                    {' '}
                    <a href={`https://${ip!.includes(':') ? `[${ip}]` : ip}:${PORT}/${location.hash}`}>{name}</a>
                </Fragment>
            ))}
        </>
    );
}

/** What has to be known on every page. */
function Bars() {
    const silent = liveness.value === 'silent';
    return (
        <div class="bars">
            {quorate.value === false ? <Suspended /> : <Grace />}
            {quorate.value === false && (
                <p class="banner bad" role="alert">
                    <Icon name="error" />
                    {t(
                        'No quorum: this part of the cluster has no majority. You can still read, but nothing can be changed, started or migrated until enough nodes are back.',
                    )}
                </p>
            )}
            {armed.value?.startsWith('disarm') && (
                <p class="banner warn" role="alert">
                    <Icon name="warn" />
                    <a href="#/dc/ha/status">{t('High availability is disarmed: no VM is restarted elsewhere')}</a>
                </p>
            )}
            {silent && (
                <p class="banner warn" role="alert">
                    <Icon name="clock" />
                    <span>
                        {t('No live updates since {time}. Reconnecting.', {
                            time: clock(clusterTime(lastHeard.value)),
                        })}
                        <OtherNodes />
                    </span>
                </p>
            )}
            <Caution fix={(of, onChosen) => <Fix of={of} onChosen={onChosen} />} />
        </div>
    );
}

function Content() {
    const [area, first, second, third] = path.value;
    if (!loaded.value)
        return (
            <p class="loading" role="status">
                {t('Loading…')}
            </p>
        );
    if (area === 'guest' && first) return <GuestPage key={first} vmid={Number(first)} tab={second} />;
    if (area === 'node' && first) return <NodePage key={first} node={first} tab={second} />;
    if (area === 'storage' && first && second)
        return <StoragePage key={`${first}/${second}`} node={first} storage={second} tab={third} />;
    return <Datacenter tab={first} part={second} />;
}

function useKeys(): void {
    useEffect(() => {
        const onKey = (event: KeyboardEvent) => {
            const find =
                (event.ctrlKey || event.metaKey) &&
                (event.key === 'k' || event.code === 'Space' || (event.shiftKey && event.key.toLowerCase() === 'f'));
            if (!find || loginNeeded.value) return;
            event.preventDefault();
            /* It would take the place of a form, and of what was entered there. */
            if (!document.querySelector('dialog form')) openPalette();
        };
        addEventListener('keydown', onKey);
        return () => removeEventListener('keydown', onKey);
    }, []);
}

export function Shell() {
    useKeys();
    useEffect(() => {
        drawer.value = false;
        document.getElementById('main')!.scrollTop = 0; /* else a verdict may open out of sight */
    }, [page.value]);
    return (
        <div class={`shell ${liveness.value === 'silent' ? 'stale' : ''} ${drawer.value ? 'with-drawer' : ''}`}>
            <a
                class="skip"
                href="#main"
                onClick={(event) => {
                    event.preventDefault();
                    document.getElementById('main')?.focus();
                }}
            >
                {t('Skip to the page')}
            </a>
            <Header />
            <Bars />
            <aside class="side" aria-label={t('Resources')}>
                <ResourceTree />
            </aside>
            {drawer.value && (
                <div
                    class="shade"
                    onClick={() => {
                        drawer.value = false;
                    }}
                />
            )}
            <main id="main" tabIndex={-1}>
                <Content />
            </main>
            <BottomPane />
            <Notices />
            <DialogHost />
            <MenuHost />
        </div>
    );
}
