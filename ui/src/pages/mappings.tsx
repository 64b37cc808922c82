import type { JSX } from 'preact';
import { call } from '../api/call.ts';
import { formatProperties, parseProperties } from '../core/properties.ts';
import { nodeNames, onlineNodes } from '../live/store.ts';
import { Button, confirm, openProblem } from '../parts/dialog.tsx';
import { openForm, type Field, type Values } from '../parts/form.tsx';
import { Card, Show, useLoad } from '../parts/page.tsx';
import { rowActions, Table } from '../parts/table.tsx';
import { t } from '../words/words.ts';
import { hostDevices, type HostDevice } from './devices.ts';

type Kind = 'pci' | 'usb' | 'dir';
interface Mapping {
    id: string;
    description?: string;
    map: string[];
    digest: string;
}

const placeOf = (entry: string): string => parseProperties(entry).path ?? parseProperties(entry).id ?? '';
const entriesOf = (node: string, mapping?: Mapping) =>
    (mapping?.map ?? []).filter((entry) => parseProperties(entry).node === node);

function nodeField(kind: Kind, node: string, devices: HostDevice[]): Field {
    const name = `node:${node}`;
    if (kind === 'dir') return { name, label: t('Directory on {node}', { node }), placeholder: t('none') };
    const options = devices.map(({ path, text }) => ({ value: path, text }));
    return {
        name,
        label: t('Device on {node}', { node }),
        kind: kind === 'pci' ? 'many' : 'select',
        options,
        placeholder: t('none'),
    };
}

async function edit(kind: Kind, title: string, done: () => void, mapping?: Mapping): Promise<void> {
    const nodes = [...new Set([...nodeNames.value, ...(mapping?.map ?? []).map((one) => parseProperties(one).node!)])];
    const devices = await Promise.all(
        nodes.map(async (node) => (kind !== 'dir' && onlineNodes.value.includes(node) ? hostDevices(node, kind) : [])),
    );
    /* An entry that stays is kept as it is written: its node may be offline. */
    const entries = (values: Values) =>
        nodes.flatMap((node, n) => {
            const chosen = values[`node:${node}`] ?? '';
            if (kind === 'dir' && chosen.includes(','))
                throw new Error(t('{field} must not contain a comma.', { field: chosen }));
            return (chosen ? chosen.split(',') : []).map((path) => {
                const device = devices[n]?.find((one) => one.path === path);
                const kept = entriesOf(node, mapping).find((entry) => placeOf(entry) === path);
                return kept ?? formatProperties({ node, path, id: device?.id, ...device?.facts });
            });
        });
    openForm({
        title: mapping ? t('Edit {key}', { key: mapping.id }) : title,
        action: mapping ? undefined : t('Add'),
        wide: kind !== 'dir',
        fields: [
            { name: 'id', label: t('Name'), needed: true, fixed: !!mapping },
            ...nodes.map((node, n) => nodeField(kind, node, devices[n] ?? [])),
            { name: 'description', label: t('Comment') },
        ],
        values: {
            id: mapping?.id ?? '',
            description: mapping?.description ?? '',
            ...Object.fromEntries(nodes.map((node) => [`node:${node}`, entriesOf(node, mapping).map(placeOf).join()])),
        },
        submit: async (values) => {
            const given = { id: values.id!, description: values.description, map: entries(values) };
            if (given.map.length === 0) throw new Error(t('Select at least one node.'));
            await (
                mapping
                    ? call(`PUT /cluster/mapping/${kind}/{id}`, { ...given, digest: mapping.digest })
                    : call(`POST /cluster/mapping/${kind}`, given)
            ).finally(done);
        },
    });
}

function Mappings({ kind, title }: { kind: Kind; title: string }) {
    const list = useLoad(() => call(`GET /cluster/mapping/${kind}`) as Promise<Mapping[]>);
    const open = (mapping?: Mapping) => void edit(kind, title, list.reload, mapping).catch(openProblem);
    const remove = ({ id }: Mapping) =>
        confirm({
            title: t('Remove {key}', { key: id }),
            text: t('VMs that use this mapping can no longer start.'),
            action: t('Remove'),
            danger: true,
            run: () => call(`DELETE /cluster/mapping/${kind}/{id}`, { id }).then(list.reload),
        });
    const places = ({ map }: Mapping) =>
        map.map((entry) => (
            <div key={entry} class="wrap">
                {parseProperties(entry).node}: <span class="mono">{placeOf(entry)}</span>
            </div>
        ));
    return (
        <Card
            title={title}
            icon={kind === 'dir' ? 'folder' : 'wrench'}
            actions={
                <Button icon="plus" writes onClick={() => open()}>
                    {t('Add')}
                </Button>
            }
        >
            <Show of={list}>
                {(rows) => (
                    <Table
                        label={title}
                        rows={rows}
                        id={(row) => row.id}
                        sort="id"
                        columns={[
                            { key: 'id', title: t('Name'), value: (row) => row.id },
                            { key: 'map', title: t('Nodes'), value: (row) => row.map.length, cell: places },
                            { key: 'description', title: t('Comment'), wide: true, value: (row) => row.description },
                            rowActions<Mapping>((row) => row.id, open, remove),
                        ]}
                    />
                )}
            </Show>
        </Card>
    );
}

export const ResourceMappings = (): JSX.Element => (
    <>
        <p class="note">{t('A resource mapping lets the VM start on every node that has such a device.')}</p>
        <Mappings kind="pci" title={t('PCI devices')} />
        <Mappings kind="usb" title={t('USB devices')} />
        <Mappings kind="dir" title={t('Directories')} />
    </>
);
