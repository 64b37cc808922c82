import type { ComponentChildren } from 'preact';
import { call } from '../api/call.ts';
import { fromStored, toStored } from '../core/properties.ts';
import type { Resource } from '../core/resource.ts';
import { bootDevices, schemaFor, type Schemas } from '../core/schema.ts';
import { Button } from '../parts/dialog.tsx';
import { openForm, unchanged, type Field, type Values } from '../parts/form.tsx';
import { Show, useLoad } from '../parts/page.tsx';
import { compoundOf, schemasOf, summaryOf, type Compound, type Parts } from '../parts/schema-form.ts';
import { ACTIONS_COLUMN, Table } from '../parts/table.tsx';
import { t } from '../words/words.ts';
import type { Pending } from './guest-config.ts';
import { configOf, PendingValue } from './hardware.tsx';

export interface Setting extends Field {
    /** it is a property string, edited and shown by its schema */
    parts?: Parts;
    /** or it has a form of its own */
    form?: (text: string) => Compound;
}

/** Settings one below the other: what holds, and a form for one of them. */
export function Settings({
    label,
    fields,
    show,
    text,
    save,
    guard,
    schemas = {},
}: {
    label: string;
    fields: readonly Setting[];
    schemas?: Schemas;
    show?: (field: Field) => ComponentChildren;
    text: (name: string) => string;
    save: (values: Record<string, string>) => Promise<unknown>;
    /** for what others change as well: see unchanged() */
    guard?: (seen: Values) => ReturnType<typeof unchanged>;
}) {
    const compound = (field: Setting, now: string): Compound => {
        const schema = schemaFor(schemas, field.name);
        if (field.parts && schema['x-properties']) return compoundOf(field.name, schema, now, field.parts);
        const initial = now || (field.on ? '1' : '');
        return (
            field.form?.(now) ?? {
                fields: [field],
                values: { [field.name]: initial },
                join: (values) => (values[field.name] === initial ? now : values[field.name]!),
            }
        );
    };
    const edit = (field: Setting) => {
        const { name } = field;
        const now = text(name);
        const digest = guard?.({ [name]: now });
        const form = compound(field, now);
        openForm({
            title: field.label,
            fields: form.fields,
            values: form.values,
            submit: async (values) => {
                const value = form.join(values);
                if (value === now) return;
                await save({
                    ...(value === '' ? { delete: name } : { [name]: value }),
                    ...(digest && { digest: await digest({ [name]: value }, { [name]: now }) }),
                });
            },
        });
    };
    const value = (field: Setting) => {
        const now = text(field.name);
        if (now === '') return <span class="muted">{field.placeholder ?? t('Default')}</span>;
        if (field.parts) return <span class="wrap">{summaryOf(schemaFor(schemas, field.name), now, field.parts)}</span>;
        if (field.name === 'boot') return <span class="wrap">{bootDevices(now).join(', ') || now}</span>;
        return field.kind === 'check' ? (
            now === '1' ? (
                t('Yes')
            ) : (
                t('No')
            )
        ) : field.kind === 'password' ? (
            '••••••'
        ) : (
            <span class="wrap">{now}</span>
        );
    };
    return (
        <Table
            label={label}
            rows={fields}
            id={(field) => field.name}
            onOpen={edit}
            columns={[
                { key: 'name', title: t('Setting'), width: '18rem', value: (field) => field.label },
                {
                    key: 'value',
                    title: t('Value'),
                    value: (field) => text(field.name),
                    cell: (field) => show?.(field) ?? value(field),
                },
                {
                    ...ACTIONS_COLUMN,
                    width: '4rem',
                    cell: (field) => (
                        <Button
                            kind="quiet"
                            icon="edit"
                            writes
                            label={t('Edit {key}', { key: field.label })}
                            onClick={() => edit(field)}
                        />
                    ),
                },
            ]}
        />
    );
}

/** Settings that live in a guest's configuration, with what waits for a restart. */
function GuestSettings({
    guest,
    label,
    fields,
}: {
    guest: Resource;
    label: string;
    fields: (rows: Pending[]) => Setting[];
}) {
    const where = { node: guest.node!, vmid: guest.vmid! };
    const list = useLoad(
        () =>
            Promise.all([
                call('GET /nodes/{node}/qemu/{vmid}/pending', where) as Promise<Pending[]>,
                schemasOf('PUT /nodes/{node}/qemu/{vmid}/config'),
            ]),
        [guest.node, guest.status],
    );
    const save = (values: Record<string, string>) =>
        call('PUT /nodes/{node}/qemu/{vmid}/config', {
            ...where,
            ...Object.fromEntries(Object.entries(values).map(([name, value]) => [name, toStored(name, value)])),
        }).then(list.reload);
    return (
        <Show of={list}>
            {([rows, schemas]) => {
                const row = (name: string) => rows.find((one) => one.key === name);
                const text = (name: string) => fromStored(name, String(row(name)?.pending ?? row(name)?.value ?? ''));
                const waits = ({ name }: Field) =>
                    row(name)?.pending !== undefined || row(name)?.delete ? (
                        <PendingValue row={row(name)!} where={where} reload={list.reload} />
                    ) : undefined;
                return (
                    <Settings
                        label={label}
                        fields={fields(rows)}
                        schemas={schemas}
                        text={text}
                        show={waits}
                        save={save}
                        guard={(seen) => unchanged(configOf(where), seen)}
                    />
                );
            }}
        </Show>
    );
}

/** One list for each place in the order; the next appears when one is filled. */
function bootForm(rows: Pending[], text: string): Compound {
    const options = rows
        .filter(({ key }) => /^(scsi|virtio|sata|ide|net|hostpci|usb)\d+$/.test(key))
        .map(({ key, value, pending }) => ({ value: key, text: `${key}: ${String(pending ?? value).split(',')[0]}` }));
    const before = bootDevices(text);
    const places = Array.from({ length: Math.max(options.length, before.length, 1) }, (_, n) => `place${n}`);
    return {
        fields: places.map((name, n) => ({
            name,
            label: t('Device {n}', { n: n + 1 }),
            kind: 'select',
            options,
            placeholder: t('none'),
            when: (values) => n === 0 || places.slice(n - 1).some((place) => values[place]),
        })),
        values: Object.fromEntries(before.map((device, n) => [`place${n}`, device])),
        join: (values) => {
            const order = [...new Set(places.map((name) => values[name]).filter(Boolean))].join(';');
            return order === before.join(';') ? text : order && `order=${order}`;
        },
    };
}

function hotplugForm(text: string): Compound {
    const before = text === '0' ? '' : text === '' || text === '1' ? 'network,disk,usb' : text;
    const options = ['disk', 'network', 'usb', 'memory', 'cpu', 'cloudinit'];
    return {
        fields: [{ name: 'hotplug', label: t('Hotplug'), kind: 'many', options }],
        values: { hotplug: before },
        join: ({ hotplug }) => (hotplug === before ? text : hotplug || '0'),
    };
}

const addressParts = (): Parts => ({
    hints: {
        ip: { label: 'IPv4/CIDR', suggestions: ['dhcp'] },
        gw: t('Gateway (IPv4)'),
        ip6: { label: 'IPv6/CIDR', suggestions: ['auto', 'dhcp'] },
        gw6: t('Gateway (IPv6)'),
    },
});

/** The numbers of the NICs, and of addresses whose NIC was removed. */
const addressNumbers = (rows: Pending[]): number[] =>
    [
        ...new Set([0, ...rows.flatMap(({ key }) => /^(?:net|ipconfig)(\d+)$/.exec(key)?.slice(1).map(Number) ?? [])]),
    ].sort((a, b) => a - b);

export const GuestOptions = ({ guest }: { guest: Resource }) => (
    <GuestSettings
        guest={guest}
        label={t('Options')}
        fields={(rows): Setting[] => [
            { name: 'name', label: t('Name'), placeholder: `VM ${guest.vmid}` },
            { name: 'tags', label: t('Tags'), help: t('Separated by semicolons'), placeholder: t('none') },
            { name: 'onboot', label: t('Start at boot'), kind: 'check', placeholder: t('No') },
            {
                name: 'startup',
                label: t('Start/Shutdown order'),
                placeholder: t('any'),
                parts: {
                    named: true,
                    hints: { order: t('Order'), up: t('Startup delay (s)'), down: t('Shutdown timeout (s)') },
                },
            },
            {
                name: 'ostype',
                label: t('OS Type'),
                kind: 'select',
                options: ['l26', 'l24', 'win11', 'win10', 'win8', 'win7', 'other', 'solaris'],
            },
            {
                name: 'boot',
                label: t('Boot Order'),
                placeholder: t('first disk'),
                form: (text) => bootForm(rows, text),
            },
            {
                name: 'agent',
                label: t('QEMU Guest Agent'),
                placeholder: t('off'),
                parts: {
                    hints: {
                        enabled: { label: t('Enabled'), help: t('If the agent is installed in the guest') },
                        'freeze-fs': t('Freeze file systems'),
                        fstrim_cloned_disks: t('Trim after a move'),
                        type: t('Type'),
                    },
                },
            },
            { name: 'hotplug', label: t('Hotplug'), placeholder: 'network,disk,usb', form: hotplugForm },
            { name: 'protection', label: t('Protection'), kind: 'check', placeholder: t('No') },
            { name: 'tablet', label: t('Use tablet for pointer'), kind: 'check', on: true, placeholder: t('Yes') },
            { name: 'acpi', label: t('ACPI support'), kind: 'check', on: true, placeholder: t('Yes') },
            {
                name: 'kvm',
                label: t('KVM hardware virtualization'),
                kind: 'check',
                on: true,
                placeholder: t('Yes, where the node can'),
            },
            { name: 'localtime', label: t('Clock in local time'), kind: 'check' },
            { name: 'description', label: t('Notes'), kind: 'area', placeholder: t('none') },
        ]}
    />
);

export const CloudInit = ({ guest }: { guest: Resource }) => (
    <>
        <p class="note">{t('Applied at the next start of VMs that have a Cloud-Init drive.')}</p>
        <GuestSettings
            guest={guest}
            label={t('Cloud-Init')}
            fields={(rows) => [
                { name: 'ciuser', label: t('User'), placeholder: t('image default') },
                { name: 'cipassword', label: t('Password'), kind: 'password', placeholder: t('none') },
                { name: 'sshkeys', label: t('SSH public keys'), kind: 'area', placeholder: t('none') },
                { name: 'nameserver', label: t('DNS servers'), placeholder: t('node default') },
                { name: 'searchdomain', label: t('DNS domain'), placeholder: t('node default') },
                ...addressNumbers(rows).map((n) => ({
                    name: `ipconfig${n}`,
                    label: t('Address of net{n}', { n }),
                    placeholder: t('not configured'),
                    parts: addressParts(),
                })),
                {
                    name: 'ciupgrade',
                    label: t('Upgrade packages'),
                    kind: 'check' as const,
                    on: true,
                    placeholder: t('Yes'),
                },
            ]}
        />
    </>
);
