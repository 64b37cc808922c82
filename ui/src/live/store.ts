import { batch, computed, signal } from '@preact/signals';
import { ApiError, attempt, call, changesMade, clusterTime, loginNeeded, may, session } from '../api/call.ts';
import { applyRows, type StreamEvent } from '../core/events.ts';
import type { LinkEnd } from '../core/links.ts';
import { isGuest, type Resource } from '../core/resource.ts';
import { judge, type ServerVerdict, type Statement, type Survival, type Verdict } from '../core/safety.ts';
import { compare } from '../core/text.ts';
import { newestFirst } from '../core/upid.ts';
import { asked, liveness, startStream } from './stream.ts';

/** The cluster as this window knows it: lists loaded once, then changed by events. */
export interface Task {
    upid: string;
    node: string;
    type: string;
    id: string;
    user: string;
    starttime: number;
    endtime?: number;
    status?: string;
}
export interface HaRow {
    id: string;
    type: string;
    status: string;
    node: string;
    sid?: string;
    state?: string;
    crm_state?: string;
    request_state?: string;
    /** only while the VM is paused */
    qmpstatus?: string;
    'pause-cause'?: string;
    timestamp?: number;
    quorate?: number;
    'armed-state'?: string;
    resource_mode?: string;
    comment?: string;
    lease?: string;
    lease_left?: number;
}
export interface Loss {
    nodes: string[];
    quorate: number;
    unplaced: { sid: string; statement: Statement }[];
}
export interface Safety {
    summary: string;
    /** the facts of the summary */
    survives?: Survival;
    statement?: Statement;
    quorate: number;
    one: {
        ok: number;
        losses: Loss[];
        overcommitted: { nodes: string[]; node: string }[];
        risks: { nodes: string[]; sid: string; why: string }[];
    };
    doubts: string[];
    two?: { ok: number; losses: Loss[] };
    unknown: string[];
    fencing: HaRow[];
}

interface StatusRow {
    type: string;
    name: string;
    quorate?: number;
    online?: number;
    local?: number;
    ip?: string;
    nodeid?: number;
    nodes?: number;
    version?: number;
    'quorate-version'?: string;
    'quorate-commit'?: string;
}

export const resources = signal<ReadonlyMap<string, Resource>>(new Map());
export const tasks = signal<readonly Task[]>([]);
export const status = signal<readonly StatusRow[]>([]);
export const ha = signal<readonly HaRow[]>([]);
export const safety = signal<Safety | undefined>(undefined);
export const links = signal<readonly LinkEnd[]>([]);
export const replications = signal<readonly Record<string, any>[]>([]);
/** Members whose API did not answer the last question. */
const deaf = signal<readonly string[]>([]);
export const loaded = signal(false);
export const now = signal(clusterTime());

const sorted = (test: (row: Resource) => boolean, key: (row: Resource) => unknown) =>
    computed(() => [...resources.value.values()].filter(test).sort((a, b) => compare(key(a), key(b))));
export const guests = sorted(isGuest, (row) => row.vmid);
export const nodes = sorted(
    (row) => row.type === 'node',
    (row) => row.node,
);
export const storages = sorted(
    (row) => row.type === 'storage',
    (row) => `${row.storage} ${row.node}`,
);

export const guestOf = (vmid: number) => resources.value.get(`qemu/${vmid}`) ?? resources.value.get(`lxc/${vmid}`);
/** The name that a user has given a VM. One without is listed as "VM 100". */
export function givenName(vmid: number | undefined): string | undefined {
    const name = vmid === undefined ? undefined : guestOf(vmid)?.name;
    return name === `VM ${vmid}` ? undefined : name;
}
/** @sid: "vm:100" */
export const guestOfSid = (sid: string) => guestOf(Number(sid.replace(/^\w+:/, '')));
export const sidText = (sid: string) => `${sid} ${guestOfSid(sid)?.name ?? ''}`.trim();
export const nodeNames = computed(() => nodes.value.map((row) => row.node!));
export const onlineNodes = computed(() => nodes.value.filter((row) => row.status === 'online').map((row) => row.node!));
export const cluster = computed(() => status.value.find((row) => row.type === 'cluster'));
export const quorate = computed(() =>
    status.value.length === 0 ? undefined : cluster.value === undefined || !!cluster.value.quorate,
);
export const armed = computed(() => ha.value.find((row) => row.type === 'fencing')?.['armed-state']);
/** Some node's loss would end the majority: the manager has counted, with weights and witness. */
export const lastVote = computed(() => !!cluster.value && !!safety.value?.one.losses.some((loss) => !loss.quorate));
export const runningTasks = computed(() => tasks.value.filter((task) => !task.endtime));

export const serverVerdict = signal<ServerVerdict | undefined>(undefined);
const verdictRequest = signal({ answeredAt: 0, failed: false });
const VERDICT_VALID_S = 90;

/* A signal of its own: the clock ticks each second, and the verdict is to be judged again only when this differs. */
const staleFor = computed(() => {
    const { answeredAt, failed } = verdictRequest.value;
    const age = Math.max(0, Math.round(now.value - answeredAt));
    return failed || age > VERDICT_VALID_S ? age : undefined;
});

export const verdict = computed((): Verdict =>
    judge({
        server: serverVerdict.value,
        staleFor: staleFor.value,
        mayLook: may('Sys.Audit'),
        quorate: quorate.value,
        nodes: nodes.value.map((row) => ({
            name: row.node!,
            online: row.status !== 'offline',
            silent: row.status === 'unknown',
        })),
        deaf: deaf.value.filter((node) => onlineNodes.value.includes(node)),
    }),
);

/* ------------------------------------------------------------------ loading */

const KEPT_TASKS = 500;
const JOBS_MS = 1500;

async function loadHa(): Promise<void> {
    const [rows, facts, list] = await Promise.all([
        attempt('GET /cluster/ha/status/current'),
        attempt('GET /cluster/safety'),
        attempt('GET /cluster/status'),
    ]);
    batch(() => {
        if (rows) ha.value = rows as HaRow[];
        safety.value = facts as Safety | undefined;
        if (list) status.value = list as StatusRow[];
    });
}

async function loadLinks(): Promise<void> {
    links.value = ((await attempt('GET /cluster/links')) ?? []) as LinkEnd[];
}

const isWatched = () => !document.hidden && session.peek() !== undefined && !loginNeeded.peek();

const VERDICT_TIMEOUT_MS = 60_000;
/** The pause between two requests is this many times as long as the last one took, within these limits. */
const VERDICT_PAUSE = { factor: 5, min_ms: 1000, max_ms: 15_000 };
let verdictWanted = false;
let verdictLoading = false;

async function loadVerdicts(): Promise<void> {
    verdictLoading = true;
    while (verdictWanted && isWatched() && may('Sys.Audit')) {
        verdictWanted = false;
        const began_ms = performance.now();
        const signal = AbortSignal.timeout(VERDICT_TIMEOUT_MS);
        const result = await call('GET /cluster/verdict', {}, signal).catch(() => undefined);
        batch(() => {
            if (result) serverVerdict.value = result as unknown as ServerVerdict;
            verdictRequest.value = {
                answeredAt: result ? clusterTime() : verdictRequest.peek().answeredAt,
                failed: !result,
            };
        });
        const { factor, min_ms, max_ms } = VERDICT_PAUSE;
        const pause_ms = Math.min(Math.max((performance.now() - began_ms) * factor, min_ms), max_ms);
        await new Promise((resolve) => setTimeout(resolve, pause_ms));
    }
    verdictLoading = false;
}

/** The server runs the doctor for each verdict, so there is one request at a time. */
export function reloadVerdict(): void {
    verdictWanted = true;
    if (!verdictLoading) void loadVerdicts();
}

export async function loadTasks(): Promise<void> {
    const rows = await attempt('GET /cluster/tasks');
    if (rows) tasks.value = (rows as Task[]).sort(newestFirst);
}

export async function reload(): Promise<void> {
    const rows = (await call('GET /cluster/resources')) as Resource[];
    resources.value = new Map(rows.map((row) => [row.id, row]));
    /* A node that hangs must not keep the page from opening. */
    const jobs = Promise.race([loadReplications(), new Promise((resolve) => setTimeout(resolve, JOBS_MS))]);
    await Promise.all([loadHa(), loadLinks(), loadTasks(), jobs]);
    loaded.value = true;
    reloadVerdict();
    asked();
}

const NODE_MS = 10_000;
const lastJobs = new Map<string, Record<string, any>[]>();

/** Returns: whether the node has answered, be it with a refusal. */
async function askForJobs(node: string): Promise<boolean> {
    try {
        lastJobs.set(node, await call('GET /nodes/{node}/replication', { node }, AbortSignal.timeout(NODE_MS)));
        return true;
    } catch (error) {
        return error instanceof ApiError && error.status > 0 && error.status < 595;
    }
}

/* One round at a time: each would spend one of the browser's connections on a node that hangs. */
let round = Promise.resolve();
let nextRound: Promise<void> | undefined;
export function loadReplications(): Promise<void> {
    nextRound ??= round = round.then(() => {
        nextRound = undefined;
        return askAllForJobs();
    });
    return nextRound;
}

async function askAllForJobs(): Promise<void> {
    const asked = onlineNodes.value;
    const answered = await Promise.all(asked.map(askForJobs));
    const jobs = asked.flatMap((node) => lastJobs.get(node) ?? []);
    const services = jobs.length > 0 ? await attempt('GET /cluster/ha/resources') : [];
    const allowed = new Map(services?.map((row) => [row.sid, row['max-loss']]));
    replications.value = jobs.map((job) => ({ ...job, allowed: allowed.get(`vm:${job.guest}`) }));
    deaf.value = asked.filter((_, n) => !answered[n]);
}

/** What was asked for many times within a moment is done once. */
function soon(ms: number, job: () => Promise<void>): () => void {
    let timer: ReturnType<typeof setTimeout> | undefined;
    return () => {
        timer ??= setTimeout(() => {
            timer = undefined;
            void job().catch(() => undefined);
        }, ms);
    };
}
const haSoon = soon(150, loadHa);
const linksSoon = soon(150, loadLinks);
const allSoon = soon(50, reload);
const replicationsSoon = soon(2000, loadReplications);

/* ------------------------------------------------------------------ events */

type Listener = (rows: any[]) => void;
const listeners = new Map<string, Set<Listener>>();

/** For pages with lists of their own: "log", "storage", … Returns: what ends it. */
export function onChange(type: string, listener: Listener): () => void {
    const set = listeners.get(type) ?? new Set();
    listeners.set(type, set.add(listener));
    return () => set.delete(listener);
}

const nodeStates = () => nodes.value.map((row) => row.status).join();

const VERDICT_EVENTS = ['resource', 'ha', 'quorum', 'link', 'replication', 'task'];

function hear({ type, data }: StreamEvent): void {
    if (type === 'resync' || (type === 'hello' && !loaded.value)) allSoon();
    if (type === 'pulse' || type === 'hello' || type === 'polling') return;
    const rows = JSON.parse(data || '[]') as any[];
    if (type === 'resource') {
        const before = nodeStates();
        resources.value = applyRows(resources.value, rows);
        if (nodeStates() !== before) {
            haSoon();
            linksSoon();
        }
    } else if (type === 'task') {
        const known = new Map(tasks.value.map((task) => [task.upid, task]));
        for (const row of rows as Task[]) known.set(row.upid, row);
        tasks.value = [...known.values()].sort(newestFirst).slice(0, KEPT_TASKS);
    } else if (type === 'ha' || type === 'quorum') {
        haSoon();
    } else if (type === 'link') {
        linksSoon();
    } else if (type === 'replication') {
        replicationsSoon();
    }
    if (VERDICT_EVENTS.includes(type)) reloadVerdict();
    for (const listener of listeners.get(type) ?? []) listener(rows);
}

const POLL_MS = 5000;
const STARTING_MS = 2000;

export function startStore(): void {
    startStream(hear);
    allSoon();
    changesMade.subscribe(reloadVerdict);
    document.addEventListener('visibilitychange', reloadVerdict);
    setInterval(() => {
        now.value = clusterTime();
    }, 1000);
    setInterval(() => {
        /* The stream is the way; asking again and again is for when there is none. */
        const asking = liveness.value === 'polling' || liveness.value === 'silent';
        if (asking && isWatched()) allSoon();
    }, POLL_MS);
    /* That a start has succeeded is no new state to the manager, and so no event. */
    setInterval(() => {
        if (ha.value.some((row) => row.state === 'starting') && isWatched()) haSoon();
    }, STARTING_MS);
    /* Leases and margins change without an event of their own, and who stops telling of its links sends none. */
    setInterval(() => {
        if (!isWatched()) return;
        haSoon();
        linksSoon();
        reloadVerdict();
        if (deaf.value.length) replicationsSoon();
    }, 3 * POLL_MS);
}
