import type { Field } from '../parts/form.tsx';
import { t } from '../words/words.ts';
import type { Choice } from './choices.ts';

/** The options that a single backup and a job share. */
export const backupFields = (storages: readonly Choice[]): Field[] => [
    {
        name: 'storage',
        label: t('Storage'),
        kind: 'select',
        options: storages,
        needed: true,
        help: storages.length === 0 ? t('No storage has the content type backup.') : undefined,
    },
    {
        name: 'mode',
        label: t('Backup mode'),
        kind: 'select',
        needed: true,
        options: [
            { value: 'snapshot', text: t('Snapshot: the VM keeps running') },
            { value: 'suspend', text: t('Suspend: the VM is paused for a moment') },
            { value: 'stop', text: t('Stop: the VM is shut down and started again') },
        ],
    },
    {
        name: 'compress',
        label: t('Compression'),
        kind: 'select',
        needed: true,
        options: ['zstd', { value: '0', text: t('none') }],
    },
    { name: 'notes-template', label: t('Notes'), help: '{{guestname}}, {{vmid}}, {{node}}, {{cluster}}' },
];

export const backupDefaults = (storages: readonly Choice[]) => ({
    storage: (storages.find((one) => one.shared && !one.off) ?? storages.find((one) => !one.off))?.value ?? '',
    mode: 'snapshot',
    compress: 'zstd',
    'notes-template': '{{guestname}}',
});
