import { call } from '../api/call.ts';
import { pageOf, vmidsOf, type Finding } from '../core/safety.ts';
import { guestOf, guests, reloadVerdict } from '../live/store.ts';
import { Button, openProblem } from '../parts/dialog.tsx';
import type { Values } from '../parts/form.tsx';
import { t } from '../words/words.ts';
import { addLink } from './cluster.tsx';
import { rootOnly } from './fence-devices.tsx';
import { bulk } from './guests.tsx';
import { protect } from './protect.tsx';
import { testWatchdog } from './times.tsx';

interface Action {
    text: string;
    /** absent: a link to the page of the finding */
    run?: () => unknown;
    off?: string | false;
}

const addBackupJob = async (values: Values) => (await import('./backup-jobs.tsx')).openAdd(reloadVerdict, values);

/** A job for all VMs also covers later ones, but would back up a second time those that another job selects. */
function backupSelection(vmids: number[]): Values {
    const isAll = guests.value.every((guest) => guest.template || vmids.includes(guest.vmid!));
    return isAll ? {} : { selection: 'vmid', vmid: vmids.join() };
}

function actionOf(finding: Finding): Action | undefined {
    const { kind, cause, node } = finding;
    const vmids = vmidsOf(finding);
    const vms = vmids.flatMap((vmid) => guestOf(vmid) ?? []);
    const guest = vms.length === 1 ? vms[0] : undefined;
    if (finding.case === 'preflight') return undefined;
    if (guest && kind === 'vm-unprotected') return { text: t('Protect'), run: () => protect(guest) };
    if (kind === 'vm-unprotected' && vms.length > 1) return { text: t('Protect'), run: () => bulk('protect', vms) };
    if (vms.length > 0 && (cause === 'local-disk' || kind === 'domain-no-replica'))
        return { text: t('Replicate'), run: () => (guest ? protect(guest, true) : bulk('replicate', vms)) };
    switch (kind) {
        case 'disarmed':
            return { text: t('Arm'), run: () => call('POST /cluster/ha/status/arm-ha') };
        case 'single-link':
            return { text: t('Add a link'), run: () => addLink(reloadVerdict), off: rootOnly() };
        case 'watchdog-untested':
            return { text: t('Test the watchdog'), run: () => testWatchdog(node!), off: rootOnly() };
        case 'no-backup-job': {
            const advised: Values = cause !== 'no-storage' && finding.storage ? { storage: finding.storage } : {};
            const values = { ...backupSelection(vmids), ...advised };
            return { text: t('Add a backup job'), run: () => addBackupJob(values) };
        }
        case 'no-config-backup': {
            const values = { selection: 'none', 'config-dir': '/var/backups', 'keep-daily': '14' };
            return { text: t('Add a backup job'), run: () => addBackupJob(values), off: rootOnly() };
        }
        case 'no-backup':
        case 'backup-overdue':
            return { text: t('Back up') };
        case 'no-notification':
        case 'no-fence-notification':
        case 'alerts-undelivered':
            return { text: t('Set up') };
        default:
            return undefined;
    }
}

/** The button that ends a finding or all those of a group, if there is one. @onChosen: it was pressed */
export function Fix({ of, onChosen }: { of: Finding; onChosen?: () => void }) {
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
