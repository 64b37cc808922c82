/** What high availability is busy with, as few lines: guests that wait for the same thing stand together. */
export type Work = 'silent' | 'lost' | 'left' | 'recovery' | 'held' | 'starting' | 'moving';

export interface Doing {
    work: Work;
    node: string;
    sids: string[];
}

interface Service {
    sid?: string;
    node: string;
    state?: string;
    request_state?: string;
}

const URGENCY: Work[] = ['held', 'recovery', 'left', 'lost', 'silent', 'starting', 'moving'];

/** @nodeStatus: of the service's node, as in /cluster/resources */
function workOf({ state = '', request_state }: Service, nodeStatus: string | undefined): Work | undefined {
    if (state === 'recovery-held') return 'held';
    if (request_state !== 'started' || ['error', 'not found', 'deleting'].includes(state)) return undefined;
    if (state === 'recovery') return 'recovery';
    /* Disarmed, or its node has said that it only restarts. */
    if (state === 'freeze' || state === 'ignored') return nodeStatus === 'offline' ? 'left' : undefined;
    /* The manager goes on calling it started until its node's lease has run out. */
    if (state === 'fence' || nodeStatus === 'offline') return 'lost';
    if (nodeStatus === 'unknown') return 'silent';
    if (['starting', 'request_start', 'request_start_balance'].includes(state)) return 'starting';
    return state === 'migrate' || state === 'relocate' ? 'moving' : undefined;
}

/** The most urgent comes first. */
export function doings(services: readonly Service[], statusOf: (node: string) => string | undefined): Doing[] {
    const found = new Map<string, Doing>();
    for (const service of services) {
        const work = workOf(service, statusOf(service.node));
        if (work === undefined) continue;
        const key = `${work} ${service.node}`;
        if (!found.has(key)) found.set(key, { work, node: service.node, sids: [] });
        found.get(key)!.sids.push(service.sid!);
    }
    return [...found.values()].sort((a, b) => URGENCY.indexOf(a.work) - URGENCY.indexOf(b.work));
}

export interface Wait {
    what: string;
    left_ms?: number;
    remedy?: string;
    command?: string;
}

/** When all that is waited for is over, in seconds like @now_s; undefined if one of the ends is not known. */
export function endOf(waits: readonly Wait[], now_s: number): number | undefined {
    if (waits.length === 0 || waits.some((wait) => wait.left_ms === undefined)) return undefined;
    return now_s + Math.max(...waits.map((wait) => wait.left_ms!)) / 1000;
}
