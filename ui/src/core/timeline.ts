/** What managers decided, as lanes: one for each node and guest, with what state it was in and how long. */
export interface Decision {
    n: number;
    at_s: number;
    node: string;
    events: string[];
}
export interface HaEvent {
    at: number;
    by: string;
    name: string;
    fields: Record<string, string>;
}
export interface Span {
    /** the manager's word; or "lost": a guest whose node is away, "fenced": a node that is certainly off */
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

/** The manager calls a guest started until its node is fenced, and that node unknown afterwards: people do not. */
function turnsOf(events: readonly HaEvent[]): Turn[] {
    const lostAt = new Map<string, number>();
    return events.flatMap((event): Turn[] => {
        const { name, fields, at } = event;
        const { from: before = 'unknown', to: state = 'unknown', node, sid = '' } = fields;
        if (isLoss(event)) lostAt.set(node!, at);
        if (name === 'node-state') {
            const fenced = before === 'fence' && state === 'unknown';
            return [{ subject: node!, kind: 'node', at, before, state: fenced ? 'fenced' : state }];
        }
        if (name !== 'service-state') return [];
        const turn: Turn = { subject: sid, kind: 'guest', at, before, state, ...(state === 'started' && { node }) };
        if (state !== 'fence' || before !== 'started') return [turn];
        const home = events.find((one) => one.name === 'service-recovered' && one.fields.sid === sid)?.fields.from;
        const since = home !== undefined ? lostAt.get(home) : [...lostAt.values()].at(-1);
        return since === undefined ? [turn] : [{ ...turn, at: since, state: 'lost' }, turn];
    });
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

const isLoss = ({ name, fields }: HaEvent) =>
    name === 'node-state' && fields.from === 'online' && fields.to === 'unknown';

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
    const events = decisions
        .flatMap(({ events: texts, at_s, node }) => texts.map((text) => parseEvent(text, at_s, node)))
        .sort((a, b) => a.at - b.at);
    const groups: HaEvent[][] = [];
    for (const event of events) {
        const group = groups.at(-1);
        if (group && event.at - group.at(-1)!.at <= QUIET_S && (!isLoss(event) || group.some(isLoss)))
            group.push(event);
        else groups.push([event]);
    }
    return groups
        .map((group) => {
            const from = group[0]!.at - 1;
            const to = group.at(-1)!.at + AFTER_S;
            return { from, to, events: group, lanes: lanesOf(group, from, to), failed: failedIn(group) };
        })
        .reverse();
}
