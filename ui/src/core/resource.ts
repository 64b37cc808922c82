/** A row of /cluster/resources. Unknown values are left out. */
export interface Resource {
    id: string;
    type: 'qemu' | 'lxc' | 'node' | 'storage' | 'pool' | 'sdn' | 'network';
    node?: string;
    status?: string;
    /** why a guest that has a process stands still */
    qmpstatus?: string;
    name?: string;
    vmid?: number;
    template?: number;
    cpu?: number;
    maxcpu?: number;
    mem?: number;
    maxmem?: number;
    disk?: number;
    maxdisk?: number;
    uptime?: number;
    netin?: number;
    netout?: number;
    hastate?: string;
    lock?: string;
    tags?: string;
    pool?: string;
    storage?: string;
    plugintype?: string;
    content?: string;
    shared?: number;
}

export const isGuest = (row: Resource) => row.type === 'qemu' || row.type === 'lxc';
export const tagsOf = (row: Resource) => (row.tags ?? '').split(/[;, ]+/).filter((tag) => tag !== '');

/** One word for a guest's state: what HA does about it counts for more than the process. */
export function guestState(row: Resource): string {
    if (['error', 'fence', 'recovery', 'recovery-held'].includes(row.hastate ?? '')) return row.hastate!;
    if (row.hastate === 'migrate' || row.lock === 'migrate') return 'migrate';
    if (row.template) return 'template';
    return row.qmpstatus ?? row.status ?? 'unknown';
}

/** One in maintenance that is down is down. */
export const nodeState = (row: Resource) =>
    row.status === 'online' && row.hastate === 'maintenance' ? 'maintenance' : row.status;

/** It stands still, and nobody has asked for that. */
export const isStuck = (row: Resource) =>
    row.qmpstatus !== undefined && !['paused', 'suspended'].includes(row.qmpstatus);

/** Should run by HA, but does not. */
export const isMissing = (row: Resource) =>
    row.hastate !== undefined &&
    row.status !== 'running' &&
    !['stopped', 'ignored', 'disabled', 'request_stop'].includes(row.hastate);

type Test = (row: Resource, key: string) => boolean;

const FIELDS: Record<string, (row: Resource) => string> = {
    tag: (row) => row.tags ?? '',
    node: (row) => row.node ?? '',
    status: (row) => guestState(row),
    ha: (row) => row.hastate ?? 'none',
    pool: (row) => row.pool ?? '',
    id: (row) => String(row.vmid ?? ''),
};

/** Words, all of which must be there, and `tag: node: status: ha: pool:`; a leading minus turns one round. */
export function parseFilter(text: string): Test {
    const tests = text
        .toLowerCase()
        .split(/\s+/)
        .filter((word) => word !== '' && word !== '-')
        .map((word): Test => {
            const not = word.startsWith('-');
            const plain = not ? word.slice(1) : word;
            const colon = plain.indexOf(':');
            const field = FIELDS[plain.slice(0, Math.max(colon, 0))];
            const value = plain.slice(colon + 1);
            const test: Test = field
                ? (row) =>
                      field(row)
                          .toLowerCase()
                          .split(/[;, ]+/)
                          .some((part) => part.startsWith(value))
                : (_, key) => key.includes(plain);
            return not ? (row, key) => !test(row, key) : test;
        });
    return (row, key) => tests.every((test) => test(row, key));
}

const keys = new WeakMap<Resource, string>();

/** What words are looked for in, in small letters; made once a row. */
export function searchKey(row: Resource): string {
    let key = keys.get(row);
    if (key === undefined) {
        key = [row.vmid, row.name, row.node, row.storage, row.tags, row.pool, guestState(row)].join(' ').toLowerCase();
        keys.set(row, key);
    }
    return key;
}
