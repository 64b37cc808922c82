import { call } from '../api/call.ts';
import { storages } from '../live/store.ts';
import { entered, openForm, type Field, type Values } from '../parts/form.tsx';
import { follow } from '../parts/task.tsx';
import { t } from '../words/words.ts';
import { bridges, imageStorages } from './choices.ts';

export const resticStorages = () => [
    ...new Set(storages.value.filter((row) => row.plugintype === 'restic').map((row) => row.storage!)),
];

export function openSync(node: string, storage: string): void {
    const targets = resticStorages().filter((id) => id !== storage);
    openForm({
        title: t('Copy backups'),
        action: t('Copy backups'),
        intro: t('Copies the backups that the other storage lacks. Its retention applies.'),
        fields: [
            {
                name: 'target',
                label: t('Copy to'),
                kind: 'select',
                options: targets,
                needed: true,
                help: targets.length === 0 ? t('There is no other storage of the type restic.') : undefined,
            },
        ],
        values: { target: targets[0] ?? '' },
        submit: async ({ target = '' }) =>
            follow(await call('POST /nodes/{node}/storage/{storage}/sync', { node, storage, target })),
    });
}

const isReal = (values: Values) => values.mode === 'recover';

export async function openRecover(node: string, storage: string): Promise<void> {
    const [disks, networks] = await Promise.all([imageStorages(node), bridges(node)]);
    const map = { help: t('One name, or OLD:NEW,OLD:NEW'), placeholder: t('as in the backup') };
    const fields: Field[] = [
        {
            name: 'mode',
            label: t('Action'),
            kind: 'select',
            needed: true,
            options: [
                { value: 'dry-run', text: t('Check the plan') },
                { value: 'rehearse', text: t('Rehearse: boot each VM without a network') },
                { value: 'recover', text: t('Recover: the other site is off') },
            ],
        },
        { name: 'cluster', label: t('Cluster'), placeholder: t('the only other one'), when: (all) => !isReal(all) },
        {
            name: 'site-is-off',
            label: t('Lost cluster'),
            needed: true,
            help: t('Its VMs run twice if it is still on. A plan shows its name.'),
            when: isReal,
        },
        {
            name: 'target-storage',
            label: t('Target storage of the disks'),
            suggestions: disks.map((one) => one.value),
            ...map,
        },
        { name: 'target-bridge', label: t('Target bridge'), suggestions: networks.map((one) => one.value), ...map },
        { name: 'vmid', label: t('VMs'), placeholder: t('All VMs') },
        { name: 'before', label: t('Ignore backups after'), help: '2027-01-01T02:30:00Z' },
    ];
    openForm({
        title: t('Recover a site'),
        action: t('Start'),
        intro: t("Starts a lost cluster's VMs from their newest backups, in their start order."),
        fields,
        values: { mode: 'dry-run' },
        submit: async (values) => {
            const options = entered(values, fields.slice(1)) as Values; /* the first is the form's own */
            const mode = isReal(values) ? {} : { [values.mode!]: 1 };
            follow(await call('POST /nodes/{node}/storage/{storage}/recover', { node, storage, ...options, ...mode }));
        },
    });
}
