import { ask, call } from '../api/call.ts';
import { sdnObject, type Listed, type SdnObject } from '../core/sdn.ts';
import { wordFilter } from '../core/text.ts';
import { nodeNames, onlineNodes, resources } from '../live/store.ts';
import { Button, confirm } from '../parts/dialog.tsx';
import { entered, openForm } from '../parts/form.tsx';
import { Card, Filter, First, Show, Tabs, typedFilter, useLoad } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { ACTIONS_COLUMN, Table, type Column } from '../parts/table.tsx';
import { finished, follow } from '../parts/task.tsx';
import { t } from '../words/words.ts';
import { addObject, editObject, nameOf, removeObject, type Kind, type Sdn } from './sdn-forms.ts';

const REFRESH_MS = 10_000;
const PENDING_SHOWN = 8;
const KINDS: Kind[] = ['controller', 'zone', 'vnet', 'subnet'];

interface Props {
    sdn: Sdn;
    reload: () => void;
}

const list = async (path: string) =>
    ((await ask(`GET /cluster/sdn/${path}`, { pending: 1 })).data as Listed[]).map(sdnObject);

async function load(): Promise<Sdn> {
    const [zone, vnet, subnet, controller] = await Promise.all([
        list('zones'),
        list('vnets'),
        list('subnets'),
        list('controllers'),
    ]);
    return { zone, vnet, subnet, controller };
}

function Change({ of: state }: { of: string | undefined }) {
    const texts: Record<string, string> = { new: t('new'), changed: t('changed'), deleted: t('deleted') };
    return state === undefined ? <State of="ok" text={t('applied')} /> : <State of="warn" text={texts[state]} />;
}

/* ------------------------------------------------------------------ pending changes */

function Pending({ sdn, reload }: Props) {
    const changed = KINDS.flatMap((kind) => sdn[kind].filter((one) => one.state).map((object) => ({ kind, object })));
    const nouns = { zone: t('Zone'), vnet: t('Vnet'), subnet: t('Subnet'), controller: t('SDN controller') };
    const checkShown = async () => {
        if (JSON.stringify(await load()) === JSON.stringify(sdn)) return;
        reload();
        throw new Error(t('The pending changes are no longer the ones shown. Close this dialog and review them.'));
    };
    const apply = () =>
        confirm({
            title: t('Apply the SDN configuration'),
            action: t('Apply'),
            text: t('Every node checks the changes first. If one fails, the running networks stay as they are.'),
            run: async () => {
                await checkShown();
                const upid = await call('PUT /cluster/sdn');
                follow(upid);
                finished(upid).then(reload, reload); /* the task's dialog shows an error */
            },
        });
    const rollback = () =>
        confirm({
            title: t('Roll back the pending changes'),
            action: t('Roll back'),
            danger: true,
            text: t('All changes that were not applied are discarded, also those of other users.'),
            run: () =>
                checkShown()
                    .then(() => call('POST /cluster/sdn/rollback'))
                    .then(reload),
        });
    const actions = (
        <>
            {changed.length > 0 && (
                <Button writes onClick={rollback}>
                    {t('Roll back')}
                </Button>
            )}
            <Button kind={changed.length > 0 ? 'primary' : undefined} writes onClick={apply}>
                {t('Apply')}
            </Button>
        </>
    );
    return (
        <Card title={t('Pending changes')} actions={actions}>
            {changed.length === 0 && <p class="muted">{t('All changes are applied.')}</p>}
            <First of={changed} n={PENDING_SHOWN}>
                {({ kind, object }) => (
                    <div key={`${kind} ${object.values[kind]}`}>
                        <Change of={object.state} /> {nouns[kind]} <b>{nameOf(kind, object)}</b>{' '}
                        {object.changes.join('; ')}
                    </div>
                )}
            </First>
        </Card>
    );
}

/* ------------------------------------------------------------------ zones, vnets, subnets, controllers */

const column = (key: string, title: string, wide = false): Column<SdnObject> => ({
    key,
    title,
    wide,
    value: ({ values }) => values[key]?.replaceAll('\n', ', '),
});
const flag = (key: string, title: string): Column<SdnObject> => ({
    key,
    title,
    wide: true,
    value: ({ values }) => (values[key] === '1' ? t('yes') : ''),
});

const columnsOf = (kind: Kind): Column<SdnObject>[] =>
    ({
        zone: [
            column('type', t('Type')),
            { key: 'nodes', title: t('Nodes'), value: ({ values }: SdnObject) => values.nodes || t('all') },
            {
                key: 'over',
                title: t('Carried by'),
                wide: true,
                value: ({ values }: SdnObject) => values.bridge ?? values.peers ?? values.controller,
            },
            column('mtu', 'MTU', true),
            column('dhcp', 'DHCP', true),
        ],
        vnet: [
            column('zone', t('Zone')),
            column('tag', t('VLAN or VNI')),
            flag('vlanaware', t('VLAN-aware')),
            column('alias', t('Comment'), true),
        ],
        subnet: [
            column('vnet', t('Vnet')),
            column('gateway', t('Gateway')),
            flag('snat', 'SNAT'),
            column('dhcp-range', t('DHCP ranges'), true),
        ],
        controller: [
            column('type', t('Type')),
            column('asn', 'ASN'),
            column('node', t('Node'), true),
            column('peers', t('Peer addresses'), true),
        ],
    })[kind];

function Objects({ kind, label, sdn, reload }: Props & { kind: Kind; label: string }) {
    const fits = wordFilter(typedFilter());
    const edit = (row: SdnObject) => row.state !== 'deleted' && editObject(kind, sdn, row, reload);
    const buttons = (row: SdnObject) =>
        row.state !== 'deleted' && (
            <span class="row-actions">
                <Button
                    kind="quiet"
                    icon="edit"
                    writes
                    label={t('Edit {key}', { key: nameOf(kind, row) })}
                    onClick={() => edit(row)}
                />
                <Button
                    kind="quiet"
                    icon="trash"
                    writes
                    label={t('Remove {key}', { key: nameOf(kind, row) })}
                    onClick={() => removeObject(kind, row, reload)}
                />
            </span>
        );
    return (
        <>
            <div class="toolbar">
                <Button icon="plus" writes onClick={() => addObject(kind, sdn, reload)}>
                    {t('Add')}
                </Button>
                <Filter label={t('Filter')} />
            </div>
            <Table
                label={label}
                rows={sdn[kind].filter(({ values }) => fits(Object.values({ ...values, digest: '' }).join(' ')))}
                id={(row) => row.values[kind]!}
                sort="name"
                onOpen={edit}
                empty={<p>{t('There are none.')}</p>}
                columns={[
                    { key: 'name', title: t('Name'), value: (row) => nameOf(kind, row) },
                    ...columnsOf(kind),
                    {
                        key: 'state',
                        title: t('State'),
                        width: '8rem',
                        value: (row) => row.state,
                        cell: (row) => <Change of={row.state} />,
                    },
                    { ...ACTIONS_COLUMN, width: '6rem', cell: buttons },
                ]}
            />
        </>
    );
}

/* ------------------------------------------------------------------ status */

/** The cluster's resources have the states. A node with an error is asked for the reason. */
function Status() {
    const rows = [...resources.value.values()].filter((row) => row.type === 'sdn' && !row.id.endsWith('/localnetwork'));
    const failing = nodeNames.value.filter(
        (node) => onlineNodes.value.includes(node) && rows.some((row) => row.node === node && row.status === 'error'),
    );
    const reasons = useLoad(
        async () => {
            const ofNode = async (node: string) =>
                (await call('GET /nodes/{node}/sdn/zones', { node })).map(
                    (row) => [`sdn/${node}/${row.zone}`, row.statusmsg] as const,
                );
            return new Map<string, string | undefined>((await Promise.all(failing.map(ofNode))).flat());
        },
        [failing.join()],
        REFRESH_MS,
    );
    return (
        <Table
            label={t('Status of the zones')}
            rows={rows}
            id={(row) => row.id}
            sort="zone"
            empty={<p>{t('No zone is applied.')}</p>}
            columns={[
                { key: 'zone', title: t('Zone'), width: '9rem', value: (row) => row.id.split('/')[2] },
                { key: 'node', title: t('Node'), width: '12rem', value: (row) => row.node },
                {
                    key: 'state',
                    title: t('State'),
                    width: '9rem',
                    value: (row) => row.status,
                    cell: (row) =>
                        row.status === 'pending' ? <State of="busy" text={t('pending')} /> : <State of={row.status} />,
                },
                {
                    key: 'reason',
                    title: t('Reason'),
                    value: (row) => (row.status === 'error' ? reasons.data?.get(row.id) : ''),
                },
            ]}
        />
    );
}

/* ------------------------------------------------------------------ addresses */

function Addresses({ sdn }: Props) {
    const addresses = useLoad(() => call('GET /cluster/sdn/ipams/{ipam}/status', { ipam: 'pve' }), [], REFRESH_MS);
    const fits = wordFilter(typedFilter());
    const reserve = () =>
        openForm({
            title: t('Reserve an address'),
            action: t('Add'),
            fields: [
                {
                    name: 'vnet',
                    label: t('Vnet'),
                    kind: 'select',
                    needed: true,
                    options: [...new Set(sdn.subnet.map((one) => one.values.vnet!))],
                },
                { name: 'ip', label: t('Address'), needed: true },
                { name: 'mac', label: t('MAC address') },
            ],
            submit: (values) => {
                const zone = sdn.vnet.find((one) => one.values.vnet === values.vnet)?.values.zone;
                return ask('POST /cluster/sdn/vnets/{vnet}/ips', { ...(entered(values) as object), zone }).then(
                    addresses.reload,
                );
            },
        });
    const free = ({ vnet, zone, ip }: { vnet: string; zone: string; ip: string }) =>
        confirm({
            title: t('Remove {key}', { key: ip }),
            action: t('Remove'),
            danger: true,
            text: t('Another NIC may then get the address, even while this one still uses it.'),
            run: () => call('DELETE /cluster/sdn/vnets/{vnet}/ips', { vnet, zone, ip }).then(addresses.reload),
        });
    return (
        <>
            <div class="toolbar">
                <Button icon="plus" writes onClick={reserve}>
                    {t('Add')}
                </Button>
                <Filter label={t('Filter')} />
            </div>
            <Show of={addresses}>
                {(rows) => (
                    <Table
                        label={t('Addresses in use')}
                        rows={rows.filter((row) => fits(Object.values(row).join(' ')))}
                        id={(row) => `${row.zone} ${row.ip}`}
                        sort="ip"
                        empty={<p>{t('There are none.')}</p>}
                        columns={[
                            { key: 'ip', title: t('Address'), value: (row) => row.ip },
                            { key: 'vnet', title: t('Vnet'), value: (row) => row.vnet },
                            { key: 'subnet', title: t('Subnet'), wide: true, value: (row) => row.subnet },
                            {
                                key: 'user',
                                title: t('Used by'),
                                value: (row) => row.vmid ?? 0,
                                cell: (row) =>
                                    row.vmid ? (
                                        <a href={`#/guest/${row.vmid}`}>{`${row.vmid} ${row.hostname ?? ''}`}</a>
                                    ) : row.gateway ? (
                                        t('Gateway')
                                    ) : (
                                        t('reserved')
                                    ),
                            },
                            { key: 'mac', title: t('MAC address'), wide: true, value: (row) => row.mac },
                            {
                                ...ACTIONS_COLUMN,
                                width: '4rem',
                                cell: (row) =>
                                    !row.gateway && (
                                        <Button
                                            kind="quiet"
                                            icon="trash"
                                            writes
                                            label={t('Remove {key}', { key: row.ip })}
                                            onClick={() => free(row)}
                                        />
                                    ),
                            },
                        ]}
                    />
                )}
            </Show>
        </>
    );
}

export function SdnPage({ part }: { part: string | undefined }) {
    const loaded = useLoad(load, [], REFRESH_MS);
    return (
        <Show of={loaded}>
            {(sdn) => {
                const props = { sdn, reload: loaded.reload };
                const objects = (id: string, kind: Kind, title: string) => ({
                    id,
                    title,
                    render: () => <Objects kind={kind} label={title} {...props} />,
                });
                const tabs = [
                    objects('zones', 'zone', t('Zones')),
                    objects('vnets', 'vnet', t('Vnets')),
                    objects('subnets', 'subnet', t('Subnets')),
                    objects('controllers', 'controller', t('SDN controllers')),
                    { id: 'addresses', title: t('Addresses in use'), render: () => <Addresses {...props} /> },
                    { id: 'status', title: t('Status of the zones'), render: () => <Status /> },
                ];
                const shown = tabs.find((tab) => tab.id === part) ?? tabs[0]!;
                return (
                    <>
                        <Tabs minor tabs={tabs} base="/dc/sdn" shown={shown} />
                        <div key={shown.id}>{shown.render()}</div>
                        <Pending {...props} />
                    </>
                );
            }}
        </Show>
    );
}
