import type { JSX } from 'preact';
import { call } from '../api/call.ts';
import { bytes, dateTime, duration, few, later, wordFilter } from '../core/text.ts';
import { query, setQuery } from '../live/route.ts';
import { tasks } from '../live/store.ts';
import { Button } from '../parts/dialog.tsx';
import { Card, Facts, Filter, Show, typedFilter, useLoad } from '../parts/page.tsx';
import { At, State } from '../parts/status.tsx';
import { Table } from '../parts/table.tsx';
import { openTask, taskText } from '../parts/task.tsx';
import { said, sentenceOf, t } from '../words/words.ts';
import { Verdict } from './findings.tsx';

const REFRESH_MS = 30_000;
const EVENTS_MAX = 2000;

/* The responses of /cluster/activity and /cluster/summary; src/activity/views describes them. */

interface Gap {
    kind: string;
    record?: string;
    node?: string;
    time?: number;
    reason?: string;
}

interface ClusterEvent {
    time: number;
    source: string;
    severity: string;
    node: string;
    text: string;
    unconfirmed?: number;
    upid?: string;
    type?: string;
    id?: string;
    user?: string;
    status?: string;
    endtime?: number;
    revision?: number;
    files?: string[];
    fields?: Record<string, string>;
}

interface Casualty {
    vmid: number;
    outcome: string;
    downtime?: number;
    'at-most'?: number;
    lost?: number;
}

interface Outage {
    kind: string;
    node: string;
    orderly?: string;
    begin?: number;
    'began-earlier'?: number;
    end?: number;
    ongoing?: number;
    partial?: number;
    vms: Casualty[];
}

interface Backups extends Record<'total' | 'made' | 'verified' | 'archives-verified' | 'failed-tasks', number> {
    missing: { vmid: number }[];
    damaged: { vmid: number }[];
}

interface Reserve {
    node: string;
    quorate: number;
    memory?: number;
    unplaced?: number;
    storages?: { storage: string; free?: number }[];
}

interface Report {
    outages: Outage[];
    'failed-tasks': number;
    backups?: Backups;
    reserves: Reserve[];
    gaps: Gap[];
}

const PERIODS: Record<string, string> = {
    '1h': later('Last hour'),
    '12h': later('Last 12 hours'),
    '24h': later('Last 24 hours'),
    '7d': later('Last 7 days'),
    '@0': later('All that is recorded'),
};
const RECORDS: Record<string, string> = {
    decisions: later('Decisions of HA'),
    tasks: later('Tasks'),
    revisions: later('Change History'),
    notifications: later('Findings and notifications'),
    backups: later('Backups'),
    verdict: later('Verdict'),
    reserves: later('Left after the loss of a node'),
};
const GAPS: Record<string, string> = {
    offline: later('offline, so its decisions of HA and its older tasks are missing'),
    unreadable: later('cannot be read'),
    denied: later('you have no permission to read them'),
    cut: later('older entries are no longer recorded'),
    clock: later('a clock was ahead, so entries may be out of order'),
    'no-quorum': later('This node has no quorum, so the newest events may be missing'),
};
const SOURCES: Record<string, string> = {
    ha: later('HA'),
    task: later('Task'),
    config: later('Configuration'),
    finding: later('Finding'),
    notice: later('Notification'),
};
const OUTAGES: Record<string, string> = {
    node: later('{node} went offline'),
    reboot: later('{node} went offline in an orderly reboot'),
    shutdown: later('{node} went offline in an orderly shutdown'),
    boot: later('{node} booted; when it went down is not recorded'),
    quorum: later('{node} lost the quorum'),
    crash: later('QEMU crashed on {node}'),
    start: later('{node} failed to start VMs'),
    pause: later('VMs on {node} were paused after an error'),
};
const OUTCOMES: Record<string, string> = {
    restarted: later('restarted'),
    survived: later('survived without a restart'),
    migrated: later('migrated to another node'),
    paused: later('paused'),
    offline: later('still on the offline node'),
    stopped: later('stopped now, and no start is recorded'),
};

/** The address may also hold any other value that `pvecm events --since` takes. */
const periodOr = (fallback: string): string => query.value.get('since') ?? fallback;

const Period = ({ since }: { since: string }): JSX.Element => (
    <select aria-label={t('Period')} value={since} onChange={(event) => setQuery('since', event.currentTarget.value)}>
        {Object.entries({ [since]: since, ...PERIODS })
            .sort(([a], [b]) => Object.keys(PERIODS).indexOf(a) - Object.keys(PERIODS).indexOf(b))
            .map(([value, name]) => (
                <option key={value} value={value}>
                    {t(name)}
                </option>
            ))}
    </select>
);

function gapText({ kind, record, node, time, reason }: Gap): string {
    const subject = [record && t(RECORDS[record] ?? record), node].filter(Boolean).join(', ');
    const what = time ? t('entries before {time} may be missing', { time: dateTime(time) }) : t(GAPS[kind] ?? kind);
    return [subject, what, kind === 'unreadable' && reason].filter(Boolean).join(': ');
}

const Gaps = ({ of }: { of: Gap[] }): JSX.Element => (
    <>
        {of.map(gapText).map((text) => (
            <p key={text} class="note" role="status">
                {text}
            </p>
        ))}
    </>
);

/* ------------------------------------------------------------------ events */

/** A notification keeps only some facts of its finding. If the translation needs others, the text stays English. */
function findingText({ text, fields = {} }: ClusterEvent): string {
    const { kind = '', hostname: node, 'job-id': job, filename: file, link: subject, state } = fields;
    const facts = { node, job, file, subject, ...fields };
    const translated = sentenceOf({ ...facts, kind, severity: 'info', text });
    if (translated === text) return said(text);
    return state === 'end' ? t('Has ended: {text}', { text: translated }) : translated;
}

function eventText(event: ClusterEvent): string {
    const { source, text, type = '', id = '', revision, files = [], unconfirmed } = event;
    if (source === 'finding') return findingText(event);
    if (source === 'task') return taskText({ type, id });
    if (source === 'config') return `${t('Revision {revision}', { revision })}: ${few(files)}`;
    return said(text) + (unconfirmed ? ` (${t('unconfirmed')})` : '');
}

function EventCell({ event }: { event: ClusterEvent }): JSX.Element {
    const { upid, severity, status } = event;
    const text = eventText(event);
    const result = status === 'RUNNING' ? t('running') : (status ?? t('unknown'));
    return (
        <span title={upid ? result : text}>
            {severity !== 'info' && <State of={severity === 'error' ? 'error' : 'warn'} bare />}{' '}
            {upid ? (
                <>
                    <button type="button" class="link" onClick={() => openTask(upid)}>
                        {text}
                    </button>
                    : {result}
                </>
            ) : (
                text
            )}
        </span>
    );
}

/** What has happened in the cluster, or to one VM on whichever node it was. */
export function Events({ vmid }: { vmid?: number }): JSX.Element {
    const since = periodOr(vmid ? '@0' : '24h');
    const latest = tasks.value.find((task) => task.id === String(vmid));
    const list = useLoad(
        async () =>
            (await call('GET /cluster/activity', { since, vmid, limit: EVENTS_MAX })) as {
                events: ClusterEvent[];
                omitted: number;
                gaps: Gap[];
            },
        [since, vmid, latest?.upid, latest?.endtime],
        REFRESH_MS,
    );
    const problems = query.value.has('failed');
    const fits = wordFilter(typedFilter());
    const isShown = (event: ClusterEvent): boolean =>
        (!problems || event.severity !== 'info') && fits(eventText(event), event.text, event.node);
    return (
        <div class="fill">
            <div class="toolbar">
                <Period since={since} />
                <Filter label={t('Filter events')} />
                <Button pressed={problems} onClick={() => setQuery('failed', problems ? '' : '1')}>
                    {t('Only problems')}
                </Button>
                {(list.data?.omitted ?? 0) > 0 && (
                    <span class="muted">
                        {t('{n} earlier {n:event is|events are} not shown.', { n: list.data?.omitted })}
                    </span>
                )}
            </div>
            <Show of={list}>
                {({ events, gaps }) => (
                    <>
                        <Gaps of={gaps} />
                        <Table
                            label={t('Events')}
                            long
                            rows={events.map((event, place) => ({ ...event, place })).filter(isShown)}
                            id={(row) => String(row.place)}
                            sort="-time"
                            empty={<p>{t('Nothing found.')}</p>}
                            tone={(row) => (row.severity === 'error' ? 'bad-row' : undefined)}
                            columns={[
                                {
                                    key: 'time',
                                    title: t('Time'),
                                    width: '8rem',
                                    value: (row) => row.place,
                                    cell: (row) => <At at={row.time} />,
                                },
                                { key: 'node', title: t('Node'), width: '7rem', wide: true, value: (row) => row.node },
                                {
                                    key: 'source',
                                    title: t('Source'),
                                    width: '9rem',
                                    wide: true,
                                    value: (row) => t(SOURCES[row.source] ?? row.source),
                                },
                                {
                                    key: 'text',
                                    title: t('Event'),
                                    value: eventText,
                                    cell: (row) => <EventCell event={row} />,
                                },
                                { key: 'user', title: t('User'), width: '10rem', wide: true, value: (row) => row.user },
                            ]}
                        />
                    </>
                )}
            </Show>
        </div>
    );
}

/* ------------------------------------------------------------------ summary */

const atMost = (seconds: number): string => t('at most {time}', { time: duration(seconds) });

function downtimeOf(vm: Casualty): string {
    if (vm.downtime === undefined) return ['survived', 'migrated'].includes(vm.outcome) ? '–' : t('unknown');
    return vm['at-most'] ? atMost(vm.downtime) : duration(vm.downtime);
}

function lossOf({ lost, outcome }: Casualty): string {
    if (lost === undefined) return ['survived', 'migrated', 'paused'].includes(outcome) ? '–' : t('unknown');
    return lost > 0 ? atMost(lost) : t('none');
}

function OutageCard({ of }: { of: Outage }): JSX.Element {
    const { kind, node, orderly, begin, end, ongoing, partial, vms } = of;
    const beginning = of['began-earlier'] ? t('before {time}', { time: dateTime(begin) }) : dateTime(begin);
    const ending = end ? dateTime(end) : ongoing ? t('It is still offline.') : t('unknown');
    return (
        <Card title={t(OUTAGES[orderly ?? kind] ?? kind, { node })} icon={orderly ? undefined : 'warn'}>
            <Facts
                of={[
                    [t('Begin'), begin ? beginning : t('unknown')],
                    [t('Ended'), ['crash', 'start'].includes(kind) ? undefined : ending],
                    [t('VMs outside HA'), partial ? t('unknown') : undefined],
                ]}
            />
            {vms.length > 0 && (
                <Table
                    label={t('VMs that it hit')}
                    rows={vms}
                    id={(vm) => String(vm.vmid)}
                    columns={[
                        {
                            key: 'vmid',
                            title: t('VM'),
                            value: (vm) => vm.vmid,
                            cell: (vm) => <a href={`#/guest/${vm.vmid}/tasks`}>{vm.vmid}</a>,
                        },
                        { key: 'outcome', title: t('Result'), value: (vm) => t(OUTCOMES[vm.outcome] ?? 'unknown') },
                        {
                            key: 'down',
                            title: t('Downtime'),
                            value: (vm) => vm.downtime,
                            cell: downtimeOf,
                        },
                        { key: 'lost', title: t('Lost writes'), value: (vm) => vm.lost, cell: lossOf },
                    ]}
                />
            )}
        </Card>
    );
}

const idsOf = (vms: { vmid: number }[]): string => few(vms.map(({ vmid }) => String(vmid)));

const BackupFacts = ({ of }: { of: Backups }): JSX.Element => (
    <Facts
        of={[
            [t('VMs backed up'), `${of.made} / ${of.total}`],
            [t('VMs with verified backups'), of.verified],
            [t('Archives verified'), of['archives-verified'] || undefined],
            [t('Failed tasks'), of['failed-tasks'] || undefined],
            [t('Not backed up in this period'), idsOf(of.missing)],
            [t('With damaged backups'), idsOf(of.damaged)],
        ]}
    />
);

function reserveText({ quorate, memory, unplaced, storages = [] }: Reserve): string {
    const size = (value: number | undefined): string => (value === undefined ? t('unknown') : bytes(value));
    if (!quorate) return t('no quorum');
    return [
        `${t('Memory')} ${size(memory)}`,
        ...storages.map(({ storage, free }) => `${storage} ${size(free)}`),
        ...(unplaced ? [t('{n} {n:VM|VMs} would not restart', { n: unplaced })] : []),
    ].join(', ');
}

export function Summary(): JSX.Element {
    const since = periodOr('24h');
    const report = useLoad(async () => (await call('GET /cluster/summary', { since })) as Report, [since], 2 * REFRESH_MS);
    return (
        <>
            <div class="toolbar">
                <Period since={since} />
                {report.data && (
                    <a href={`#/dc/events?failed=1&since=${encodeURIComponent(since)}`}>
                        {t('Failed tasks')}: {report.data['failed-tasks']}
                    </a>
                )}
            </div>
            <Verdict />
            <Show of={report}>
                {({ outages, backups, reserves, gaps }) => (
                    <>
                        <Gaps of={gaps} />
                        {outages.length === 0 && <p>{t('No outage is recorded in this period.')}</p>}
                        {outages.map((outage, place) => <OutageCard key={place} of={outage} />).reverse()}
                        <div class="grid two">
                            <Card title={t('Backups')}>{backups ? <BackupFacts of={backups} /> : t('unknown')}</Card>
                            <Card title={t('Left after the loss of a node')}>
                                <Facts of={reserves.map((reserve) => [reserve.node, reserveText(reserve)])} />
                                {reserves.length === 0 && t('unknown')}
                            </Card>
                        </div>
                    </>
                )}
            </Show>
        </>
    );
}
