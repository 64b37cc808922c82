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

/** One of GET /cluster/doctor. */
export interface Finding {
    check: string;
    severity: 'fault' | 'warning';
    text: string;
    remedy: string;
    node?: string;
}

export interface Facts {
    /** absent: not known */
    findings?: readonly Finding[];
    quorate: boolean | undefined;
    /** silent: it does not answer, and is still counted on */
    nodes: { name: string; online: boolean; silent?: boolean }[];
    /** text of /cluster/safety, and whether any one node may fail; undefined: not known */
    oneMayFail: boolean | undefined;
    /** the failure of some node would overcommit the memory of another */
    overcommits?: boolean;
    /** the majority ends with one more node */
    lastVote: boolean;
    links: readonly LinkEnd[];
    /** members whose API does not answer; undefined: not known */
    deaf: readonly string[] | undefined;
    /** the user may see the state of the cluster */
    mayLook: boolean;
    services: { sid: string; state: string }[];
    disarmed: boolean;
    missing: { vmid: number; name: string }[];
    /** state: as QEMU calls it */
    stuck: { vmid: number; name: string; state: string }[];
    storagesAway: { storage: string; node: string }[];
    storagesFull: { storage: string; node: string }[];
    /** ids of jobs: "100-0" */
    replicationsFailing: string[];
    replicationsLate: string[];
    replicationsOutOfSync: string[];
    replicationsUnusable: string[];
}

export interface Verdict {
    level: Level;
    causes: Cause[];
}

/** Of one service, and of many. */
const TROUBLE: Record<string, [string, string]> = {
    error: [
        later('{sid} is in state error: HA does nothing with it until you intervene'),
        later('{n} VMs are in state error: HA does nothing with them until you intervene'),
    ],
    recovery: [later('{sid} has no node to start on yet'), later('{n} VMs have no node to start on yet')],
    'recovery-held': [
        later('{sid} needs your confirmation: its newest replica is older than allowed'),
        later('{n} VMs need your confirmation: their newest replicas are older than allowed'),
    ],
    'not found': [later('{sid} is under HA, but there is no such VM'), later('{n} VMs are under HA, but do not exist')],
};
/** Of more guests than this, one line: else they would hide every other cause. */
const NAMED = 1;
/** Likewise of nodes, storages and jobs, each of which has its own page to mend it. */
const APART = 3;
const RANK: Record<Level, number> = { bad: 0, warn: 1, unknown: 2, ok: 3 };

type Add = (level: Level, text: string, to: string, values?: Cause['values']) => void;

function judgeLinks({ links, nodes }: Facts, add: Add): void {
    const online = nodes.filter((node) => node.online && !node.silent).map((node) => node.name);
    for (const { link, node, peers } of breaks(links, online)) {
        const text = later('Link {link} between {node} and {peers} is down: another link still connects them');
        add('warn', text, `/node/${node}`, { link, node, peers: few(peers) });
    }
    for (const { link, node } of links.filter((end) => end.flapping))
        add('warn', later('Link {link} of {node} is flapping'), `/node/${node}`, { link, node });
    if (nodes.length > 1 && new Set(links.map((end) => end.link)).size === 1)
        add('warn', later('Corosync has only one link. Add a second one.'), '/dc/cluster');
    const mute = untold(links, online);
    if (mute.length > 0)
        add('unknown', later('The links of {nodes} are not known'), '/dc/cluster', { nodes: few(mute) });
}

function judgeNodes({ nodes, deaf = [] }: Facts, add: Add): void {
    if (deaf.length > 0)
        add('warn', later('The API of {nodes} does not respond: no action is possible there'), `/node/${deaf[0]}`, {
            nodes: few(deaf),
        });
    for (const { name } of nodes.filter((node) => node.silent))
        add('bad', later('Node {name} does not respond'), `/node/${name}`, { name });
    const down = nodes.filter((node) => !node.online).map((node) => node.name);
    if (down.length > APART)
        add('bad', later('{n} nodes are down: {nodes}'), '/dc/nodes', { n: down.length, nodes: few(down) });
    else for (const name of down) add('bad', later('Node {name} is down'), `/node/${name}`, { name });
}

function judgeGuests({ services, missing, stuck }: Facts, add: Add): void {
    for (const [state, [one, many]] of Object.entries(TROUBLE)) {
        const sids = services.filter((service) => service.state === state).map((service) => service.sid);
        if (sids.length > NAMED) add('bad', many, '/dc/ha/status', { n: sids.length });
        else for (const sid of sids) add('bad', one, `/guest/${sid.replace(/^\w+:/, '')}/ha`, { sid });
    }
    if (missing.length > NAMED) add('bad', later('{n} VMs should run but do not'), '/dc/guests', { n: missing.length });
    else
        for (const { vmid, name } of missing)
            add('bad', later('VM {vmid} ({name}) should run but does not'), `/guest/${vmid}`, { vmid, name });
    if (stuck.length > APART) return add('bad', later('{n} VMs are paused'), '/dc/guests', { n: stuck.length });
    for (const { vmid, name, state } of stuck) {
        const text =
            state === 'io-error'
                ? later('VM {vmid} ({name}) is paused: its storage is full or has failed')
                : later('VM {vmid} ({name}) is paused: {state}');
        add('bad', text, `/guest/${vmid}`, { vmid, name, state });
    }
}

/** One line a storage: a shared one is full, or away, on all nodes at once. */
function judgeStorages(rows: Facts['storagesAway'], text: string, add: Add): void {
    for (const storage of new Set(rows.map((row) => row.storage))) {
        const nodes = rows.filter((row) => row.storage === storage).map((row) => row.node);
        add('warn', text, `/storage/${nodes[0]}/${storage}`, { storage, node: few(nodes) });
    }
}

function judgeJobs(ids: string[], one: string, many: string, add: Add): void {
    if (ids.length > APART) add('warn', many, '/dc/replication', { n: ids.length });
    else for (const id of ids) add('warn', one, `/guest/${parseInt(id)}/replication`, { id });
}

/** Checks whose facts this window has too. It judges those itself, at once and in the user's language. */
const JUDGED_HERE = ['quorum', 'node-down', 'link-down', 'vm-paused', 'ha-error', 'ha-held', 'storage', 'replication'];

function judgeFindings({ findings = [] }: Facts, add: Add): void {
    for (const { check, severity, text, node } of findings) {
        if (JUDGED_HERE.includes(check) || (severity !== 'fault' && !check.endsWith('-space'))) continue;
        add(severity === 'fault' ? 'bad' : 'warn', '{text}', node ? `/node/${node}` : '/dc/cluster', { text });
    }
}

export function judge(facts: Facts): Verdict {
    const causes: Cause[] = [];
    const add: Add = (level, text, to, values = {}) => void causes.push({ level, text, to, values });

    if (!facts.mayLook) add('unknown', later('Viewing the cluster state requires Sys.Audit on /'), '/dc/guests');
    else if (facts.quorate === undefined || facts.deaf === undefined)
        add('unknown', later('The state of the cluster is not known yet'), '/');
    if (facts.quorate === false) add('bad', later('No quorum: nothing can be changed or started'), '/dc/cluster');
    judgeNodes(facts, add);
    judgeGuests(facts, add);
    judgeFindings(facts, add);
    if (facts.disarmed) add('warn', later('High availability is disarmed: no VM is restarted elsewhere'), '/dc/ha');
    else if (facts.quorate && facts.lastVote)
        add('warn', later('If one more node fails, no majority is left: HA VMs stop'), '/dc/ha/what-if');
    else if (facts.quorate && facts.oneMayFail === false)
        add('warn', later('Not every node failure can be tolerated: some VMs would have no node'), '/dc/ha/what-if');
    else if (facts.quorate && facts.overcommits)
        add('warn', later('A node failure would overcommit memory'), '/dc/ha/what-if');
    if (facts.quorate && facts.oneMayFail === undefined)
        add('unknown', later('It is unknown whether a node failure can be tolerated'), '/dc/ha/what-if');
    if (facts.quorate) judgeLinks(facts, add);
    judgeStorages(facts.storagesAway, later('Storage {storage} does not respond on {node}'), add);
    judgeStorages(facts.storagesFull, later('Storage {storage} is full on {node}'), add);
    judgeJobs(facts.replicationsFailing, later('Replication {id} fails'), later('{n} replication jobs fail'), add);
    judgeJobs(
        facts.replicationsLate,
        later('Replication {id} is late: its replica is older than allowed'),
        later('{n} replication jobs are late: their replicas are older than allowed'),
        add,
    );
    judgeJobs(
        facts.replicationsOutOfSync,
        later('Replication {id} is not in sync: a failover would lose writes'),
        later('{n} replication jobs are not in sync: a failover would lose writes'),
        add,
    );
    judgeJobs(
        facts.replicationsUnusable,
        later('Replication {id} has no usable replica'),
        later('{n} replication jobs have no usable replica'),
        add,
    );
    causes.sort((a, b) => RANK[a.level] - RANK[b.level]);
    return { level: causes[0]?.level ?? 'ok', causes };
}
