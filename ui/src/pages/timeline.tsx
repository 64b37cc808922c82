import type { ComponentChildren } from 'preact';
import { call } from '../api/call.ts';
import { AFTER_S, episodes, type Decision, type Episode, type HaEvent, type Span } from '../core/timeline.ts';
import { clock, dateTime, duration, later } from '../core/text.ts';
import { ha } from '../live/store.ts';
import { Button } from '../parts/dialog.tsx';
import { Card, Facts, Show, useLoad } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { t } from '../words/words.ts';
import { Doings } from './doings.tsx';

/** Sentences for what matters most; the rest is shown in the manager's own words. */
const SENTENCES: Record<string, string> = {
    'node-state': later('{node}: {from} → {to}'),
    'service-state': later('{sid}: {from} → {to}'),
    'service-added': later('{sid} came under HA on {node}'),
    'service-removed': later('{sid} left HA'),
    'lock-acquired': later('A lease was taken: {lock}'),
    'crm-status': later('The manager went from {from} to {to}'),
    'fence-acknowledged': later('{node} is certainly off'),
    'service-recovered': later('{sid} goes from {from} to {to}'),
    'replica-used': later('{sid} goes on from its copy on {node}: at most {seconds} s of writes are lost'),
    'recovery-held': later('{sid} waits for your word: its newest copy is older than it may be'),
    'power-begun': later('The power of {node} is being switched off'),
    'power-off': later('The power of {node} is off'),
    'power-failed': later('The power of {node} was not switched off: {reason}'),
    'no-recovery-node': later('No node can take {sid}'),
    'move-decided': later('{sid} moves to {to} ({action}: {cause})'),
    'move-failed': later('The move of {sid} failed'),
    'start-failed-relocating': later('{sid} did not start on {node}: it is tried elsewhere'),
    'start-policy-exhausted': later('{sid} did not start anywhere: it is in error'),
    notification: later('Administrators were told: {kind} {node}'),
    'crm-command': later('Command: {argv}'),
    'disarm-complete': later('High availability is disarmed'),
    rearming: later('High availability is armed again'),
};
export const sentence = ({ name, fields }: HaEvent) =>
    SENTENCES[name]
        ? t(SENTENCES[name]!, fields)
        : `${name} ${Object.entries(fields)
              .map(([key, value]) => `${key}=${value}`)
              .join(' ')}`;

const SPANS: Record<string, [tone: string, word: string]> = {
    online: ['ok', later('online')],
    started: ['ok', later('started')],
    lost: ['bad', later('down')],
    fence: ['bad', later('fencing')],
    fenced: ['muted', later('certainly off')],
    error: ['bad', later('error')],
    unknown: ['warn', later('does not answer')],
    recovery: ['busy', later('recovering')],
    migrate: ['busy', later('migrating')],
    relocate: ['busy', later('relocating')],
    request_start: ['busy', later('starting')],
    request_stop: ['busy', later('stopping')],
    maintenance: ['warn', later('maintenance')],
    stopped: ['muted', later('stopped')],
};
const spanText = ({ state, node }: Span) => `${t(SPANS[state]?.[1] ?? state)} ${node ? t('on {node}', { node }) : ''}`;

function Lanes({ episode }: { episode: Episode }) {
    const length = episode.to - episode.from;
    const at = (time: number) => `${((time - episode.from) / length) * 100}%`;
    const step = Math.ceil(length / 4);
    const ticks = Array.from({ length: Math.ceil(length / step) }, (_, n) => episode.from + n * step);
    return (
        <div class="lanes">
            {episode.lanes.map((lane) => (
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
        </div>
    );
}

/** What the manager says of a lost node; seconds count from when it was noticed. */
export interface Failover {
    node: string;
    begin_s: number;
    phase: string;
    fenced_s?: number;
    end_s?: number;
    services: { sid: string; to: string; placed_s: number }[];
    steps: { event: string }[];
}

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
    waiting: ['fence', later('it is not proven dead yet')],
    recovering: ['recovery', later('its guests are being placed')],
    done: ['ok', later('its guests were placed')],
    back: ['ok', later('it came back in time')],
};

export function outcomeOf(failover: Failover): [string, ComponentChildren][] {
    const [state, text] = PHASES[failover.phase] ?? ['unknown', failover.phase];
    return [
        [t('Phase'), <State of={state} text={t(text)} />],
        [
            t('Proven dead'),
            failover.fenced_s !== undefined
                ? t('after {time}', { time: duration(failover.fenced_s - failover.begin_s) })
                : undefined,
        ],
        [
            t('Fenced by'),
            failover.fenced_s === undefined
                ? undefined
                : failover.steps.some((step) => step.event === 'power-off')
                  ? t('its power device')
                  : t('its watchdog: its lease has run out'),
        ],
        ...failover.services.map((one): [string, string] => [
            one.sid,
            t('to {node} after {time}', { node: one.to, time: duration(one.placed_s - failover.begin_s) }),
        ]),
    ];
}

function Story({ episode, failovers, open }: { episode: Episode; failovers: readonly Failover[]; open: boolean }) {
    const failed = episode.failed.join(', ');
    const save = () => void navigator.clipboard.writeText(JSON.stringify(episode.events, null, 1));
    return (
        <Card
            title={`${dateTime(episode.from + 1)}  ${failed ? t('{node} failed', { node: failed }) : t('Changes')}`}
            icon={failed ? 'fenced' : 'clock'}
            class={failed ? 'bad-card' : ''}
            actions={
                <>
                    <span class="muted">{duration(episode.to - episode.from - 1 - AFTER_S)}</span>
                    <Button kind="quiet" icon="copy" label={t('Copy as JSON')} onClick={save} />
                </>
            }
        >
            {failovers
                .filter(({ begin_s }) => begin_s >= episode.from && begin_s <= episode.to)
                .map((failover) => (
                    <Facts key={failover.node + failover.begin_s} of={outcomeOf(failover)} />
                ))}
            {episode.lanes.length > 0 && <Lanes episode={episode} />}
            <details open={open}>
                <summary>{t('{n} {n:event|events}', { n: episode.events.length })}</summary>
                <ol class="events">
                    {episode.events.map((event, n) => (
                        <li key={n}>
                            <time>{clock(event.at)}</time>
                            <span>{sentence(event)}</span>
                            <small>{event.by}</small>
                        </li>
                    ))}
                </ol>
            </details>
        </Card>
    );
}

/** Failovers as they went: what was lost, when it was certain, where guests run again. */
export function Timeline() {
    const latest = ha.value.map((row) => `${row.id}${row.state}`).join();
    const list = useLoad(
        () => call('GET /cluster/ha/history', { limit: 400 }) as unknown as Promise<Decision[]>,
        [latest],
        5000,
    );
    const failovers = useFailovers();
    return (
        <>
            <Doings />
            <Show of={list}>
                {(decisions) => {
                    const stories = episodes(decisions);
                    return stories.length === 0 ? (
                        <div class="empty">
                            <p>{t('The manager has not decided anything yet.')}</p>
                        </div>
                    ) : (
                        <>
                            {stories.map((episode, n) => (
                                <Story
                                    key={episode.from}
                                    episode={episode}
                                    failovers={failovers.data ?? []}
                                    open={n === 0}
                                />
                            ))}
                        </>
                    );
                }}
            </Show>
        </>
    );
}
