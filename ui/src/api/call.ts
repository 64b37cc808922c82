import { signal } from '@preact/signals';
import type { Statement } from '../core/safety.ts';
import type { Methods } from './methods.d.ts';

/** Methods of the table are checked by type; others (of another version of the cluster) are free. */
type Known = keyof Methods;
type Name = Known | `${'GET' | 'POST' | 'PUT' | 'DELETE'} ${string}`;
type Params<M> = M extends Known ? Loose<Methods[M]['params']> : Record<string, unknown>;
type Answer<M> = M extends Known ? Methods[M]['answer'] : any;
/** undefined is as good as absent. */
type Loose<T> = { [K in keyof T]: T[K] | undefined };

export class ApiError extends Error {
    constructor(
        readonly status: number,
        message: string,
        readonly errors: Record<string, string>,
        readonly method: string,
    ) {
        super(message);
    }
    /** The method is not in Quorate (yet). */
    get isMissing(): boolean {
        return this.status === 501;
    }
}

/** What the session knows; the ticket itself is in a cookie that no script can read. */
export interface Session {
    username: string;
    CSRFPreventionToken: string;
    cap: Record<string, Record<string, number>>;
    clustername?: string;
}
export const session = signal<Session | undefined>(undefined);

/** Set while somebody has to log in: whoever waits goes on with the same call afterwards. */
export const loginNeeded = signal(false);
let whenLoggedIn: (() => void)[] = [];

export function loggedIn(data: Session): void {
    session.value = data;
    loginNeeded.value = false;
    for (const go of whenLoggedIn.splice(0)) go();
}

const waitForLogin = () =>
    new Promise<void>((resolve) => {
        whenLoggedIn.push(resolve);
        loginNeeded.value = true;
    });

/* How far the cluster's clock is ahead of this machine's, which may be set to anything. */
let ahead_ms = 0;
const ACCURACY_MS = 2000; /* the header has whole seconds, and takes a while to come */
function compareClocks(response: Response): void {
    const theirs = Date.parse(response.headers.get('Date') ?? '');
    const found = theirs - Date.now();
    if (Number.isFinite(found) && Math.abs(found - ahead_ms) > ACCURACY_MS) ahead_ms = found;
}
/** Seconds since 1970 as the cluster counts them, for a moment of this machine's clock. */
export const clusterTime = (at_ms = Date.now()) => (at_ms + ahead_ms) / 1000;

function encode(values: Record<string, unknown>): URLSearchParams {
    const out = new URLSearchParams();
    for (const [name, value] of Object.entries(values)) {
        if (value === undefined || value === null) continue;
        for (const one of Array.isArray(value) ? value : [value]) {
            out.append(name, typeof one === 'boolean' ? (one ? '1' : '0') : String(one));
        }
    }
    return out;
}

async function failure(response: Response, method: string): Promise<ApiError> {
    const body = (await response.json().catch(() => undefined)) as
        { message?: string; errors?: Record<string, string> } | undefined;
    const text = (body?.message ?? response.statusText ?? '').trim() || `HTTP ${response.status}`;
    const errors = Object.fromEntries(Object.entries(body?.errors ?? {}).map(([name, why]) => [name, why.trim()]));
    return new ApiError(response.status, text, errors, method);
}

/** What the cluster had to say against the last change that it has made all the same; until somebody has seen it. */
export const caution = signal<{ text: string; statements: Statement[]; at: number } | undefined>(undefined);

/** Counts this window's requests that may have changed something. */
export const changesMade = signal(0);

/** The warnings that the last confirmation has shown. Its action does not repeat them. */
export const announced = signal<string[]>([]);

function dropAnnounced(answer: { warning?: unknown }): void {
    if (typeof answer.warning !== 'string') return;
    const lines = answer.warning.split('\n').filter((line) => !announced.value.includes(line));
    answer.warning = lines.length > 0 ? lines.join('\n') : undefined;
    announced.value = [];
}

async function success(response: Response) {
    const answer = await response.json();
    dropAnnounced(answer);
    const lines = typeof answer.warning === 'string' ? (answer.warning as string).split('\n') : [];
    const byLine = new Map(((answer.statements ?? []) as Statement[]).map((one) => [one.warning, one]));
    const statements = lines.flatMap((line) => byLine.get(line) ?? []);
    const text = lines.filter((line) => !byLine.has(line)).join('\n');
    if (text !== '' || statements.length > 0) caution.value = { text, statements, at: clusterTime() };
    return answer;
}

let shown: AbortSignal | undefined;
/**
 * What @load begins by asking of a node is given up with @signal. A browser has six connections to a host: a few
 * questions to a node that hangs, left behind on other pages, would hold up everything.
 */
export function until<T>(signal: AbortSignal, load: () => T): T {
    shown = signal;
    try {
        return load();
    } finally {
        shown = undefined;
    }
}

/** An answer with what stands beside its data: the number of all rows, say. */
export async function ask(
    method: string,
    params: Record<string, unknown> = {},
    signal?: AbortSignal,
): Promise<{ data: any; total?: number; changes?: string }> {
    const [verb = 'GET', path = ''] = method.split(' ');
    if (method.startsWith('GET /nodes/')) signal ??= shown;
    const rest = { ...params };
    const filled = path.replace(/\{(\w+)\}/g, (_, name: string) => {
        const value = String(rest[name]);
        delete rest[name];
        return encodeURIComponent(value);
    });
    const inQuery = verb === 'GET' || verb === 'DELETE';
    const values = encode(rest);
    const isLogin = method === 'POST /access/ticket' || method === 'POST /access/openid/login';

    for (;;) {
        const response = await fetch(`/api2/json${filled}${inQuery && values.size > 0 ? `?${values}` : ''}`, {
            method: verb,
            signal,
            body: inQuery ? undefined : values,
            headers: {
                'Quorate-Page': '1',
                ...(verb === 'GET' ? {} : { CSRFPreventionToken: session.value?.CSRFPreventionToken ?? '' }),
            },
        }).catch((cause: unknown) => {
            if (signal?.aborted) throw cause;
            throw new ApiError(0, `${location.host} does not respond`, {}, method);
        });
        compareClocks(response);
        if (response.ok && verb !== 'GET' && !params['dry-run']) changesMade.value++;
        /* A dry run has done nothing that a banner could be about. */
        if (response.ok) return params['dry-run'] ? response.json() : success(response);
        if (response.status !== 401 || isLogin) throw await failure(response, method);
        await waitForLogin();
    }
}

export async function call<M extends Name>(method: M, params?: Params<M>, signal?: AbortSignal): Promise<Answer<M>> {
    return (await ask(method, params as Record<string, unknown>, signal)).data;
}

/** As `call`, but what cannot be had is undefined: for figures that a page does without. */
export const attempt = <M extends Name>(method: M, params?: Params<M>): Promise<Answer<M> | undefined> =>
    call(method, params).catch(() => undefined);

/** The console's cookie may still be good, from another window or before a reload. */
export async function resume(): Promise<boolean> {
    try {
        const { data } = await ask('POST /access/ticket');
        if (data) loggedIn(data);
        return Boolean(data);
    } catch {
        return false;
    }
}

const RENEWAL_MS = 15 * 60_000;
/** A ticket is good for two hours, and a session for as long as its window is open. */
export const keepSession = () =>
    setInterval(() => {
        if (session.value && !loginNeeded.value) void resume();
    }, RENEWAL_MS);

/** Does the user hold the privilege anywhere? What exactly is allowed where, the API decides. */
export const may = (privilege: string) => Object.values(session.value?.cap ?? {}).some((area) => area[privilege]);
