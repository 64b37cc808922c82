/** A row of /nodes/{node}/replication, as far as the age of its copy goes. */
export interface Copy {
    last_sync?: number;
    /** seconds, by its schedule: three runs may be missed */
    max_loss?: number;
    /** `max-loss` of its guest in HA: seconds, "auto", "unlimited" */
    allowed?: string;
    disable?: number;
    /** why HA would not use the replica */
    'replica-problem'?: string;
    fail_count?: number;
    /** of a synchronous job */
    'in-sync'?: number;
}

/**
 * How old a copy may get, in seconds: by its schedule, or by what its guest may lose if that is less.
 * `max-loss 0` is not an age: it asks for a synchronous replica, which no scheduled job can be.
 */
export function budgetOf({ max_loss, allowed }: Copy): number {
    return Math.min(max_loss ?? Infinity, /^[1-9]\d*$/.test(allowed ?? '') ? Number(allowed) : Infinity);
}

/** How often to ask HA about a synchronous replica: its view changes without an event. */
export const SYNC_POLL_MS = 3000;

export const isOutOfSync = (copy: Copy): boolean => !copy.disable && copy['in-sync'] === 0;

/** Only a scheduled job can be late. */
export const isLate = (copy: Copy, now: number): boolean =>
    !copy.disable && copy['in-sync'] === undefined && !!copy.last_sync && now - copy.last_sync > budgetOf(copy);
