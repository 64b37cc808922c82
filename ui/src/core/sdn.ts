/** SDN objects as the API lists them with pending=1: running values, and beside them what will change. */
export type Listed = Record<string, unknown> & { state?: string; pending?: Record<string, unknown> };

export interface SdnObject {
    /** new, changed or deleted; undefined: it is applied */
    state?: string;
    /** as it will be, in the form that the API takes */
    values: Record<string, string>;
    /** "mtu: 1450 → 1400" */
    changes: string[];
}

/** DHCP ranges are "FIRST-LAST", one on each line. */
function textOf(value: unknown): string {
    if (!Array.isArray(value)) return typeof value === 'string' || typeof value === 'number' ? String(value) : '';
    return (value as (string | Record<string, string>)[])
        .map((range) => (typeof range === 'string' ? range : `${range['start-address']}-${range['end-address']}`))
        .join('\n');
}

export function sdnObject({ state, pending = {}, ...running }: Listed): SdnObject {
    const values = Object.fromEntries(Object.entries(running).map(([key, value]) => [key, textOf(value)]));
    const changes: string[] = [];
    for (const [key, value] of Object.entries(pending)) {
        const next = value === 'deleted' && key in values ? '' : textOf(value);
        if (state === 'changed') changes.push(`${key}: ${values[key] ?? '–'} → ${next || '–'}`);
        values[key] = next;
    }
    return { state, values, changes };
}

/** The lines "FIRST-LAST" as the API's dhcp-range. */
export const dhcpRanges = (text: string): string[] =>
    text
        .split(/[\n,]/)
        .filter((line) => line.trim() !== '')
        .map((line) => {
            const [first = '', ...rest] = line.split('-').map((part) => part.trim());
            return `start-address=${first},end-address=${rest.join('-')}`;
        });
