import { call } from '../api/call.ts';
import { pageOf, type Statement } from '../core/safety.ts';
import { guestOf, reloadVerdict } from '../live/store.ts';
import { Button, openProblem } from '../parts/dialog.tsx';
import type { Values } from '../parts/form.tsx';
import { t } from '../words/words.ts';
import { addLink } from './cluster.tsx';
import { rootOnly } from './fence-devices.tsx';
import { protect } from './protect.tsx';
import { testWatchdog } from './times.tsx';

interface Action {
    text: string;
    /** absent: a link to the page of the finding */
    run?: () => unknown;
    off?: string | false;
}

const addBackupJob = async (values: Values) => (await import('./backup-jobs.tsx')).openAdd(reloadVerdict, values);

function actionOf({ kind, cause, vmid, node }: Statement): Action | undefined {
    const guest = vmid === undefined ? undefined : guestOf(vmid);
    if (guest && kind === 'vm-unprotected') return { text: t('Protect'), run: () => protect(guest) };
    if (guest && (cause === 'local-disk' || kind === 'domain-no-replica'))
        return { text: t('Replicate'), run: () => protect(guest, true) };
    switch (kind) {
        case 'disarmed':
            return { text: t('Arm'), run: () => call('POST /cluster/ha/status/arm-ha') };
        case 'single-link':
            return { text: t('Add a link'), run: () => addLink(reloadVerdict), off: rootOnly() };
        case 'watchdog-untested':
            return { text: t('Test the watchdog'), run: () => testWatchdog(node!), off: rootOnly() };
        case 'no-backup-job':
            return { text: t('Add a backup job'), run: () => addBackupJob({}) };
        case 'no-config-backup': {
            const values = { selection: 'none', 'config-dir': '/var/backups', 'keep-daily': '14' };
            return { text: t('Add a backup job'), run: () => addBackupJob(values), off: rootOnly() };
        }
        case 'no-backup':
        case 'backup-overdue':
            return { text: t('Back up') };
        case 'no-notification':
        case 'no-fence-notification':
            return { text: t('Set up') };
        default:
            return undefined;
    }
}

/** The button that ends a finding, if there is one. @onChosen: it was pressed */
export function Fix({ of, onChosen }: { of: Statement; onChosen?: () => void }) {
    const action = actionOf(of);
    if (!action) return null;
    const { text, run, off } = action;
    if (!run)
        return (
            <a class="button" href={`#${pageOf(of)}`}>
                {text}
            </a>
        );
    const choose = () => {
        onChosen?.();
        Promise.resolve(run()).catch(openProblem);
    };
    return (
        <Button writes off={off} onClick={choose}>
            {text}
        </Button>
    );
}
