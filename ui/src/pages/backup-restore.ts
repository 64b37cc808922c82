import { attempt, call } from '../api/call.ts';
import type { Resource } from '../core/resource.ts';
import { confirm } from '../parts/dialog.tsx';
import { entered, openForm, type Field, type Values } from '../parts/form.tsx';
import { follow } from '../parts/task.tsx';
import { t } from '../words/words.ts';
import { bridges, imageStorages } from './choices.ts';

const isNew = (values: Values) => values.target === 'new';
const isRehearsal = (values: Values) => values.target === 'rehearse';

function obstacleOf(guest: Resource, node: string): string | undefined {
    if (guest.node !== node) return t('is on another node');
    return guest.status === 'running' ? t('stop it first') : undefined;
}

function lossOf(guest: Resource, values: Values): string {
    if (guest.lock === 'live-restore')
        return t('This gives up its live restore. What it has written since that began is lost.');
    return values['live-restore'] === '1'
        ? t(
              'Its snapshots and configuration are replaced at once. Its old disks are deleted when the copy is complete.',
          )
        : t('Its disks, snapshots and configuration are replaced. If the restore fails, it is unchanged.');
}

/** Members of a backup's row in a storage's content. */
export interface Origin {
    owner?: string;
    'other-vm'?: number;
}

/** What marks a backup that is not of the VM that has its ID now. */
export function otherVmText(origin: Origin): string | undefined {
    if (origin.owner?.startsWith('cluster:')) return t('Made by another cluster');
    return origin['other-vm'] ? t('Of an earlier VM with this ID') : undefined;
}

/** Restores @archive on @node as a new VM, or in the place of @guest, or only tests that it boots. */
export async function openRestore(node: string, archive: string, guest?: Resource, origin: Origin = {}): Promise<void> {
    const isRestic = /^[^:]+:backup\/vm\//.test(archive);
    const [vmid, storages, networks] = await Promise.all([
        attempt('GET /cluster/nextid'),
        imageStorages(node),
        isRestic ? bridges(node) : [],
    ]);
    const replace = guest && {
        value: 'replace',
        text: t('Replace VM {vmid}', { vmid: guest.vmid }),
        off: obstacleOf(guest, node),
    };
    const fields: Field[] = [
        {
            name: 'target',
            label: t('Restore as'),
            kind: 'select',
            needed: true,
            options: [
                { value: 'new', text: t('A new VM') },
                ...(replace ? [replace] : []),
                ...(isRestic ? [{ value: 'rehearse', text: t('Rehearse: only test that it boots') }] : []),
            ],
        },
        { name: 'vmid', label: t('VM ID'), kind: 'number', min: 100, needed: true, when: isNew },
        { name: 'name', label: t('Name'), placeholder: t('as in the backup'), when: isNew },
        { name: 'storage', label: t('Storage'), kind: 'select', options: storages, placeholder: t('as in the backup') },
        {
            name: 'unique',
            label: t('New MAC addresses'),
            kind: 'check',
            help: t('Needed if the original VM runs in the same network.'),
            when: isNew,
        },
        {
            name: 'live-restore',
            label: t('Live restore'),
            kind: 'check',
            help: t(
                'The VM starts at once. It is slower, and cannot migrate or fail over, until its disks are copied.',
            ),
            when: (values) => isRestic && !isRehearsal(values),
        },
        {
            name: 'allow-damaged',
            label: t('Allow a damaged backup'),
            kind: 'check',
            help: t('Unreadable ranges become zeros. The task log names them.'),
            when: (values) => isRestic && !isRehearsal(values) && values['live-restore'] !== '1',
        },
        {
            name: 'start',
            label: t('Start after the restore'),
            kind: 'check',
            when: (values) => !isRehearsal(values) && values['live-restore'] !== '1',
        },
        {
            name: 'rehearse-bridge',
            label: t('Isolated bridge'),
            kind: 'select',
            options: networks,
            placeholder: t('none: the links are down'),
            when: isRehearsal,
        },
        {
            name: 'rehearse-timeout',
            label: t('Seconds to wait for the guest agent'),
            kind: 'number',
            min: 1,
            placeholder: '600',
            help: t('The rehearsal passes if the guest agent responds. Its temporary VM is removed afterwards.'),
            when: isRehearsal,
        },
    ];
    const restore = async (values: Values, more: object) => {
        const options = entered(values, fields.slice(1)) as Values; /* the first is the form's own */
        follow(await call('POST /nodes/{node}/qemu', { node, archive, vmid: 0, ...options, ...more }));
    };
    openForm({
        title: t('Restore'),
        action: t('Restore'),
        intro: [archive, otherVmText(origin)].filter(Boolean).join(' – '),
        fields,
        values: { target: 'new', vmid: String(vmid ?? ''), unique: guest ? '1' : '0' },
        submit: async (values) => {
            if (isNew(values)) return restore(values, {});
            if (isRehearsal(values)) return restore(values, { vmid: Number(vmid ?? 100), rehearse: 1 });
            return confirm({
                title: t('Replace VM {vmid}', { vmid: guest!.vmid }),
                action: t('Restore'),
                danger: true,
                typed: String(guest!.vmid),
                text: [
                    origin['other-vm'] && t('This backup is of another VM that had this ID.'),
                    lossOf(guest!, values),
                ]
                    .filter(Boolean)
                    .join(' '),
                run: () => restore(values, { vmid: guest!.vmid, force: 1 }),
            });
        },
    });
}
