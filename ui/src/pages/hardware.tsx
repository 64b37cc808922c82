import { call } from '../api/call.ts';
import {
    formatNet,
    formatProperties,
    fromStored,
    MODELS,
    newEfiDisk,
    newTpmState,
    parseNet,
    parseProperties,
} from '../core/properties.ts';
import type { Resource } from '../core/resource.ts';
import { schemaFor } from '../core/schema.ts';
import { compare } from '../core/text.ts';
import { Button, confirm, openProblem } from '../parts/dialog.tsx';
import { openForm, unchanged, type Field } from '../parts/form.tsx';
import { Icon, type IconName } from '../parts/icon.tsx';
import { openMenu } from '../parts/menu.tsx';
import { Show, useLoad } from '../parts/page.tsx';
import { compoundOf, schemasOf, type Parts } from '../parts/schema-form.ts';
import { ACTIONS_COLUMN, Table } from '../parts/table.tsx';
import { finished, follow, watch } from '../parts/task.tsx';
import { t } from '../words/words.ts';
import {
    bridges,
    diskImages,
    formatField,
    formatOf,
    imageStorages,
    isoImages,
    snapshotFormat,
    type Choice,
} from './choices.ts';
import { deviceParts, diskParts } from './devices.ts';
import { addition, digestIfCurrent, type Pending } from './guest-config.ts';
import { commonCpuModel, commonCpuText } from './cpu-baseline.tsx';

const DISK = /^(scsi|virtio|sata|ide)(\d+)$/;
const ORDER = [
    'memory',
    'balloon',
    'sockets',
    'cores',
    'cpu',
    'numa',
    'bios',
    'vga',
    'machine',
    'scsihw',
    'efidisk0',
    'tpmstate0',
];

/** Title, icon, and whether it stands among hardware at all. */
function about(key: string, value: string): [string, IconName] | undefined {
    const simple: Record<string, [string, IconName]> = {
        memory: [t('Memory'), 'memory'],
        balloon: [t('Minimum memory (ballooning)'), 'memory'],
        sockets: [t('Sockets'), 'cpu'],
        cores: [t('Cores'), 'cpu'],
        cpu: [t('CPU type'), 'cpu'],
        numa: ['NUMA', 'cpu'],
        bios: ['BIOS', 'wrench'],
        vga: [t('Display'), 'console'],
        machine: [t('Machine'), 'wrench'],
        scsihw: [t('SCSI controller'), 'disk'],
        efidisk0: [t('EFI disk'), 'disk'],
        tpmstate0: [t('TPM state'), 'key'],
    };
    if (simple[key]) return simple[key];
    if (DISK.test(key) && value.includes('cloudinit')) return [t('Cloud-Init drive ({key})', { key }), 'disk'];
    if (/^hostpci\d+$/.test(key)) return [t('PCI device ({key})', { key }), 'wrench'];
    if (/^usb\d+$/.test(key)) return [t('USB device ({key})', { key }), 'wrench'];
    if (DISK.test(key))
        return value.includes('media=cdrom')
            ? [t('CD/DVD drive ({key})', { key }), 'disk']
            : [t('Hard disk ({key})', { key }), 'disk'];
    if (/^net\d+$/.test(key)) return [t('Network device ({key})', { key }), 'network'];
    if (/^serial\d+$/.test(key)) return [t('Serial port ({key})', { key }), 'console'];
    if (/^unused\d+$/.test(key)) return [t('Unused disk ({key})', { key }), 'disk'];
    return /^(rng|audio|virtiofs)\d+$/.test(key) ? [key, 'wrench'] : undefined;
}

/* ------------------------------------------------------------------ forms */

const NET = (found: Choice[]): Field[] => [
    {
        name: 'bridge',
        label: t('Bridge'),
        kind: found.length > 0 ? 'select' : 'text',
        options: found,
        placeholder: t('none'),
    },
    { name: 'model', label: t('Model'), kind: 'select', needed: true, options: MODELS },
    { name: 'tag', label: t('VLAN tag'), kind: 'number', min: 1, max: 4094, placeholder: t('none') },
    { name: 'macaddr', label: t('MAC address'), placeholder: t('generated') },
    { name: 'firewall', label: t('Firewall'), kind: 'check' },
    { name: 'link_down', label: t('Disconnected'), kind: 'check' },
    { name: 'rate', label: t('Limit (MB/s)'), kind: 'number', fraction: true, placeholder: t('none') },
];

const VALUES: Record<string, () => Field> = {
    memory: () => ({ name: 'memory', label: t('Memory (MiB)'), kind: 'number', min: 16, needed: true }),
    balloon: () => ({
        name: 'balloon',
        label: t('Minimum memory (MiB)'),
        kind: 'number',
        min: 0,
        help: t('0 turns ballooning off.'),
    }),
    sockets: () => ({ name: 'sockets', label: t('Sockets'), kind: 'number', min: 1, max: 4 }),
    cores: () => ({ name: 'cores', label: t('Cores'), kind: 'number', min: 1, max: 128 }),
    cpu: () => ({
        name: 'cpu',
        label: t('CPU type'),
        help: t(
            'x86-64-v2-AES can migrate between most hosts; host is fastest, but migrates only to nodes with all its features.',
        ),
    }),
    numa: () => ({ name: 'numa', label: 'NUMA', kind: 'check' }),
    bios: () => ({ name: 'bios', label: 'BIOS', kind: 'select', options: ['seabios', 'ovmf'] }),
    vga: () => ({ name: 'vga', label: t('Display') }),
    machine: () => ({ name: 'machine', label: t('Machine') }),
    scsihw: () => ({
        name: 'scsihw',
        label: t('SCSI controller'),
        kind: 'select',
        options: ['virtio-scsi-single', 'virtio-scsi-pci', 'lsi', 'megasas', 'pvscsi'],
    }),
};

const schemaOf = async (key: string) => schemaFor(await schemasOf('PUT /nodes/{node}/qemu/{vmid}/config'), key);
const busField = (): Field => ({
    name: 'bus',
    label: t('Bus'),
    kind: 'select',
    needed: true,
    options: ['scsi', 'virtio', 'sata', 'ide'],
});
const storageField = (options: Choice[]): Field => ({
    name: 'storage',
    label: t('Storage'),
    kind: 'select',
    needed: true,
    options,
});

/** What reads a guest's configuration as forms show it. */
export const configOf = (where: { node: string; vmid: number }) => async () =>
    Object.fromEntries(
        Object.entries(await call('GET /nodes/{node}/qemu/{vmid}/config', where)).map(([name, value]) => [
            name,
            fromStored(name, String(value)),
        ]),
    );

export function Hardware({ guest }: { guest: Resource }) {
    const where = { node: guest.node!, vmid: guest.vmid! };
    const list = useLoad(
        () => call('GET /nodes/{node}/qemu/{vmid}/pending', where) as Promise<Pending[]>,
        [guest.node, guest.status, guest.lock],
    );
    const save = async (values: Record<string, unknown>) => {
        const answer = await call('POST /nodes/{node}/qemu/{vmid}/config', { ...where, ...values });
        list.reload();
        if (!answer) return;
        watch(answer);
        void finished(answer)
            .catch(() => undefined)
            .then(list.reload);
    };
    /* The same device in another window: neither takes back what the other has done unseen. */
    const replacing = (key: string, seen: string) => {
        const digest = unchanged(configOf(where), { [key]: seen });
        return async (value = '') =>
            save({
                ...(value === '' ? { delete: key } : { [key]: value }),
                digest: await digest({ [key]: value }, { [key]: seen }),
            });
    };
    const add = async (bus: string, value: string) => save(await addition(where, bus, value));
    const digestFor = (row: Pending) => digestIfCurrent(where, row, list.reload);
    const commonCpu = useLoad(commonCpuModel).data;
    const taken = new Set((list.data ?? []).map((row) => row.key));

    /** Without @key it adds a device. */
    const editNet = async (key?: string, value = '') => {
        const replace = key ? replacing(key, value) : (text: string) => add('net', text);
        openForm({
            title: key ? t('Network device ({key})', { key }) : t('Network device'),
            fields: NET(await bridges(guest.node!)),
            values: { model: 'virtio', ...parseNet(value) },
            submit: (values) =>
                replace(
                    formatNet({
                        ...values,
                        firewall: values.firewall === '1' ? '1' : undefined,
                        link_down: values.link_down === '1' ? '1' : undefined,
                    }),
                ),
        });
    };
    /** A form for a property string, from its schema. Without a number in @key, it adds a device. */
    const editParts = async (key: string, value: string, title: string, help?: string) => {
        const isNew = key === 'hostpci' || key === 'usb';
        const replace = isNew ? (text: string) => add(key, text) : replacing(key, value);
        const parts: Parts = await deviceParts(guest.node!, key);
        const form = compoundOf(key, await schemaOf(isNew ? `${key}0` : key), value, parts);
        openForm({
            title,
            intro: help,
            action: isNew ? t('Add') : undefined,
            fields: form.fields,
            values: form.values,
            submit: (values) => replace(form.join(values)),
        });
    };
    const editCd = async (key: string, value: string) => {
        const replace = replacing(key, value);
        const options = [{ value: 'none', text: t('No medium') }, ...(await isoImages(guest.node!))];
        openForm({
            title: key,
            values: parseProperties(value, 'file'),
            fields: [{ name: 'file', label: t('ISO image'), kind: 'select', needed: true, options }],
            submit: (values) => replace(formatProperties({ ...values, size: undefined }, 'file')),
        });
    };
    const diskOptions = async () =>
        compoundOf(
            'disk',
            await schemaOf('scsi0'),
            '',
            diskParts(({ bus }) => bus ?? ''),
        );
    const addDisk = async () => {
        const [storages, images, options] = await Promise.all([
            imageStorages(guest.node!),
            diskImages(guest.node!),
            diskOptions(),
        ]);
        openForm({
            title: t('Add a hard disk'),
            action: t('Add'),
            values: { bus: 'scsi', size: '32', ...options.values },
            fields: [
                busField(),
                storageField(storages),
                {
                    name: 'import',
                    label: t('Import from'),
                    kind: 'select',
                    options: images,
                    placeholder: t('Nothing: an empty disk'),
                    when: () => images.length > 0,
                },
                {
                    name: 'size',
                    label: t('Size (GiB)'),
                    kind: 'number',
                    min: 1,
                    needed: true,
                    when: (values) => !values.import,
                },
                formatField(storages),
                ...options.fields,
            ],
            submit: (values) => {
                const file = `${values.storage}:${values.import ? 0 : values.size}`;
                const disk = formatProperties(
                    { file, 'import-from': values.import, format: formatOf(storages, values) },
                    'file',
                );
                return add(values.bus!, [disk, options.join(values)].filter(Boolean).join());
            },
        });
    };
    const attach = async (row: Pending) => {
        const options = await diskOptions();
        openForm({
            title: t('Attach {volume}', { volume: row.value }),
            action: t('Attach'),
            values: { bus: 'scsi', ...options.values },
            fields: [busField(), ...options.fields],
            submit: async (values) => {
                const digest = await digestFor(row);
                const disk = [row.value, options.join(values)].filter(Boolean).join();
                await save({ ...(await addition(where, values.bus!, disk)), digest });
            },
        });
    };
    const addCloudInit = async () =>
        openForm({
            title: t('Cloud-Init drive'),
            action: t('Add'),
            values: { bus: 'ide' },
            fields: [
                { ...busField(), options: ['ide', 'scsi', 'sata'] },
                storageField(await imageStorages(guest.node!)),
            ],
            submit: ({ bus, storage }) => add(bus!, `${storage}:cloudinit`),
        });
    const addCd = async () =>
        openForm({
            title: t('Add a CD/DVD drive'),
            action: t('Add'),
            fields: [
                {
                    name: 'file',
                    label: t('ISO image'),
                    kind: 'select',
                    options: await isoImages(guest.node!),
                    placeholder: t('No medium'),
                },
            ],
            submit: ({ file }) => add('ide', `${file || 'none'},media=cdrom`),
        });
    const addFirmwareDisk = async (bus: 'efidisk' | 'tpmstate', title: string) => {
        const storages = await imageStorages(guest.node!);
        openForm({
            title,
            action: t('Add'),
            fields: [
                storageField(storages),
                {
                    name: 'keys',
                    label: t('Enroll the keys for Secure Boot'),
                    kind: 'check',
                    when: () => bus === 'efidisk',
                },
            ],
            submit: ({ storage = '', keys }) => {
                const format = snapshotFormat(storages, storage);
                return add(
                    bus,
                    bus === 'efidisk' ? newEfiDisk(storage, keys === '1', format) : newTpmState(storage, format),
                );
            },
        });
    };
    const resize = (row: Pending, key = row.key) =>
        openForm({
            title: t('Grow {key}', { key }),
            action: t('Grow'),
            fields: [
                {
                    name: 'size',
                    label: t('Size increment (GiB)'),
                    kind: 'number',
                    min: 1,
                    needed: true,
                    help: t('A disk cannot shrink.'),
                },
            ],
            submit: async ({ size }) => {
                follow(
                    await call('PUT /nodes/{node}/qemu/{vmid}/resize', {
                        ...where,
                        disk: key,
                        size: `+${size}G`,
                        digest: await digestFor(row),
                    }),
                );
                list.reload();
            },
        });
    const moveDisk = async (row: Pending, key = row.key) =>
        openForm({
            title: t('Move {key} to another storage', { key }),
            action: t('Move'),
            values: { delete: '1' },
            fields: [
                {
                    name: 'storage',
                    label: t('Storage'),
                    kind: 'select',
                    needed: true,
                    options: await imageStorages(guest.node!),
                },
                { name: 'delete', label: t('Delete the old volume'), kind: 'check' },
            ],
            submit: async (values) => {
                follow(
                    await call('POST /nodes/{node}/qemu/{vmid}/move_disk', {
                        ...where,
                        disk: key,
                        ...values,
                        digest: await digestFor(row),
                    }),
                );
                list.reload();
            },
        });
    const edit = (key: string, value: string) => {
        if (/^net\d/.test(key)) return void editNet(key, value);
        if (/^unused/.test(key)) return void attach(list.data!.find((row) => row.key === key)!).catch(openProblem);
        if (DISK.test(key) && value.includes('media=cdrom')) return void editCd(key, value);
        const field = VALUES[key]?.() ?? { name: key, label: key };
        if (key === 'cpu' && commonCpu) field.help = `${commonCpuText(commonCpu)} ${field.help}`;
        if (DISK.test(key) || /^(cpu|vga|machine|(hostpci|usb|rng|audio|virtiofs)\d+)$/.test(key))
            return void editParts(key, value, field.label, field.help).catch(openProblem);
        const replace = replacing(key, value);
        return openForm({
            title: field.label,
            fields: [field],
            values: { [key]: value },
            submit: (values) => replace(values[key]),
        });
    };
    const remove = (row: Pending, value: string, key = row.key) =>
        confirm({
            title: t('Remove {key}', { key }),
            action: t('Remove'),
            danger: true,
            run: async () => save({ delete: key, digest: await digestFor(row) }),
            text: /^unused/.test(key)
                ? t('The volume {value} is permanently deleted.', { value })
                : DISK.test(key) && !value.includes('media=cdrom')
                  ? t('The disk is detached and kept as an unused disk.')
                  : t('The device is removed from the VM.'),
        });

    return (
        <>
            <div class="toolbar">
                <Button
                    icon="plus"
                    writes
                    onClick={(event) =>
                        openMenu(event, [
                            { text: t('Hard disk'), icon: 'disk', run: () => void addDisk().catch(openProblem) },
                            { text: t('CD/DVD drive'), icon: 'disk', run: () => void addCd() },
                            { text: t('Network device'), icon: 'network', run: () => void editNet() },
                            {
                                text: t('Serial port'),
                                icon: 'console',
                                run: () => void add('serial', 'socket').catch(openProblem),
                            },
                            { text: t('Cloud-Init drive'), icon: 'disk', run: () => void addCloudInit() },
                            ...Object.entries({ hostpci: t('PCI device'), usb: t('USB device') }).map(
                                ([bus, text]) => ({
                                    text,
                                    icon: 'wrench' as const,
                                    run: () => void editParts(bus, '', text).catch(openProblem),
                                }),
                            ),
                            ...(['efidisk', 'tpmstate'] as const)
                                .filter((bus) => !taken.has(`${bus}0`))
                                .map((bus) => {
                                    const [text, icon] = about(`${bus}0`, '')!;
                                    return { text, icon, run: () => void addFirmwareDisk(bus, text) };
                                }),
                            ...Object.keys(VALUES)
                                .filter((key) => !taken.has(key))
                                .map((key) => ({ text: VALUES[key]!().label, run: () => edit(key, '') })),
                        ])
                    }
                >
                    {t('Add')}
                </Button>
            </div>
            <Show of={list}>
                {(rows) => {
                    const shown = rows.filter((row) => about(row.key, String(row.value ?? row.pending ?? '')));
                    const place = (key: string) => (ORDER.includes(key) ? ORDER.indexOf(key) : ORDER.length);
                    return (
                        <Table
                            label={t('Hardware')}
                            rows={[...shown].sort((a, b) => place(a.key) - place(b.key) || compare(a.key, b.key))}
                            id={(row) => row.key}
                            onOpen={(row) => isFixed(row) || edit(row.key, String(row.pending ?? row.value ?? ''))}
                            columns={[
                                {
                                    key: 'device',
                                    title: t('Device'),
                                    width: '16rem',
                                    value: (row) => row.key,
                                    cell: (row) => {
                                        const [title, icon] = about(row.key, String(row.value ?? row.pending ?? ''))!;
                                        return (
                                            <span class="with-icon">
                                                <Icon name={icon} />
                                                {title}
                                            </span>
                                        );
                                    },
                                },
                                {
                                    key: 'value',
                                    title: t('Value'),
                                    value: (row) => String(row.value ?? ''),
                                    cell: (row) => <PendingValue row={row} where={where} reload={list.reload} />,
                                },
                                {
                                    ...ACTIONS_COLUMN,
                                    width: '7rem',
                                    cell: (row) => {
                                        const value = String(row.pending ?? row.value ?? '');
                                        const isUnused = row.key.startsWith('unused');
                                        const isDisk = DISK.test(row.key) && !value.includes('media=cdrom');
                                        return (
                                            <span class="row-actions">
                                                {!isFixed(row) && (
                                                    <Button
                                                        kind="quiet"
                                                        icon={isUnused ? 'plus' : 'edit'}
                                                        writes
                                                        label={
                                                            isUnused
                                                                ? t('Attach {volume}', { volume: row.key })
                                                                : t('Edit {key}', { key: row.key })
                                                        }
                                                        onClick={() => edit(row.key, value)}
                                                    />
                                                )}
                                                <Button
                                                    kind="quiet"
                                                    icon="more"
                                                    label={t('More about {key}', { key: row.key })}
                                                    onClick={(event) =>
                                                        openMenu(event, [
                                                            ...(isDisk
                                                                ? [
                                                                      { text: t('Grow'), run: () => resize(row) },
                                                                      {
                                                                          text: t('Move to another storage'),
                                                                          run: () => void moveDisk(row),
                                                                      },
                                                                  ]
                                                                : []),
                                                            {
                                                                text: t('Remove'),
                                                                icon: 'trash' as const,
                                                                danger: true,
                                                                run: () => remove(row, value),
                                                            },
                                                        ])
                                                    }
                                                />
                                            </span>
                                        );
                                    },
                                },
                            ]}
                        />
                    );
                }}
            </Show>
        </>
    );
}

/** These volumes are made by the cluster, and have nothing to edit. */
const isFixed = ({ key, value, pending }: Pending) =>
    /^(efidisk|tpmstate)/.test(key) || (DISK.test(key) && String(pending ?? value).includes('cloudinit'));

const withUnit = (key: string, value: unknown) => (/^(memory|balloon)$/.test(key) ? `${value} MiB` : String(value));

/** What holds now and what will after a restart, side by side. */
export function PendingValue({
    row,
    where,
    reload,
}: {
    row: Pending;
    where: { node: string; vmid: number };
    reload: () => void;
}) {
    const revert = async () => {
        const digest = await digestIfCurrent(where, row, reload);
        await call('PUT /nodes/{node}/qemu/{vmid}/config', { ...where, revert: row.key, digest });
        reload();
    };
    if (row.pending === undefined && !row.delete) return <span class="mono wrap">{withUnit(row.key, row.value)}</span>;
    return (
        <span class="pending">
            {row.value !== undefined && <del class="mono">{withUnit(row.key, row.value)}</del>}{' '}
            {row.delete ? <em>{t('is removed')}</em> : <ins class="mono">{withUnit(row.key, row.pending)}</ins>}
            <span class="state warn">
                <Icon name="clock" />
                {t('after a restart')}
            </span>
            <Button kind="quiet" writes onClick={() => void revert().catch(openProblem)}>
                {t('Revert')}
            </Button>
        </span>
    );
}
