import { signal } from '@preact/signals';
import { loginNeeded, session } from '../api/call.ts';
import { EventParser, type StreamEvent } from '../core/events.ts';

/**
 * One stream of events a browser: HTTP/1.1 allows six connections, and each window would take one. Web
 * Locks choose the window that reads it; the others hear from it by a broadcast.
 */
export type Liveness = 'starting' | 'live' | 'polling' | 'silent';
export const liveness = signal<Liveness>('starting');
export const lastHeard = signal(Date.now());

const SILENT_MS = 10_000;
const RETRY_MS = 1_000;

/** What was asked for is as good as what was told. */
export function asked(): void {
    lastHeard.value = Date.now();
    if (liveness.value === 'silent') liveness.value = 'polling';
}

type Hear = (event: StreamEvent) => void;
const channel = new BroadcastChannel('quorate-events');

let hear: Hear = () => undefined;
let lastId: string | undefined;
let streamed = 0; /* when the stream itself was last heard */

function take(event: StreamEvent): void {
    streamed = lastHeard.value = Date.now();
    if (event.id !== undefined) lastId = event.id;
    liveness.value = event.type === 'polling' ? 'polling' : 'live';
    hear(event);
}

function pass(event: StreamEvent): void {
    channel.postMessage(event);
    take(event);
}

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/** Returns when the stream ends. Errors: the connection's. */
async function read(abort: AbortController): Promise<void> {
    const query = lastId !== undefined ? `?since=${encodeURIComponent(lastId)}` : '';
    const response = await fetch(`/api2/json/cluster/events${query}`, {
        signal: abort.signal,
        headers: { 'Quorate-Page': '1' },
    });
    if (response.status === 501) {
        pass({ type: 'polling', data: '' });
        await pause(SILENT_MS / 2);
        return;
    }
    if (!response.ok || response.body === null) throw new Error(response.statusText);
    const parser = new EventParser();
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    for (;;) {
        const { done, value } = await reader.read();
        if (done) return;
        parser.feed(value).forEach(pass);
    }
}

async function lead(): Promise<void> {
    for (;;) {
        if (session.value === undefined || loginNeeded.value) {
            await pause(RETRY_MS);
            continue;
        }
        const abort = new AbortController();
        /* A connection that died while the machine slept is not told: silence is the only sign. */
        const begin = Date.now();
        const watch = setInterval(() => {
            if (Date.now() - Math.max(begin, streamed) > SILENT_MS) abort.abort();
        }, RETRY_MS);
        const wake = () => {
            if (!document.hidden && liveness.value !== 'live') abort.abort();
        };
        document.addEventListener('visibilitychange', wake);
        await read(abort).catch(() => undefined);
        clearInterval(watch);
        document.removeEventListener('visibilitychange', wake);
        await pause(RETRY_MS);
    }
}

export function startStream(onEvent: Hear): void {
    hear = onEvent;
    channel.onmessage = ({ data }: MessageEvent<StreamEvent>) => take(data);
    void navigator.locks.request('quorate-stream', lead);
    setInterval(() => {
        if (Date.now() - lastHeard.value > SILENT_MS) liveness.value = 'silent';
    }, RETRY_MS);
}
