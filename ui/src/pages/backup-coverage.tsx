import { attempt, may } from '../api/call.ts';
import { guests } from '../live/store.ts';
import { useLoad } from '../parts/page.tsx';
import { t } from '../words/words.ts';

/** The VMs that no backup job selects; undefined if the user may not know. */
export const useUncovered = (deps: readonly unknown[] = []) =>
    useLoad(
        async () => (may('Sys.Audit') ? attempt('GET /cluster/backup-info/not-backed-up') : undefined),
        [guests.value.length, ...deps],
        30_000,
    ).data;

export const uncoveredText = (n: number) => t('{n} {n:VM is|VMs are} not in any backup job', { n });
