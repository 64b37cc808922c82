import { call } from '../api/call.ts';
import type { Resource } from '../core/resource.ts';
import { schemaFor } from '../core/schema.ts';
import { guests, sidText, ha, onlineNodes } from '../live/store.ts';
import { asValues, changes, entered, openForm, unchanged, type Field, type Values } from '../parts/form.tsx';
import { confirm, openProblem } from '../parts/dialog.tsx';
import { compoundOf, fieldsOf, schemasOf, type Parts } from '../parts/schema-form.ts';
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

/** Only adds the resource; protect.tsx also replicates. */
export function addResource(): void {
    /* One that HA ignores has no state there, but is on its list. */
    const listed = new Set(ha.value.map((row) => row.sid));
    const isListed = ({ vmid }: Resource) => listed.has(`vm:${vmid}`);
    const others = guests.value.filter((row) => !isListed(row) && !row.template);
    return openForm({
        title: t('Add a resource to HA'),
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
                options: others.map((row) => ({
                    value: `vm:${row.vmid}`,
                    text: `${row.vmid} ${row.name ?? ''}`,
                })),
            },
            ...fields(),
        ],
        values: { sid: '', state: 'started', failback: '1' },
        submit: (values) => call('POST /cluster/ha/resources', entered(values)),
    });
}

function probeParts(): Parts {
    const of =
        (...types: string[]) =>
        (values: Values) =>
            types.includes(values['probe.type'] ?? '');
    const polled = of('agent', 'tcp', 'http');
    return {
        hints: {
            type: {
                label: t('Health probe'),
                placeholder: t('none'),
                help: t('A VM that fails its probe is restarted.'),
            },
            address: { label: t('Address'), needed: true, when: of('tcp', 'http') },
            port: { label: t('Port'), when: of('tcp', 'http') },
            path: { label: t('Path'), when: of('http') },
            interval: { label: t('Interval (s)'), when: polled },
            timeout: { label: t('Timeout (s)'), when: polled },
            failures: { label: t('Failed checks'), when: polled },
            grace: { label: t('Grace period (s)'), when: polled },
            quiet: { label: t('Only while idle'), when: polled },
        },
    };
}

/** For a VM that is held because its newest replica is too old. */
export const acceptLoss = (sid: string): void =>
    confirm({
        title: t('Start {sid} from its newest replica', { sid }),
        text: t(
            'Everything that the VM wrote after that replica is lost. If you wait for its old node to return, nothing is lost.',
        ),
        action: t('Start from the replica'),
        danger: true,
        run: () => call('POST /cluster/ha/resources/{sid}/accept-loss', { sid }),
    });

export async function editResource(sid: string): Promise<void> {
    try {
        const read = () => call('GET /cluster/ha/resources/{sid}', { sid });
        const row = await read();
        const digest = unchanged(read, row);
        const initial: Values = { failback: '1', ...asValues(row) };
        const schemas = await schemasOf('PUT /cluster/ha/resources/{sid}');
        const probe = compoundOf('probe', schemaFor(schemas, 'probe'), initial.probe ?? '', probeParts());
        const others = ha.value.filter((one) => one.type === 'service' && one.sid !== sid);
        const plain = [
            ...fields(),
            ...fieldsOf(schemas, {
                depends: {
                    label: t('Starts after'),
                    kind: 'many',
                    options: others.map((one) => ({ value: one.sid!, text: sidText(one.sid!) })),
                },
                'max-loss': {
                    label: t('Maximum data loss (s)'),
                    placeholder: 'auto',
                    help: t(
                        'The greatest age of a replica that HA starts from without asking you. 0: only a synchronous replica that is in sync.',
                    ),
                    suggestions: ['auto', '0', 'unlimited'],
                },
                'storage-loss': t('When a storage is lost'),
                'network-loss': t('When a network is lost'),
                'on-poweroff': t('When the guest powers off'),
            }),
        ];
        openForm({
            title: t('HA settings of {sid}', { sid }),
            fields: [...plain, ...probe.fields],
            values: { ...initial, ...probe.values },
            submit: async (typed) => {
                const values = {
                    ...Object.fromEntries(plain.map(({ name }) => [name, typed[name] ?? ''])),
                    probe: typed['probe.type'] ? probe.join(typed) : '',
                };
                await call('PUT /cluster/ha/resources/{sid}', {
                    sid,
                    ...changes(values, initial),
                    digest: await digest({ ...initial, ...values }, initial),
                });
            },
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
