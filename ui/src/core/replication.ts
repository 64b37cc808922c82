/** A row of /nodes/{node}/replication, as far as the age of its copy goes. */
export interface Copy {
    last_sync?: number;
    /** seconds, by its schedule: three runs may be missed */
    max_loss?: number;
    /** `max-loss` of its guest in HA: seconds, "auto", "unlimited" */
    allowed?: string;
    disable?: number;
    /** of a synchronous job */
    'in-sync'?: number;
}

/** How old a copy may get, in seconds: by its schedule, or by what its guest may lose if that is less. */
export function budgetOf({ max_loss, allowed }: Copy): number {
    return Math.min(max_loss ?? Infinity, /^\d+$/.test(allowed ?? '') ? Number(allowed) : Infinity);
}

export const isLate = (copy: Copy, now: number): boolean =>
    !copy.disable && !copy['in-sync'] && !!copy.last_sync && now - copy.last_sync > budgetOf(copy);
