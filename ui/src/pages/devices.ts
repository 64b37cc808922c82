import { attempt } from '../api/call.ts';
import type { Field, Option } from '../parts/form.tsx';
import type { Parts } from '../parts/schema-form.ts';
import { t } from '../words/words.ts';

/* Labels and choices for the property strings of a VM's devices. */

export const diskParts = (bus: (values: Record<string, string>) => string): Parts => ({
    hints: {
        cache: t('Cache'),
        discard: t('Discard'),
        ssd: { label: t('SSD emulation'), kind: 'check', when: (values) => bus(values) !== 'virtio' },
        iothread: { label: t('I/O thread'), when: (values) => ['virtio', 'scsi'].includes(bus(values)) },
        backup: { label: t('Include in backups'), kind: 'check', on: true, help: undefined },
        replicate: { label: t('Include in replication'), help: undefined },
    },
    hidden: ['file', 'size', 'media', 'format', 'import-from', 'snapshot'],
});

export interface HostDevice {
    /** how a VM names it: a PCI address, or a USB port */
    path: string;
    /** VENDOR:DEVICE */
    id: string;
    text: string;
    /** what else a mapping records of it */
    facts: Record<string, string | undefined>;
}

const USB_HUB = 9;
const pair = (vendor: string, device: string) => `${vendor}:${device}`.replaceAll('0x', '');

/** Empty without the privilege to list them. */
export async function hostDevices(node: string, kind: 'pci' | 'usb'): Promise<HostDevice[]> {
    if (kind === 'usb')
        return ((await attempt('GET /nodes/{node}/hardware/usb', { node })) ?? [])
            .filter((row) => row.usbpath && row.class !== USB_HUB)
            .map((row) => {
                const [path, id] = [`${row.busnum}-${row.usbpath}`, pair(row.vendid, row.prodid)];
                return { path, id, text: `${path} ${row.product ?? ''} (${id})`, facts: {} };
            });
    return ((await attempt('GET /nodes/{node}/hardware/pci', { node })) ?? []).map((row) => {
        const id = pair(row.vendor, row.device);
        const group = row.iommugroup < 0 ? `, ${t('no IOMMU group')}` : '';
        return {
            path: row.id,
            id,
            text: `${row.id} ${row.device_name ?? row.vendor_name ?? ''} (${id}${group})`,
            facts: {
                iommugroup: row.iommugroup < 0 ? undefined : String(row.iommugroup),
                'subsystem-id': row.subsystem_vendor && pair(row.subsystem_vendor, row.subsystem_device ?? ''),
            },
        };
    });
}

async function passthroughParts(node: string, kind: 'pci' | 'usb', key: string): Promise<Parts> {
    const [devices, mappings] = await Promise.all([hostDevices(node, kind), attempt(`GET /cluster/mapping/${kind}`)]);
    const options: Option[] = devices.map(({ path, text }) => ({ value: path, text }));
    const check = (label: string): Partial<Field> => ({ label, kind: 'check' });
    return {
        named: kind === 'usb',
        hints: {
            mapping: {
                label: t('Mapped device'),
                kind: 'select',
                options: (mappings ?? []).map((row) => row.id),
                placeholder: t('none'),
                help: t('A resource mapping lets the VM start on every node that has such a device.'),
            },
            host: {
                label: t('Device of the node'),
                needed: true,
                when: (values) => !values[`${key}.mapping`],
                ...(options.length > 0 && { kind: 'select', options, help: undefined }),
            },
            ...(kind === 'usb'
                ? { usb3: 'USB 3' }
                : { pcie: check('PCI Express'), 'x-vga': check(t('Primary GPU')), rombar: 'ROM BAR' }),
        },
    };
}

/** @key: "hostpci0", or "hostpci" for a new one */
export async function deviceParts(node: string, key: string): Promise<Parts> {
    const bus = key.replace(/\d+$/, '');
    if (bus === 'hostpci' || bus === 'usb') return passthroughParts(node, bus === 'usb' ? 'usb' : 'pci', key);
    if (['scsi', 'virtio', 'sata', 'ide'].includes(bus)) return diskParts(() => bus);
    if (bus === 'cpu') {
        const models = (await attempt('GET /nodes/{node}/capabilities/qemu/cpu', { node })) ?? [];
        const options = models.map(({ name }) => name);
        return { hints: { cputype: { label: t('CPU type'), ...(options.length > 0 && { suggestions: options }) } } };
    }
    if (bus === 'vga') return { hints: { type: t('Display'), memory: t('Memory (MiB)') } };
    if (bus === 'machine') return { hints: { type: { label: t('Machine'), suggestions: ['q35', 'pc'] } } };
    return { hints: {}, all: true };
}
