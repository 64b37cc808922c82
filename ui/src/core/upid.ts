/** UPID:NODE:PID:TICKS:TIME:TYPE:ID:USER: */
export interface Upid {
    node: string;
    starttime: number;
    type: string;
    id: string;
    user: string;
}

export function parseUpid(text: string): Upid | undefined {
    const [head, node, , , time, type, id, user] = text.split(':');
    if (head !== 'UPID' || !node || !time || !type) return undefined;
    return { node, starttime: parseInt(time, 16), type, id: id ?? '', user: user ?? '' };
}

/** What an ended task came to, by the last word about it. */
export function outcome(status: string | undefined): 'running' | 'ok' | 'warn' | 'error' {
    if (status === undefined || status === '' || status === 'RUNNING') return 'running';
    if (status === 'OK') return 'ok';
    return status.startsWith('WARNINGS') ? 'warn' : 'error';
}

/* Times are whole seconds. Within one, a node's own clock ticks and process ids tell, both in hex of a fixed width. */
function turnOf(upid: string): string {
    const [, node, pid, ticks = ''] = upid.split(':');
    return `${node}:${ticks.padStart(16, '0')}:${pid}`;
}
export const newestFirst = (a: { upid: string; starttime: number }, b: { upid: string; starttime: number }) =>
    b.starttime - a.starttime || (turnOf(a.upid) < turnOf(b.upid) ? 1 : -1);
