import { attempt, call } from '../api/call.ts';
import type { Resource } from '../core/resource.ts';
import { confirm } from '../parts/dialog.tsx';
import { entered, openForm, type Field, type Values } from '../parts/form.tsx';
import { follow } from '../parts/task.tsx';
import { t } from '../words/words.ts';
import { imageStorages } from './choices.ts';

const isNew = (values: Values) => values.target === 'new';

function obstacleOf(guest: Resource, node: string): string | undefined {
    if (guest.node !== node) return t('is on another node');
    return guest.status === 'running' ? t('stop it first') : undefined;
}

/** Restores @archive on @node as a new VM, or in the place of @guest. */
export async function openRestore(node: string, archive: string, guest?: Resource): Promise<void> {
    const [vmid, storages] = await Promise.all([attempt('GET /cluster/nextid'), imageStorages(node)]);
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
            options: [{ value: 'new', text: t('A new VM') }, ...(replace ? [replace] : [])],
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
        { name: 'start', label: t('Start after the restore'), kind: 'check' },
    ];
    const restore = async (values: Values, more: object) => {
        const options = entered(values, fields.slice(1)) as Values; /* the first is the form's own */
        follow(await call('POST /nodes/{node}/qemu', { node, archive, vmid: 0, ...options, ...more }));
    };
    openForm({
        title: t('Restore'),
        action: t('Restore'),
        intro: archive,
        fields,
        values: { target: 'new', vmid: String(vmid ?? ''), unique: guest ? '1' : '0' },
        submit: async (values) => {
            if (isNew(values)) return restore(values, {});
            return confirm({
                title: t('Replace VM {vmid}', { vmid: guest!.vmid }),
                action: t('Restore'),
                danger: true,
                typed: String(guest!.vmid),
                text: t('Its disks, snapshots and configuration are replaced. If the restore fails, it is unchanged.'),
                run: () => restore(values, { vmid: guest!.vmid, force: 1 }),
            });
        },
    });
}
