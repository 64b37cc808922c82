import { call } from '../api/call.ts';
import type { Resource } from '../core/resource.ts';
import { guests, ha, onlineNodes } from '../live/store.ts';
import { asValues, changes, entered, openForm, unchanged, type Field } from '../parts/form.tsx';
import { openProblem } from '../parts/dialog.tsx';
import { t } from '../words/words.ts';
import { FailbackForecast } from './migrate.tsx';

const fields = (): Field[] => [
    {
        name: 'state',
        label: t('Request State'),
        kind: 'select',
        needed: true,
        options: ['started', 'stopped', 'disabled', 'ignored'],
        help: t('The state that the cluster keeps the VM in.'),
    },
    {
        name: 'max_restart',
        label: t('Max. Restart'),
        kind: 'number',
        min: 0,
        max: 10,
        placeholder: '1',
        help: t('Maximum number of restarts on one node after a failed start.'),
    },
    {
        name: 'max_relocate',
        label: t('Max. Relocate'),
        kind: 'number',
        min: 0,
        max: 10,
        placeholder: '1',
        help: t('How many other nodes are tried after that.'),
    },
    {
        name: 'failback',
        label: t('Failback'),
        kind: 'check',
        help: t('Migrates back when a node of higher priority returns.'),
    },
    { name: 'comment', label: t('Comment') },
];

/** Adds a guest to HA: one of those not in it, or the one that is asked about. */
export function protect(guest?: Resource): void {
    /* One that HA ignores has no state there, but is on its list. */
    const listed = new Set(ha.value.map((row) => row.sid));
    const isListed = ({ vmid }: Resource) => listed.has(`vm:${vmid}`);
    if (guest && isListed(guest)) return void editResource(`vm:${guest.vmid}`);
    const others = guests.value.filter((row) => !isListed(row) && !row.template);
    return openForm({
        title: guest
            ? t('Protect {name} by HA', { name: `${guest.vmid} (${guest.name ?? ''})` })
            : t('Add a resource to HA'),
        action: t('Add'),
        intro: t(
            'If its node fails, the VM is restarted on another one within seconds. Its disks must be on shared or replicated storage.',
        ),
        fields: [
            {
                name: 'sid',
                label: t('VM'),
                kind: 'select',
                needed: true,
                fixed: !!guest,
                options: (guest ? [guest] : others).map((row) => ({
                    value: `vm:${row.vmid}`,
                    text: `${row.vmid} ${row.name ?? ''}`,
                })),
            },
            ...fields(),
        ],
        values: {
            sid: guest ? `vm:${guest.vmid}` : '',
            state: guest && guest.status !== 'running' ? 'stopped' : 'started',
            failback: '1',
        },
        submit: (values) => call('POST /cluster/ha/resources', entered(values)),
    });
}

export async function editResource(sid: string): Promise<void> {
    try {
        const read = () => call('GET /cluster/ha/resources/{sid}', { sid });
        const row = await read();
        const digest = unchanged(read, row);
        openForm({
            title: t('HA settings of {sid}', { sid }),
            fields: fields(),
            values: { failback: '1', ...asValues(row) },
            submit: async (values, initial) =>
                call('PUT /cluster/ha/resources/{sid}', {
                    sid,
                    ...changes(values, initial),
                    digest: await digest(values, initial),
                }),
        });
    } catch (error) {
        openProblem(error);
    }
}

export function relocate(sid: string, from: string): void {
    openForm({
        title: t('Relocate {sid}', { sid }),
        action: t('Relocate'),
        intro: t(
            'The VM is shut down, and started on the other node. VMs that a rule keeps together with it move too.',
        ),
        fields: [
            {
                name: 'node',
                label: t('Target'),
                kind: 'select',
                needed: true,
                options: onlineNodes.value.filter((node) => node !== from),
            },
        ],
        preview: ({ node }) => <FailbackForecast vmid={Number(sid.split(':')[1])} from={from} target={node} />,
        submit: async ({ node }) => {
            const answer = await call('POST /cluster/ha/resources/{sid}/relocate', { sid, node });
            const blocking = (answer['blocking-resources'] ?? []) as { sid: string }[];
            if (blocking.length > 0)
                throw new Error(
                    t('A rule keeps it separate from {guests} on {node}.', {
                        guests: blocking.map((one) => one.sid).join(', '),
                        node,
                    }),
                );
        },
    });
}
