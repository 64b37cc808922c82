/** What managers decided, as lanes: one for each node and guest, with what state it was in and how long. */
export interface Decision {
    n: number;
    at_s: number;
    node: string;
    events: string[];
    /** the events in plain words */
    sentences?: string[];
    /** its master did not learn whether it took effect */
    unconfirmed?: number;
}
export interface HaEvent {
    at: number;
    /** the master, and the number of the decision in its record */
    by: string;
    n?: number;
    name: string;
    fields: Record<string, string>;
    sentence?: string;
    unconfirmed?: number;
}
export interface Span {
    /**
     * The manager's word. Or, of a node, "silent": a member that is not heard, "fenced": certainly off; of a guest,
     * "lost": its node is away, "starting", "unanswered": it runs, and its probe is waited for.
     */
    state: string;
    /** where a guest has come to */
    node?: string;
    from: number;
    to: number;
}
export interface Lane {
    name: string;
    kind: 'node' | 'guest';
    spans: Span[];
}
export interface Episode {
    from: number;
    to: number;
    events: HaEvent[];
    lanes: Lane[];
    /** a node was lost in it */
    failed: string[];
}

/** 'service-state sid=vm:100 from=started to=fence nodes=["a","b"]' */
export function parseEvent(text: string, at: number, by: string): HaEvent {
    const [name = '', ...rest] = text.split(' ');
    const fields: Record<string, string> = {};
    for (const [, key = '', quoted, plain] of rest
        .join(' ')
        .matchAll(/([\w-]+)=(?:"((?:[^"\\]|\\.)*)"|(\[[^\]]*\]|\S*))/g))
        fields[key] = quoted ?? plain ?? '';
    return { at, by, name, fields };
}

export const eventsOf = ({ events, sentences, at_s, node, n, unconfirmed }: Decision): HaEvent[] =>
    events.map((text, place) => ({
        ...parseEvent(text, at_s, node),
        n,
        sentence: sentences?.[place] ?? text,
        ...(unconfirmed ? { unconfirmed } : {}),
    }));

const QUIET_S = 60;
/** How long an episode goes on after its last event: what came of it needs room in the picture. */
export const AFTER_S = 2;

/** What did not last a second is left out; then equal neighbours are one. */
function tidy(spans: readonly Span[]): Span[] {
    const out: Span[] = [];
    for (const span of spans.filter(({ from, to }) => to > from)) {
        const last = out.at(-1);
        if (last?.state === span.state && last.node === span.node) last.to = span.to;
        else out.push(span);
    }
    return out;
}

interface Turn {
    subject: string;
    kind: Lane['kind'];
    at: number;
    before: string;
    state: string;
    node?: string;
}

/** When a lost node was heard last, if that is known; else when it was missed. */
const silentSince = ({ at, fields }: HaEvent) => at - Number(fields.seconds ?? 0);

/** The manager calls a node unknown when it has left, and again when it is fenced: people do not. */
function nodeTurns(event: HaEvent): Turn[] {
    const { from: before = 'unknown', to: state = 'unknown', node = '' } = event.fields;
    const turn: Turn = { subject: node, kind: 'node', at: event.at, before, state };
    if (event.name === 'power-begun') return [{ ...turn, state: 'fence' }];
    if (event.name !== 'node-state') return [];
    if (isLoss(event)) return [{ ...turn, at: silentSince(event), state: 'silent' }, turn];
    return [before === 'fence' && state === 'unknown' ? { ...turn, state: 'fenced' } : turn];
}

/** And it calls a guest started until its node is fenced, and as soon as it has another. */
function guestTurns({ name, fields, at }: HaEvent, lostAt: (node: string, at: number) => number | undefined): Turn[] {
    const { from: before = 'started', to: state = 'started', node = '', sid = '' } = fields;
    const turn: Turn = { subject: sid, kind: 'guest', at, before, state, ...(state === 'started' && { node }) };
    if (name === 'service-answers') return [turn];
    if (name === 'service-runs') return [{ ...turn, state: fields.with ? 'unanswered' : 'started' }];
    if (name !== 'service-state') return [];
    if (before === 'recovery' && state === 'started') return [{ ...turn, state: 'starting' }];
    const since = before === 'started' && state === 'fence' ? lostAt(node, at) : undefined;
    return since === undefined ? [turn] : [{ ...turn, at: since, state: 'lost' }, turn];
}

function turnsOf(events: readonly HaEvent[]): Turn[] {
    const turns = events.flatMap((event) => (event.fields.sid === undefined ? nodeTurns(event) : []));
    const lostAt = (node: string, at: number) =>
        turns.filter((turn) => turn.subject === node && turn.state === 'silent' && turn.at <= at).at(-1)?.at;
    return [
        ...turns.sort((a, b) => a.at - b.at),
        ...events.flatMap((event) => (event.fields.sid === undefined ? [] : guestTurns(event, lostAt))),
    ];
}

function lanesOf(events: readonly HaEvent[], from: number, to: number): Lane[] {
    const lanes = new Map<string, Lane>();
    for (const { subject, kind, at, before, state, node } of turnsOf(events)) {
        const lane = lanes.get(subject) ?? { name: subject, kind, spans: [{ state: before, from, to }] };
        const last = lane.spans.at(-1)!;
        last.to = Math.max(at, last.from);
        lane.spans.push({ state, from: last.to, to, ...(node && { node }) });
        lanes.set(subject, lane);
    }
    return [...lanes.values()]
        .map((lane) => ({ ...lane, spans: tidy(lane.spans) }))
        .sort(
            (a, b) =>
                Number(a.kind === 'guest') - Number(b.kind === 'guest') ||
                a.name.localeCompare(b.name, 'en', { numeric: true }),
        );
}

export const isLoss = ({ name, fields: { from = '', to = '' } }: HaEvent) =>
    name === 'node-state' && ['online', 'maintenance'].includes(from) && ['unknown', 'fence'].includes(to);

/** A lost master is switched off before its successor misses it. */
const tellsOfLoss = (event: HaEvent) => isLoss(event) || event.name === 'power-begun';

/** However long a guest takes to come up, it is the end of what went before. */
const isArrival = ({ name }: HaEvent) => name === 'service-runs' || name === 'service-answers';

/** Who was fenced, or is still away; not who came back in time. */
function failedIn(events: readonly HaEvent[]): string[] {
    const failed = new Set<string>();
    const away = new Set<string>();
    for (const event of events.filter(({ name }) => name === 'node-state')) {
        const { node = '', to } = event.fields;
        if (to === 'fence') failed.add(node);
        if (isLoss(event)) away.add(node);
        if (to === 'online') away.delete(node);
    }
    return [...new Set([...failed, ...away])];
}

/** Decisions with quiet between them are different stories, and a node's loss begins one; the newest comes first. */
export function episodes(decisions: readonly Decision[]): Episode[] {
    const groups: HaEvent[][] = [];
    for (const decision of [...decisions].sort((a, b) => a.at_s - b.at_s)) {
        const { at_s } = decision;
        const events = eventsOf(decision);
        const group = groups.at(-1);
        const soon = group && (at_s - group.at(-1)!.at <= QUIET_S || events.every(isArrival));
        if (soon && (!events.some(tellsOfLoss) || group.some(tellsOfLoss))) group.push(...events);
        else if (events.length > 0) groups.push(events);
    }
    return groups
        .map((group) => {
            const from = Math.min(group[0]!.at, ...group.filter(isLoss).map(silentSince)) - 1;
            const to = group.at(-1)!.at + AFTER_S;
            return { from, to, events: group, lanes: lanesOf(group, from, to), failed: failedIn(group) };
        })
        .reverse();
}

/** Which decisions of whose record an episode is made of. */
export function recordsOf({ events }: Episode): { node: string; first: number; last: number }[] {
    const ranges = new Map<string, { node: string; first: number; last: number }>();
    for (const { by: node, n = 0 } of events) ranges.set(node, { node, first: ranges.get(node)?.first ?? n, last: n });
    return [...ranges.values()];
}
