import { attempt } from '../api/call.ts';
import { bytes } from '../core/text.ts';
import type { Field } from '../parts/form.tsx';
import { t } from '../words/words.ts';

/** What forms offer to choose from, asked of the node that will do it. */
export interface Choice {
    value: string;
    text: string;
    off?: string;
    /** of a storage: other nodes reach it, too */
    shared?: boolean;
}

export async function storagesFor(node: string, content: string): Promise<Choice[]> {
    const rows = (await attempt('GET /nodes/{node}/storage', { node, content, enabled: 1 })) as
        { storage: string; avail?: number; active?: number; shared?: number }[] | undefined;
    return (rows ?? []).map(({ storage, avail, active, shared }) => ({
        value: storage,
        shared: !!shared,
        text: `${storage}: ${t('{space} free', { space: bytes(avail) })}${shared ? `, ${t('shared')}` : ''}`,
        off: active ? undefined : t('does not respond'),
    }));
}
export const imageStorages = (node: string) => storagesFor(node, 'images');

async function volumes(node: string, content: string): Promise<Choice[]> {
    const lists = await Promise.all(
        (await storagesFor(node, content))
            .filter((one) => !one.off)
            .map(
                async ({ value: storage }) =>
                    ((await attempt('GET /nodes/{node}/storage/{storage}/content', {
                        node,
                        storage,
                        content,
                    })) as { volid: string; size: number }[] | undefined) ?? [],
            ),
    );
    return lists.flat().map(({ volid, size }) => ({ value: volid, text: `${volid} (${bytes(size)})` }));
}
export const isoImages = (node: string) => volumes(node, 'iso');
export const diskImages = (node: string) => volumes(node, 'import');

export async function bridges(node: string): Promise<Choice[]> {
    const rows = (await attempt('GET /nodes/{node}/network', { node, type: 'any_bridge' })) as
        { iface: string; comments?: string }[] | undefined;
    return (Array.isArray(rows) ? rows : []).map(({ iface, comments }) => ({
        value: iface,
        text: comments ? `${iface}: ${comments.trim()}` : iface,
    }));
}

export const DISK_OPTIONS = (): Field[] => [
    {
        name: 'cache',
        label: t('Cache'),
        kind: 'select',
        options: ['none', 'writethrough', 'writeback', 'directsync', 'unsafe'],
        placeholder: t('Default (none)'),
    },
    {
        name: 'discard',
        label: t('Discard'),
        kind: 'select',
        options: [{ value: 'on', text: t('Pass discards to the storage') }],
        placeholder: t('Ignore discards'),
    },
    { name: 'ssd', label: t('SSD emulation'), kind: 'check', when: (values) => !/^virtio/.test(values.bus ?? '') },
];
