import { useState } from 'preact/hooks';
import { call } from '../api/call.ts';
import type { Notice, Target } from '../core/notifications.ts';
import { later, wordFilter } from '../core/text.ts';
import { Button, confirm, openProblem } from '../parts/dialog.tsx';
import { Filter, Show, Tabs, typedFilter, useLoad } from '../parts/page.tsx';
import { Ago, At, State } from '../parts/status.tsx';
import { ACTIONS_COLUMN, Table, type Column } from '../parts/table.tsx';
import { t } from '../words/words.ts';
import { Deliveries, loadHistory } from './deliveries.tsx';
import { createSection, editSection, MATCHER, pathOf, TYPES } from './notification-forms.ts';

interface Section {
    name: string;
    origin: string;
    comment?: string;
    disable?: number;
}
interface Matcher extends Section {
    target?: string[];
    mode?: string;
    'invert-match'?: number;
    'match-severity'?: string[];
    'match-field'?: string[];
    'match-calendar'?: string[];
}

const REFRESH_MS = 5000;

const nameColumn = <Row extends Section>(): Column<Row> => ({
    key: 'name',
    title: t('Name'),
    width: '12rem',
    value: (row) => row.name,
    cell: ({ name, origin }) => (
        <>
            {name} {origin !== 'user-created' && <small class="muted">{t('built in')}</small>}
        </>
    ),
});

function RowActions({ type, row: { name, origin }, done }: { type: string; row: Section; done: () => void }) {
    const resets = origin !== 'user-created';
    const label = resets ? t('Reset {name} to its defaults', { name }) : t('Remove {name}', { name });
    const remove = () =>
        confirm({
            title: label,
            action: resets ? t('Reset') : t('Remove'),
            danger: true,
            text: t('Its settings are lost.'),
            run: () => call(`DELETE ${pathOf(type)}/{name}`, { name }).then(done),
        });
    return (
        <>
            <Button
                kind="quiet"
                icon="edit"
                writes
                label={t('Edit {key}', { key: name })}
                onClick={() => void editSection(type, name, done).catch(openProblem)}
            />
            {origin !== 'builtin' && <Button kind="quiet" icon="trash" writes label={label} onClick={remove} />}
        </>
    );
}

function TestButton({ name, done }: { name: string; done: () => void }) {
    const [busy, setBusy] = useState(false);
    const test = async () => {
        setBusy(true);
        await call('POST /cluster/notifications/targets/{name}/test', { name }).catch(openProblem);
        setBusy(false);
        done();
    };
    return (
        <Button label={t('Test {name}', { name })} off={busy && t('In progress')} onClick={() => void test()}>
            {t('Test')}
        </Button>
    );
}

function TargetState({ of: target }: { of: Target }) {
    if (target.disable) return <State of="disabled" />;
    if (target['last-error']) return <State of="error" text={target['last-error']} />;
    return target['last-success'] ? <State of="ok" /> : <State of="idle" text={t('not used yet')} />;
}

function Targets() {
    const list = useLoad(async () => (await call('GET /cluster/notifications/targets')) as Target[], [], REFRESH_MS);
    const columns: Column<Target>[] = [
        nameColumn(),
        { key: 'type', title: t('Type'), wide: true, value: (row) => TYPES[row.type] },
        {
            key: 'state',
            title: t('State'),
            value: (row) => row['last-error'],
            cell: (row) => (
                <span class="deliveries">
                    <TargetState of={row} />
                </span>
            ),
        },
        {
            key: 'success',
            title: t('Last success'),
            wide: true,
            value: (row) => row['last-success'],
            cell: (row) => <Ago at={row['last-success']} />,
        },
        { key: 'comment', title: t('Comment'), wide: true, value: (row) => row.comment },
        {
            ...ACTIONS_COLUMN,
            width: '10rem',
            cell: (row) => (
                <span class="row-actions">
                    <TestButton name={row.name} done={list.reload} />
                    <RowActions type={row.type} row={row} done={list.reload} />
                </span>
            ),
        },
    ];
    return (
        <>
            <div class="toolbar">
                {Object.entries(TYPES).map(([type, text]) => (
                    <Button
                        key={type}
                        icon="plus"
                        writes
                        onClick={() => void createSection(type, list.reload).catch(openProblem)}
                    >
                        {text}
                    </Button>
                ))}
            </div>
            <Show of={list}>
                {(rows) => (
                    <Table label={t('Targets')} rows={rows} id={(row) => row.name} sort="name" columns={columns} />
                )}
            </Show>
            <p class="muted">
                <a class="underlined" href="#/dc/notifications/matchers">
                    {t('A target gets events only if a matcher selects it.')}
                </a>
            </p>
        </>
    );
}

function matchText(matcher: Matcher): string {
    const entries = [matcher['match-severity'], matcher['match-field'], matcher['match-calendar']].flatMap(
        (list) => list ?? [],
    );
    if (entries.length === 0) return t('every event');
    const text = entries.join(` ${matcher.mode === 'any' ? t('or') : t('and')} `);
    return matcher['invert-match'] ? t('all except: {text}', { text }) : text;
}

function Matchers() {
    const list = useLoad(async () => (await call('GET /cluster/notifications/matchers')) as Matcher[]);
    const columns: Column<Matcher>[] = [
        nameColumn(),
        {
            key: 'match',
            title: t('Matches'),
            value: matchText,
            cell: (row) => (row.disable ? <State of="disabled" /> : <span class="wrap">{matchText(row)}</span>),
        },
        { key: 'target', title: t('Targets'), value: (row) => row.target?.join(', ') ?? '–' },
        { key: 'comment', title: t('Comment'), wide: true, value: (row) => row.comment },
        {
            ...ACTIONS_COLUMN,
            width: '6rem',
            cell: (row) => (
                <span class="row-actions">
                    <RowActions type={MATCHER} row={row} done={list.reload} />
                </span>
            ),
        },
    ];
    return (
        <>
            <div class="toolbar">
                <Button icon="plus" writes onClick={() => void createSection(MATCHER, list.reload).catch(openProblem)}>
                    {t('Add')}
                </Button>
            </div>
            <Show of={list}>
                {(rows) => (
                    <Table label={t('Matchers')} rows={rows} id={(row) => row.name} sort="name" columns={columns} />
                )}
            </Show>
        </>
    );
}

const SEVERITIES: Record<string, [state: string, text: string]> = {
    info: ['ok', later('info')],
    notice: ['ok', later('notice')],
    warning: ['warn', later('warning')],
    error: ['error', later('error')],
};

function Severity({ of: severity }: { of: string }) {
    const [state, text] = SEVERITIES[severity] ?? ['unknown', severity];
    return <State of={state} text={t(text)} />;
}

function History() {
    const list = useLoad(loadHistory, [], REFRESH_MS);
    const fits = wordFilter(typedFilter());
    const words = ({ severity, type, title, targets }: Notice) =>
        [severity, type, title, ...targets.flatMap(({ name, state }) => [name, state])].join(' ');
    const columns: Column<Notice>[] = [
        { key: 'time', title: t('Time'), width: '8rem', value: (row) => row.time, cell: (row) => <At at={row.time} /> },
        {
            key: 'severity',
            title: t('Severity'),
            width: '8rem',
            wide: true,
            value: (row) => row.severity,
            cell: (row) => <Severity of={row.severity} />,
        },
        { key: 'type', title: t('Type'), width: '8rem', wide: true, value: (row) => row.type },
        {
            key: 'title',
            title: t('Event'),
            value: (row) => row.title,
            cell: (row) => <span class="wrap">{row.title}</span>,
        },
        {
            key: 'targets',
            title: t('Delivery'),
            value: (row) => row.targets.filter(({ state }) => state !== 'sent').length,
            cell: (row) => <Deliveries of={row} />,
        },
    ];
    return (
        <>
            <div class="toolbar">
                <Filter label={t('Filter the history')} />
            </div>
            <Show of={list}>
                {(rows) => (
                    <Table
                        label={t('History')}
                        rows={rows.filter((row) => fits(words(row)))}
                        id={(row) => row.id}
                        columns={columns}
                        empty={<p>{t('No notifications.')}</p>}
                    />
                )}
            </Show>
        </>
    );
}

export function Notifications({ part }: { part: string | undefined }) {
    const tabs = [
        { id: 'targets', title: t('Targets'), render: () => <Targets /> },
        { id: 'matchers', title: t('Matchers'), render: () => <Matchers /> },
        { id: 'history', title: t('History'), render: () => <History /> },
    ];
    const shown = tabs.find((tab) => tab.id === part) ?? tabs[0]!;
    return (
        <>
            <Tabs minor tabs={tabs} base="/dc/notifications" shown={shown} />
            <div key={shown.id}>{shown.render()}</div>
        </>
    );
}
