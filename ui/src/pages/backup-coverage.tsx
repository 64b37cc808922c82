import { attempt, may } from '../api/call.ts';
import { guests } from '../live/store.ts';
import { Icon } from '../parts/icon.tsx';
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

function Banner({ text }: { text: string }) {
    return (
        <p class="banner warn">
            <Icon name="warn" />
            <a class="wrap underlined" href="#/dc/backup">
                {text}
            </a>
        </p>
    );
}

/** A VM that a job selects has no backup until that job has succeeded. */
export function BackupWarning() {
    const uncovered = useUncovered();
    const ages = useLoad(
        async () => (may('Sys.Audit') ? attempt('GET /cluster/backup-info/last-backups') : undefined),
        [guests.value.length],
        30_000,
    ).data;
    const missing = ages?.filter((row) => !row['last-backup']).length ?? 0;
    const overdue = ages?.filter((row) => row['last-backup'] && row.overdue).length ?? 0;
    const texts = [
        missing > 0 && t('{n} {n:VM has|VMs have} no backup', { n: missing }),
        overdue > 0 && t('{n} {n:VM has|VMs have} an overdue backup', { n: overdue }),
        !!uncovered?.length && uncoveredText(uncovered.length),
    ].filter(Boolean);
    return texts.length > 0 ? <Banner text={texts.join('; ')} /> : null;
}
