import type { JSX } from 'preact';
import { ask, call } from '../api/call.ts';
import { Button, confirm, openProblem } from '../parts/dialog.tsx';
import { asValues, changes, entered, openForm, unchanged, type Values } from '../parts/form.tsx';
import { openMenu } from '../parts/menu.tsx';
import { Card, Show, useLoad } from '../parts/page.tsx';
import { fieldsOf, schemasOf, type Hints } from '../parts/schema-form.ts';
import { State } from '../parts/status.tsx';
import { rowActions, Table } from '../parts/table.tsx';
import { followThen } from '../parts/task.tsx';
import { t } from '../words/words.ts';

interface Interface {
    iface: string;
    type: string;
    active?: number;
    cidr?: string;
    cidr6?: string;
    gateway?: string;
    bridge_ports?: string;
    slaves?: string;
    comments?: string;
}
interface Network {
    rows: Interface[];
    /** the diff that is not applied yet */
    pending: string;
}

async function readNetwork(node: string): Promise<Network> {
    const { data, changes: pending = '' } = await ask('GET /nodes/{node}/network', { node });
    return { rows: data as Interface[], pending };
}

function hintsFor(type: string, rows: Interface[]): Hints {
    const others = rows.map((row) => row.iface);
    const options = rows.filter((row) => row.type !== 'bridge').map((row) => row.iface);
    const ports = { kind: 'many', options, help: undefined } as const;
    const own: Record<string, Hints> = {
        bridge: {
            bridge_ports: { label: t('Ports'), ...ports },
            bridge_vlan_aware: { label: t('VLAN aware'), kind: 'check', help: undefined },
            bridge_vids: { label: t('VLAN IDs'), when: (values) => values.bridge_vlan_aware === '1' },
        },
        bond: {
            slaves: { label: t('Ports'), ...ports },
            bond_mode: {
                label: t('Mode'),
                options: ['active-backup', '802.3ad', 'balance-rr', 'balance-xor', 'balance-tlb', 'balance-alb'],
            },
            'bond-primary': { label: t('Primary port'), when: (values) => values.bond_mode === 'active-backup' },
            bond_xmit_hash_policy: {
                label: t('Hash policy'),
                when: (values) => ['802.3ad', 'balance-xor'].includes(values.bond_mode ?? ''),
            },
        },
        vlan: {
            'vlan-raw-device': { label: t('Parent interface'), kind: 'select', options: others },
            'vlan-id': t('VLAN tag'),
        },
    };
    return {
        ...own[type],
        cidr: 'IPv4/CIDR',
        gateway: { label: t('Gateway (IPv4)'), help: undefined },
        cidr6: 'IPv6/CIDR',
        gateway6: { label: t('Gateway (IPv6)'), help: undefined },
        mtu: { label: 'MTU', help: undefined, placeholder: '1500' },
        autostart: { label: t('Start at boot'), kind: 'check', help: undefined },
        comments: { label: t('Comment'), help: undefined },
    };
}

/** The API separates ports by blanks, and a form by commas. */
const withPorts = (values: Values, separator: string): Values =>
    Object.fromEntries(
        Object.entries(values).map(([name, value]) => [
            name,
            ['bridge_ports', 'slaves'].includes(name) ? value.replace(/[ ,]+/g, separator) : value.trim(),
        ]),
    );

async function edit(node: string, rows: Interface[], type: string, done: () => void, iface?: string): Promise<void> {
    const read = async () =>
        withPorts(asValues(await call('GET /nodes/{node}/network/{iface}', { node, iface: iface! })), ',');
    const others = rows.filter((row) => row.iface !== iface);
    const stem = type === 'bridge' ? 'vmbr' : type;
    const free = Array.from({ length: rows.length + 1 }, (_, n) => `${stem}${n}`).find(
        (one) => !others.some((row) => row.iface === one),
    );
    const values = iface ? await read() : { iface: type === 'vlan' ? '' : free!, autostart: '1' };
    const check = unchanged(read, values);
    const fields = [
        { name: 'iface', label: t('Name'), needed: true, fixed: !!iface },
        ...fieldsOf(await schemasOf('POST /nodes/{node}/network'), hintsFor(type, others)),
    ];
    openForm({
        title: iface ? t('Edit {key}', { key: iface }) : t('Add an interface: {type}', { type }),
        action: iface ? undefined : t('Add'),
        fields,
        values,
        submit: async (now, initial) => {
            const where = { node, type: type as 'bridge', iface: now.iface! };
            if (iface) {
                await check(now, initial);
                await call('PUT /nodes/{node}/network/{iface}', { ...withPorts(changes(now, initial), ' '), ...where });
            } else {
                await call('POST /nodes/{node}/network', {
                    ...withPorts(entered(now, fields) as Values, ' '),
                    ...where,
                });
            }
            done();
        },
    });
}

function Pending({ node, diff, reload }: { node: string; diff: string; reload: () => void }) {
    /* Another administrator's changes must not be applied or discarded unseen. */
    const ifCurrent = async () => {
        if ((await readNetwork(node)).pending === diff) return;
        reload();
        throw new Error(t('The pending changes are no longer those shown. Review them again.'));
    };
    const apply = () =>
        openForm({
            title: t('Apply the network changes of {node}', { node }),
            intro: t('The changes are rolled back if {node} loses a Corosync link, storage or gateway.', { node }),
            action: t('Apply'),
            fields: [
                { name: 'dry', label: t('Only show what would be done'), kind: 'check' },
                {
                    name: 'force',
                    label: t('Keep the changes if connections are lost'),
                    kind: 'check',
                    help: t('A wrong address or port can cut {node} off from the cluster and from this console.', {
                        node,
                    }),
                },
                { name: 'timeout', label: t('Timeout (s)'), kind: 'number', min: 1, max: 600 },
            ],
            submit: async ({ dry, force, timeout }) => {
                await ifCurrent();
                const upid = await call('PUT /nodes/{node}/network', {
                    node,
                    ...(dry === '1' && { 'dry-run': true }),
                    ...(force === '1' && { force: true }),
                    ...(timeout && { timeout: Number(timeout) }),
                });
                followThen(upid, reload);
            },
        });
    const revert = () =>
        confirm({
            title: t('Revert the network changes of {node}', { node }),
            text: t('The pending changes are discarded. The running network stays as it is.'),
            action: t('Revert'),
            run: async () => {
                await ifCurrent();
                await call('DELETE /nodes/{node}/network', { node });
                reload();
            },
        });
    return (
        <Card
            title={t('Pending changes')}
            icon="clock"
            actions={
                <>
                    <Button writes onClick={revert}>
                        {t('Revert')}
                    </Button>
                    <Button kind="primary" writes onClick={apply}>
                        {t('Apply')}
                    </Button>
                </>
            }
        >
            <pre class="log" tabIndex={0}>
                {diff.split('\n').map((line, n) => (
                    <span key={n} class={{ '+': 'ok', '-': 'bad' }[line.charAt(0)]}>{`${line}\n`}</span>
                ))}
            </pre>
        </Card>
    );
}

export function NodeNetwork({ node }: { node: string }): JSX.Element {
    const list = useLoad(() => readNetwork(node), [node]);
    const open = (type: string, iface?: string) =>
        void edit(node, list.data?.rows ?? [], type, list.reload, iface).catch(openProblem);
    const remove = ({ iface }: Interface) =>
        confirm({
            title: t('Remove {key}', { key: iface }),
            text: t('The interface is removed when the pending changes are applied.'),
            action: t('Remove'),
            danger: true,
            run: () => call('DELETE /nodes/{node}/network/{iface}', { node, iface }).then(list.reload),
        });
    const kinds = { bridge: t('Bridge'), bond: 'Bond', vlan: 'VLAN' };
    const additions = Object.entries(kinds).map(([type, text]) => ({ text, run: () => open(type) }));
    return (
        <>
            <div class="toolbar">
                <Button icon="plus" writes onClick={(event) => openMenu(event, additions)}>
                    {t('Add')}
                </Button>
            </div>
            <Show of={list}>
                {({ rows, pending }) => (
                    <>
                        {pending && <Pending node={node} diff={pending} reload={list.reload} />}
                        <Table
                            label={t('Network')}
                            rows={rows}
                            id={(row) => row.iface}
                            sort="iface"
                            onOpen={(row) => open(row.type, row.iface)}
                            columns={[
                                { key: 'iface', title: t('Name'), value: (row) => row.iface },
                                { key: 'type', title: t('Type'), wide: true, value: (row) => row.type },
                                {
                                    key: 'active',
                                    title: t('State'),
                                    wide: true,
                                    value: (row) => row.active,
                                    cell: (row) => <State of={row.active ? 'active' : 'stopped'} />,
                                },
                                { key: 'cidr', title: t('Address'), value: (row) => row.cidr ?? row.cidr6 },
                                { key: 'gateway', title: t('Gateway'), wide: true, value: (row) => row.gateway },
                                {
                                    key: 'ports',
                                    title: t('Ports'),
                                    wide: true,
                                    value: (row) => row.bridge_ports ?? row.slaves,
                                },
                                { key: 'comments', title: t('Comment'), wide: true, value: (row) => row.comments },
                                rowActions<Interface>(
                                    (row) => row.iface,
                                    (row) => open(row.type, row.iface),
                                    remove,
                                ),
                            ]}
                        />
                    </>
                )}
            </Show>
        </>
    );
}
