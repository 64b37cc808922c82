import { attempt } from '../api/call.ts';
import { bytes } from '../core/text.ts';
import type { Field, Values } from '../parts/form.tsx';
import { t } from '../words/words.ts';

/** What forms offer to choose from, asked of the node that will do it. */
export interface Choice {
    value: string;
    text: string;
    off?: string;
    /** of a storage: other nodes reach it, too */
    shared?: boolean;
    /** of a storage with image files: their formats */
    formats?: string[];
}

export async function storagesFor(node: string, content: string): Promise<Choice[]> {
    const rows = (await attempt('GET /nodes/{node}/storage', { node, content, enabled: 1, format: 1 })) as
        | {
              storage: string;
              avail?: number;
              active?: number;
              shared?: number;
              type: string;
              formats?: { supported: string[] };
          }[]
        | undefined;
    return (rows ?? []).map(({ storage, avail, active, shared, type, formats }) => ({
        value: storage,
        shared: !!shared,
        formats: ['btrfs', 'lvm'].includes(type) ? undefined : formats?.supported,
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

/** Directories take snapshots only of qcow2 images; other storages take them of their own default format. */
export const snapshotFormat = (storages: Choice[], storage?: string): string | undefined =>
    storages.find((one) => one.value === storage)?.formats?.includes('qcow2') ? 'qcow2' : undefined;

export const formatField = (storages: Choice[]): Field => ({
    name: 'format',
    label: t('Format'),
    kind: 'select',
    options: [
        { value: 'raw', text: t('raw (no snapshots)') },
        { value: 'vmdk', text: t('vmdk (no snapshots)') },
    ],
    placeholder: t('qcow2 (allows snapshots)'),
    when: (values) => !!snapshotFormat(storages, values.storage),
});

/** The format that formatField() stands for. */
export function formatOf(storages: Choice[], { storage, format }: Values): string | undefined {
    const standard = snapshotFormat(storages, storage);
    return standard && (format || standard);
}
