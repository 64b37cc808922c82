import { breaks, untold, type LinkEnd } from './links.ts';
import { few, later } from './text.ts';

/** "Is everything safe?" as a value: from what is known to a verdict. What is unknown is never green. */
export type Level = 'ok' | 'warn' | 'bad' | 'unknown';

export interface Cause {
    level: Level;
    /** key of a sentence, see words/ */
    text: string;
    values: Record<string, string | number>;
    /** route of the page where it is mended */
    to: string;
}

export interface Facts {
    quorate: boolean | undefined;
    /** silent: it does not answer, and is still counted on */
    nodes: { name: string; online: boolean; silent?: boolean }[];
    /** text of /cluster/safety, and whether any one node may fail; undefined: not known */
    oneMayFail: boolean | undefined;
    /** the majority ends with one more node */
    lastVote: boolean;
    links: readonly LinkEnd[];
    services: { sid: string; state: string }[];
    disarmed: boolean;
    missing: { vmid: number; name: string }[];
    /** state: as QEMU calls it */
    stuck: { vmid: number; name: string; state: string }[];
    storagesAway: { storage: string; node: string }[];
    storagesFull: { storage: string; node: string }[];
    replicationsFailing: { id: string; guest: number }[];
    /** ids of jobs: "100-0" */
    replicationsLate: string[];
}

export interface Verdict {
    level: Level;
    causes: Cause[];
}

const TROUBLE: Record<string, string> = {
    error: later('{sid} is in error: HA does nothing with it until you step in'),
    recovery: later('{sid} has no node to start on yet'),
    'recovery-held': later('{sid} waits for your word: its newest copy is older than it may be'),
    'not found': later('{sid} is under HA, but there is no such guest'),
};
/** Of more guests than this, one line: else they would hide every other cause. */
const NAMED = 1;
const RANK: Record<Level, number> = { bad: 0, warn: 1, unknown: 2, ok: 3 };

type Add = (level: Level, text: string, to: string, values?: Cause['values']) => void;

function judgeLinks({ links, nodes }: Facts, add: Add): void {
    const online = nodes.filter((node) => node.online && !node.silent).map((node) => node.name);
    for (const { link, node, peers } of breaks(links, online)) {
        const text = later('Link {link} between {node} and {peers} is down: another link holds them together');
        add('warn', text, `/node/${node}`, { link, node, peers: few(peers) });
    }
    for (const { link, node } of links.filter((end) => end.flapping))
        add('warn', later('Link {link} of {node} comes and goes'), `/node/${node}`, { link, node });
    const mute = untold(links, online);
    if (mute.length > 0)
        add('unknown', later('The links of {nodes} are not known'), '/dc/cluster', { nodes: few(mute) });
}

export function judge(facts: Facts): Verdict {
    const causes: Cause[] = [];
    const add: Add = (level, text, to, values = {}) => causes.push({ level, text, to, values });

    if (facts.quorate === undefined) add('unknown', later('The state of the cluster is not known yet'), '/');
    if (facts.quorate === false) add('bad', later('No quorum: nothing can be changed or started'), '/dc/cluster');
    for (const { name, online, silent } of facts.nodes) {
        if (silent) add('bad', later('Node {name} does not answer'), `/node/${name}`, { name });
        if (!online) add('bad', later('Node {name} is down'), `/node/${name}`, { name });
    }
    for (const { sid, state } of facts.services)
        if (TROUBLE[state]) add('bad', TROUBLE[state], `/guest/${sid.replace(/^\w+:/, '')}/ha`, { sid });
    if (facts.missing.length > NAMED)
        add('bad', later('{n} guests should run but do not'), '/dc/guests', { n: facts.missing.length });
    else
        for (const { vmid, name } of facts.missing)
            add('bad', later('Guest {vmid} ({name}) should run but does not'), `/guest/${vmid}`, { vmid, name });
    for (const { vmid, name, state } of facts.stuck) {
        const text =
            state === 'io-error'
                ? later('Guest {vmid} ({name}) stands still: its storage is full or fails')
                : later('Guest {vmid} ({name}) stands still: {state}');
        add('bad', text, `/guest/${vmid}`, { vmid, name, state });
    }
    if (facts.disarmed) add('warn', later('High availability is disarmed: no guest is restarted elsewhere'), '/dc/ha');
    else if (facts.quorate && facts.lastVote)
        add('warn', later('If one more node fails, no majority is left: guests under HA stop'), '/dc/ha/what-if');
    else if (facts.quorate && facts.oneMayFail === false)
        add('warn', later('Not every node may fail: something would be left without a place'), '/dc/ha/what-if');
    if (facts.quorate && facts.oneMayFail === undefined)
        add('unknown', later('Whether a node may fail is not known'), '/dc/ha/what-if');
    if (facts.quorate) judgeLinks(facts, add);
    for (const { storage, node } of facts.storagesAway) {
        add('warn', later('Storage {storage} does not answer on {node}'), `/storage/${node}/${storage}`, {
            storage,
            node,
        });
    }
    for (const { storage, node } of facts.storagesFull)
        add('warn', later('Storage {storage} is full on {node}'), `/storage/${node}/${storage}`, { storage, node });
    for (const { id, guest } of facts.replicationsFailing) {
        add('warn', later('Replication {id} fails'), `/guest/${guest}/replication`, { id });
    }
    for (const id of facts.replicationsLate) {
        add(
            'warn',
            later('Replication {id} is late: its copy is older than it may be'),
            `/guest/${parseInt(id)}/replication`,
            { id },
        );
    }
    causes.sort((a, b) => RANK[a.level] - RANK[b.level]);
    return { level: causes[0]?.level ?? 'ok', causes };
}
