import type { ComponentChildren } from 'preact';
import { call } from '../api/call.ts';
import { fromStored, toStored } from '../core/properties.ts';
import type { Resource } from '../core/resource.ts';
import { Button } from '../parts/dialog.tsx';
import { openForm, unchanged, type Field, type Values } from '../parts/form.tsx';
import { Show, useLoad } from '../parts/page.tsx';
import { ACTIONS_COLUMN, Table } from '../parts/table.tsx';
import { t } from '../words/words.ts';
import type { Pending } from './guest-config.ts';
import { configOf, PendingValue } from './hardware.tsx';

/** Settings one below the other: what holds, and a form for one of them. */
export function Settings({
    label,
    fields,
    show,
    text,
    save,
    guard,
}: {
    label: string;
    fields: readonly Field[];
    show?: (field: Field) => ComponentChildren;
    text: (name: string) => string;
    save: (values: Record<string, string>) => Promise<unknown>;
    /** for what others change as well: see unchanged() */
    guard?: (seen: Values) => ReturnType<typeof unchanged>;
}) {
    const edit = (field: Field) => {
        const digest = guard?.({ [field.name]: text(field.name) });
        openForm({
            title: field.label,
            fields: [field],
            values: { [field.name]: text(field.name) || (field.on ? '1' : '') },
            submit: async (values, initial) =>
                values[field.name] !== initial[field.name] &&
                save({
                    ...(values[field.name] === '' ? { delete: field.name } : { [field.name]: values[field.name]! }),
                    ...(digest && { digest: await digest(values, initial) }),
                }),
        });
    };
    const value = (field: Field) => {
        const now = text(field.name);
        if (now === '') return <span class="muted">{field.placeholder ?? t('Default')}</span>;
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
function GuestSettings({ guest, label, fields }: { guest: Resource; label: string; fields: readonly Field[] }) {
    const where = { node: guest.node!, vmid: guest.vmid! };
    const list = useLoad(
        () => call('GET /nodes/{node}/qemu/{vmid}/pending', where) as Promise<Pending[]>,
        [guest.node, guest.status],
    );
    const save = (values: Record<string, string>) =>
        call('PUT /nodes/{node}/qemu/{vmid}/config', {
            ...where,
            ...Object.fromEntries(Object.entries(values).map(([name, value]) => [name, toStored(name, value)])),
        }).then(list.reload);
    return (
        <Show of={list}>
            {(rows) => {
                const row = (name: string) => rows.find((one) => one.key === name);
                const text = (name: string) => fromStored(name, String(row(name)?.pending ?? row(name)?.value ?? ''));
                const waits = ({ name }: Field) =>
                    row(name)?.pending !== undefined || row(name)?.delete ? (
                        <PendingValue row={row(name)!} where={where} reload={list.reload} />
                    ) : undefined;
                return (
                    <Settings
                        label={label}
                        fields={fields}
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

export const GuestOptions = ({ guest }: { guest: Resource }) => (
    <GuestSettings
        guest={guest}
        label={t('Options')}
        fields={[
            { name: 'name', label: t('Name'), placeholder: `VM ${guest.vmid}` },
            { name: 'tags', label: t('Tags'), help: t('Separated by semicolons'), placeholder: t('none') },
            { name: 'onboot', label: t('Start at boot'), kind: 'check', placeholder: t('No') },
            { name: 'startup', label: t('Start/Shutdown order'), placeholder: t('any'), help: 'order=1,up=30,down=60' },
            {
                name: 'ostype',
                label: t('OS Type'),
                kind: 'select',
                options: ['l26', 'l24', 'win11', 'win10', 'win8', 'win7', 'other', 'solaris'],
            },
            { name: 'boot', label: t('Boot Order'), placeholder: t('first disk'), help: 'order=scsi0;ide2;net0' },
            {
                name: 'agent',
                label: t('QEMU Guest Agent'),
                placeholder: t('off'),
                help: t('1 if the agent runs in the guest: clean shutdown, addresses, consistent snapshots'),
            },
            { name: 'hotplug', label: t('Hotplug'), placeholder: 'network,disk,usb' },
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
            fields={[
                { name: 'ciuser', label: t('User'), placeholder: t('image default') },
                { name: 'cipassword', label: t('Password'), kind: 'password', placeholder: t('none') },
                { name: 'sshkeys', label: t('SSH public keys'), kind: 'area', placeholder: t('none') },
                { name: 'nameserver', label: t('DNS servers'), placeholder: t('node default') },
                { name: 'searchdomain', label: t('DNS domain'), placeholder: t('node default') },
                ...[0, 1].map((n) => ({
                    name: `ipconfig${n}`,
                    label: t('Address of net{n}', { n }),
                    placeholder: t('not configured'),
                    help: t('ip=dhcp, or ip=10.0.0.9/24,gw=10.0.0.1'),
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
