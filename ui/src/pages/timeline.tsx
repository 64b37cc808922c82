import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { call } from '../api/call.ts';
import {
    AFTER_S,
    episodes,
    isLoss,
    recordsOf,
    type Decision,
    type Episode,
    type HaEvent,
    type Span,
} from '../core/timeline.ts';
import { bytes, clock, dateTime, duration, later } from '../core/text.ts';
import { guestOf, ha, nodes } from '../live/store.ts';
import { Button, openProblem } from '../parts/dialog.tsx';
import { download } from '../parts/download.ts';
import { Card, Facts, Show, useLoad } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { Table, type Column } from '../parts/table.tsx';
import { said, t } from '../words/words.ts';
import { FenceDeliveries } from './deliveries.tsx';
import { Doings } from './doings.tsx';
import { Outages } from './suspension.tsx';

export const sentence = (event: HaEvent): string =>
    said(event.sentence ?? event.name) + (event.unconfirmed ? ` (${t('unconfirmed')})` : '');

const SPANS: Record<string, [tone: string, word: string]> = {
    online: ['ok', later('online')],
    started: ['ok', later('started')],
    lost: ['bad', later('down')],
    fence: ['bad', later('fencing')],
    fenced: ['muted', later('fenced')],
    error: ['bad', later('error')],
    silent: ['warn', later('does not respond')],
    unknown: ['warn', later('has left the cluster')],
    starting: ['busy', later('starting')],
    unanswered: ['warn', later('no response yet')],
    recovery: ['busy', later('recovering')],
    migrate: ['busy', later('migrating')],
    relocate: ['busy', later('relocating')],
    request_start: ['busy', later('starting')],
    request_stop: ['busy', later('stopping')],
    maintenance: ['warn', later('maintenance')],
    stopped: ['muted', later('stopped')],
};
const spanText = ({ state, node }: Span) => `${t(SPANS[state]?.[1] ?? state)} ${node ? t('on {node}', { node }) : ''}`;

/* A node may have had a hundred guests, and a record holds weeks: so many are drawn until more are asked for. */
const LANES = 12;
const EVENTS = 100;
const EPISODES = 5;

/** The first @step of @all, and a button for more as long as there are more. */
function useFirst<T>(all: readonly T[], step: number): [readonly T[], ComponentChildren] {
    const [count, setCount] = useState(step);
    const more = all.length > count && (
        <Button kind="quiet" onClick={() => setCount(count * 4)}>
            {t('{n} more', { n: all.length - count })}
        </Button>
    );
    return [all.slice(0, count), more];
}

function Lanes({ episode }: { episode: Episode }) {
    const [lanes, more] = useFirst(episode.lanes, LANES);
    const length = episode.to - episode.from;
    const at = (time: number) => `${((time - episode.from) / length) * 100}%`;
    const step = Math.ceil(length / 4);
    const ticks = Array.from({ length: Math.ceil(length / step) }, (_, n) => episode.from + n * step);
    return (
        <div class="lanes">
            {lanes.map((lane) => (
                <div key={lane.name} class="lane">
                    <b>{lane.name}</b>
                    <ol aria-label={lane.name}>
                        {lane.spans.map((span) => (
                            <li
                                key={`${span.state} ${span.from}`}
                                class={SPANS[span.state]?.[0] ?? 'muted'}
                                style={{
                                    left: at(span.from),
                                    width: `max(3px, ${((span.to - span.from) / length) * 100}%)`,
                                }}
                                title={t('{state} from {from} to {to}', {
                                    state: spanText(span),
                                    from: clock(span.from),
                                    to: clock(span.to),
                                })}
                            >
                                <span>{spanText(span)}</span>
                            </li>
                        ))}
                    </ol>
                </div>
            ))}
            <div class="lane ticks" aria-hidden="true">
                <b />
                <ol>
                    {ticks.map((tick, n) => (
                        <li key={n} style={{ left: at(tick) }}>
                            {clock(tick)}
                        </li>
                    ))}
                </ol>
            </div>
            {more}
        </div>
    );
}

/** What the manager says of a lost node and of its guests: src/ha/core/insight/timeline.h. */
export interface Failover {
    node: string;
    phase: string;
    seen_s?: number;
    begin_s: number;
    power_s?: number;
    fenced_s?: number;
    waiting: string[];
    services: Casualty[];
    steps: { event: string }[];
}
interface Casualty {
    sid: string;
    to?: string;
    cause?: string;
    placed_s?: number;
    started_s?: number;
    state?: string;
    probe?: string;
    answers_s?: number;
    lost_s?: number;
    lost_bytes?: number;
    in_sync?: number;
}

/** An outage counts from the last sign of life: a lost master is missed only when another has taken over. */
export const downSince = ({ seen_s, begin_s }: Failover) => seen_s ?? begin_s;
const after = (failover: Failover, at_s: number | undefined) =>
    at_s === undefined ? undefined : t('after {time}', { time: duration(at_s - downSince(failover)) });

/** They change when the manager decides something. @wanted: false asks for nothing. */
export function useFailovers(wanted = true) {
    const states = ha.value.map((row) => `${row.id}${row.node}${row.state}`).join();
    return useLoad(
        async () => (wanted ? ((await call('GET /cluster/ha/timeline')) as Failover[]) : []),
        [wanted, states],
        5000,
    );
}

/** The one that @node is down by now: a loss after which it was heard of is an earlier one. */
export function lossOf(failovers: readonly Failover[], node: string): Failover | undefined {
    const seen_s = ha.value.find((row) => row.id === `lrm:${node}`)?.timestamp ?? 0;
    return failovers.find((one) => one.node === node && one.phase !== 'back' && one.begin_s >= seen_s);
}

const PHASES: Record<string, [string, string]> = {
    waiting: ['fence', later('it is not fenced yet')],
    recovering: ['recovery', later('its VMs are being placed')],
    done: ['ok', later('its VMs were placed')],
    partly: ['warn', later('not all of its VMs came up again')],
    back: ['ok', later('it is back, and was not fenced')],
    empty: ['idle', later('it had nothing under HA, and is not fenced')],
};

function outcomeOf(failover: Failover): [string, ComponentChildren][] {
    const failed = failover.services.some(
        ({ to, state }) => to === undefined || state === 'error' || state === 'lost-again',
    );
    const [state, text] = PHASES[failed && failover.phase === 'done' ? 'partly' : failover.phase] ?? [
        'unknown',
        failover.phase,
    ];
    const byPower = failover.steps.some((step) => step.event === 'power-off');
    return [
        [t('Phase'), <State of={state} text={t(text)} />],
        [t('Last heard'), failover.seen_s !== undefined ? dateTime(failover.seen_s) : t('unknown')],
        [
            t('Loss detected'),
            failover.seen_s !== undefined ? after(failover, failover.begin_s) : dateTime(failover.begin_s),
        ],
        [t('Power-off started'), after(failover, failover.power_s)],
        [t('Fenced'), after(failover, failover.fenced_s)],
        [
            t('Fenced by'),
            failover.fenced_s && (byPower ? t('its fence device') : t('its watchdog: its lease has expired')),
        ],
        [t('Notifications'), failover.fenced_s && <FenceDeliveries failover={failover} />],
    ];
}

const CAUSES: Record<string, string> = {
    'only-node': later('no other node could take it'),
    priority: later('highest priority in its rule'),
    together: later('kept together with others'),
    apart: later('kept separate from others'),
    'newest-copy': later('newest replica of its disks'),
    home: later('back where it was before maintenance'),
    'least-load': later('least load'),
    alive: later('it had not stopped'),
    moved: later('it had already moved there'),
};

const ENDS: Record<string, [state: string, text: string]> = {
    stopped: ['stopped', later('stopped')],
    error: ['error', later('error')],
    removed: ['idle', later('it left HA')],
    'lost-again': ['fence', later('that node was lost too')],
    left: ['idle', later('stopped or moved before')],
};

/** Why it has not come as far as that. */
function notYet({ to, state }: Casualty): ComponentChildren {
    if (state === undefined)
        return to === undefined ? <State of="recovery" text={t('waits for a node')} /> : t('not yet');
    const [shape, text] = ENDS[state] ?? ['unknown', state];
    return <State of={shape} text={t(text)} />;
}

const runsText = (failover: Failover, one: Casualty) => after(failover, one.started_s) ?? notYet(one);

function answersText(failover: Failover, one: Casualty): ComponentChildren {
    if (one.started_s === undefined) return '–';
    return one.probe === undefined ? t('no health probe') : (after(failover, one.answers_s) ?? notYet(one));
}

function lostText({ to, lost_s, lost_bytes, in_sync }: Casualty): string {
    if (in_sync) return t('none: its replica was in sync');
    if (lost_s === undefined) return to === undefined ? '–' : t('none');
    const time = duration(lost_s);
    return lost_bytes === undefined
        ? t('at most {time}', { time })
        : t('at most {time}, about {size}', { time, size: bytes(lost_bytes) });
}

function Casualties({ failover }: { failover: Failover }) {
    const all = [...failover.waiting.map((sid): Casualty => ({ sid })), ...failover.services];
    const [rows, more] = useFirst(all, LANES);
    const vmidOf = ({ sid }: Casualty) => Number(sid.replace(/^\w+:/, ''));
    const columns: Column<Casualty>[] = [
        {
            key: 'guest',
            title: t('VM'),
            value: vmidOf,
            cell: (one) => (
                <a href={`#/guest/${vmidOf(one)}/ha`}>
                    {vmidOf(one)} {guestOf(vmidOf(one))?.name}
                </a>
            ),
        },
        { key: 'to', title: t('Recovered on'), value: (one) => one.to ?? '–' },
        {
            key: 'cause',
            title: t('Reason for the node'),
            value: ({ cause }) => (cause ? t(CAUSES[cause] ?? cause) : '–'),
        },
        { key: 'runs', title: t('Runs again'), value: (one) => one.started_s, cell: (one) => runsText(failover, one) },
        {
            key: 'answers',
            title: t('Responds'),
            value: (one) => one.answers_s,
            cell: (one) => answersText(failover, one),
        },
        { key: 'lost', title: t('Writes lost'), value: (one) => one.lost_s, cell: lostText },
    ];
    return all.length === 0 ? null : (
        <>
            <Table
                label={t('VMs of {node}', { node: failover.node })}
                columns={columns}
                rows={rows}
                id={({ sid }) => sid}
            />
            {more}
        </>
    );
}

/** How a node was lost and fenced, and what became of each of its guests. */
export const Outcome = ({ failover }: { failover: Failover }) => (
    <div class="course">
        <Facts of={outcomeOf(failover)} />
        <Casualties failover={failover} />
    </div>
);

function Events({ events, first }: { events: readonly HaEvent[]; first: boolean }) {
    const [open, setOpen] = useState(first);
    const [shown, more] = useFirst(events, EVENTS);
    return (
        <details open={open} onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
            <summary>{t('{n} {n:event|events}', { n: events.length })}</summary>
            <ol class="events">
                {(open ? shown : []).map((event, n) => (
                    <li key={n}>
                        <time>{clock(event.at)}</time>
                        <span>{sentence(event)}</span>
                        <small>{event.by}</small>
                    </li>
                ))}
            </ol>
            {open && more}
        </details>
    );
}

/** As a file that `quorate-sim replay` decides again. */
async function saveRecord(episode: Episode): Promise<void> {
    const parts = await Promise.all(recordsOf(episode).map((range) => call('GET /nodes/{node}/ha/record', range)));
    download(`decisions-${episode.from + 1}.jsonl`, 'application/jsonl', parts.join(''));
}

function Story({ episode, failovers, first }: { episode: Episode; failovers: readonly Failover[]; first: boolean }) {
    const failed = episode.failed.join(', ');
    const losses = episode.events.filter(isLoss);
    return (
        <Card
            title={`${dateTime(episode.from + 1)}  ${failed ? t('{node} failed', { node: failed }) : t('Changes')}`}
            icon={failed ? 'fenced' : 'clock'}
            class={failed ? 'bad-card' : ''}
            actions={
                <>
                    <span class="muted">{duration(episode.to - episode.from - 1 - AFTER_S)}</span>
                    <Button kind="quiet" icon="download" onClick={() => void saveRecord(episode).catch(openProblem)}>
                        {t('Download the decision record')}
                    </Button>
                </>
            }
        >
            {failovers
                .filter(({ node, begin_s }) => losses.some(({ at, fields }) => fields.node === node && at === begin_s))
                .map((failover) => (
                    <Outcome key={failover.node + failover.begin_s} failover={failover} />
                ))}
            {episode.lanes.length > 0 && <Lanes episode={episode} />}
            <Events events={episode.events} first={first} />
        </Card>
    );
}

function Episodes({
    title,
    of,
    failovers,
    open,
}: {
    title: string;
    of: readonly Episode[];
    failovers: readonly Failover[];
    open: boolean;
}) {
    const [shown, more] = useFirst(of, EPISODES);
    return of.length === 0 ? null : (
        <>
            <h2 class="section">{title}</h2>
            {shown.map((episode, n) => (
                <Story key={episode.from} episode={episode} failovers={failovers} first={open && n === 0} />
            ))}
            {more}
        </>
    );
}

/** Failovers come first, so that routine changes do not push them out of view. */
function Stories({ decisions, failovers }: { decisions: readonly Decision[]; failovers: readonly Failover[] }) {
    const all = episodes(decisions);
    const losses = all.filter(({ failed }) => failed.length > 0);
    return (
        <>
            <Episodes title={t('Failovers')} of={losses} failovers={failovers} open />
            <Outages />
            <Episodes
                title={t('Other changes')}
                of={all.filter(({ failed }) => failed.length === 0)}
                failovers={failovers}
                open={all[0] !== losses[0]}
            />
            {all.length === 0 && (
                <div class="empty">
                    <p>{t('The CRM has not made any decision yet.')}</p>
                </div>
            )}
        </>
    );
}

/** Failovers as they went: what was lost, when it was certain, where guests run again. */
export function Timeline() {
    const latest = ha.value.map((row) => `${row.id}${row.state}`).join();
    const list = useLoad(
        () => call('GET /cluster/ha/history', { limit: 1000 }) as unknown as Promise<Decision[]>,
        [latest],
        5000,
    );
    const failovers = useFailovers();
    const away = nodes.value.filter(({ status }) => status !== 'online').map(({ node }) => node);
    return (
        <>
            <Doings />
            {list.data === undefined && <Outages />}
            <Show of={list}>{(decisions) => <Stories decisions={decisions} failovers={failovers.data ?? []} />}</Show>
            {away.length > 0 && (
                <p class="muted">
                    {t('What {nodes} decided as master is missing here until {n:it is|they are} back.', {
                        nodes: away.join(', '),
                        n: away.length,
                    })}
                </p>
            )}
        </>
    );
}
