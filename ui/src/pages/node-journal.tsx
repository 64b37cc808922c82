import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { call, clusterTime } from '../api/call.ts';
import { Button } from '../parts/dialog.tsx';
import { Show, useLoad } from '../parts/page.tsx';
import { t } from '../words/words.ts';

const LINES = 500;
const FOLLOW_MS = 5000;
const HOUR_S = 3600;

export function NodeJournal({ node }: { node: string }): JSX.Element {
    const [typed, setTyped] = useState('');
    const [search, setSearch] = useState('');
    const [priority, setPriority] = useState('');
    const [hours, setHours] = useState('');
    const lines = useLoad(
        () =>
            call('GET /nodes/{node}/journal', {
                node,
                lastentries: LINES,
                search: search || undefined,
                priority: priority || undefined,
                since: hours ? Math.round(clusterTime() - Number(hours) * HOUR_S) : undefined,
            }),
        [node, search, priority, hours],
        /* A search may read the whole journal, so it is not repeated. */
        search ? undefined : FOLLOW_MS,
    );
    const submit = (event: Event) => {
        event.preventDefault();
        setSearch(typed.trim());
        lines.reload();
    };
    return (
        <>
            <form class="toolbar" onSubmit={submit}>
                <input
                    type="search"
                    aria-label={t('Search the journal')}
                    placeholder={t('Search the journal')}
                    value={typed}
                    onInput={(event) => setTyped(event.currentTarget.value)}
                />
                <Button type="submit" icon="search">
                    {t('Search')}
                </Button>
                <select aria-label={t('Severity')} onChange={(event) => setPriority(event.currentTarget.value)}>
                    <option value="">{t('All messages')}</option>
                    <option value="4">{t('Warnings and errors')}</option>
                    <option value="3">{t('Errors')}</option>
                </select>
                <select aria-label={t('Period')} onChange={(event) => setHours(event.currentTarget.value)}>
                    <option value="">{t('Any time')}</option>
                    <option value="1">{t('Last hour')}</option>
                    <option value="24">{t('Last day')}</option>
                </select>
            </form>
            <Show of={lines}>
                {(rows) => (
                    <pre class="log tall" tabIndex={0} aria-label={t('Journal')}>
                        {/* The first and the last element are cursors. */}
                        {rows.slice(1, -1).reverse().join('\n') || t('No entry matches.')}
                        {rows.length >= LINES + 2 && `\n${t('Only the newest {n} entries are shown.', { n: LINES })}`}
                    </pre>
                )}
            </Show>
        </>
    );
}
