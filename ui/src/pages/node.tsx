import { attempt, call } from '../api/call.ts';
import { bytes, dateTime, duration, percent, versionText } from '../core/text.ts';
import { guests, ha, nodes, status } from '../live/store.ts';
import { Button, confirm } from '../parts/dialog.tsx';
import { Charts } from '../parts/chart.tsx';
import { openForm, type Values } from '../parts/form.tsx';
import { Icon } from '../parts/icon.tsx';
import { lazy } from '../parts/lazy.tsx';
import { openMenu } from '../parts/menu.tsx';
import { Card, Facts, Page, Show, useLoad } from '../parts/page.tsx';
import { Preflight } from '../parts/preflight.tsx';
import { Meter, State } from '../parts/status.tsx';
import { ACTIONS_COLUMN, Table } from '../parts/table.tsx';
import { follow } from '../parts/task.tsx';
import { t } from '../words/words.ts';
import { Doings } from './doings.tsx';
import { firewallTab } from './firewall/tab.tsx';
import { openConsole } from './guest-actions.ts';
import { Guests } from './guests.tsx';
import { leaseText, statusText } from './ha.tsx';
import { Links } from './links.tsx';
import { PermissionsOn } from './acl.tsx';
import { Replication } from './replication.tsx';
import { Storages } from './storage.tsx';
import { TaskHistory } from './tasks.tsx';
import { downSince, lossOf, Outcome, useFailovers } from './timeline.tsx';

const NodeNetwork = lazy(async () => (await import('./node-network.tsx')).NodeNetwork);
const NodeDisks = lazy(async () => (await import('./node-disks.tsx')).NodeDisks);
const NodeSystem = lazy(async () => (await import('./node-system.tsx')).NodeSystem);
const NodeJournal = lazy(async () => (await import('./node-journal.tsx')).NodeJournal);

interface NodeStatus {
    uptime: number;
    cpu: number;
    wait?: number;
    loadavg: string[];
    pveversion: string;
    kversion: string;
    cpuinfo: { cpus: number; cores: number; sockets: number; model: string };
    memory: { total: number; used: number };
    swap: { total: number; used: number };
    rootfs: { total: number; used: number };
}

function beginMaintenance(node: string): void {
    const movesAll = (values: Values) => values['all-vms'] === '1';
    openForm({
        title: t('Put {node} into maintenance', { node }),
        action: t('Begin'),
        intro: t('HA VMs migrate to other nodes, live where possible.'),
        fields: [
            { name: 'all-vms', label: t('Also migrate VMs outside HA'), kind: 'check' },
            { name: 'allow-shutdown', label: t('Shut down VMs that cannot migrate'), kind: 'check', when: movesAll },
        ],
        preview: (values) => (
            <Preflight
                action="maintenance"
                id={node}
                all-vms={movesAll(values)}
                allow-shutdown={movesAll(values) && values['allow-shutdown'] === '1'}
                moves
            />
        ),
        submit: async (values) =>
            movesAll(values)
                ? follow(
                      await call('POST /nodes/{node}/evacuate', {
                          node,
                          'allow-shutdown': values['allow-shutdown'] === '1',
                      }),
                  )
                : call('POST /cluster/ha/status/node-maintenance', { node, action: 'enable' }),
    });
}

const endMaintenance = (node: string) =>
    confirm({
        title: t('End the maintenance of {node}', { node }),
        action: t('End'),
        text: <Preflight action="end-maintenance" id={node} moves />,
        run: () => call('POST /cluster/ha/status/node-maintenance', { node, action: 'disable' }),
    });

/** How far a maintenance is. */
function Emptying({ node }: { node: string }) {
    const left = guests.value.filter((guest) => guest.node === node && guest.status === 'running');
    const bare = left.filter((guest) => !guest.hastate).length;
    return (
        <p class={`banner ${left.length > 0 ? 'warn' : 'ok'}`} role="status">
            <Icon name="wrench" />
            {left.length > 0
                ? t('In maintenance, but {n} {n:VM still runs|VMs still run} here; without HA: {bare}.', {
                      n: left.length,
                      bare,
                  })
                : t('In maintenance: no VM runs here any more.')}
        </p>
    );
}

function reboot(node: string, command: 'reboot' | 'shutdown'): void {
    const here = guests.value.filter((row) => row.node === node && row.status === 'running').length;
    const title = command === 'reboot' ? t('Reboot {node}', { node }) : t('Shut {node} down', { node });
    confirm({
        title,
        danger: true,
        action: command === 'reboot' ? t('Reboot') : t('Shutdown'),
        text: (
            <>
                {here > 0 && <p>{t('{n} {n:VM runs|VMs run} there.', { n: here })}</p>}
                <Preflight action={command} id={node} />
            </>
        ),
        run: () => call('POST /nodes/{node}/status', { node, command }),
    });
}

function Lease({ node }: { node: string }) {
    const { data } = useLoad(() => attempt('GET /cluster/ha/status/current'), [node], 5000);
    return <>{leaseText(data?.find((row) => row.id === `lrm:${node}`))}</>;
}

/** Of a node that is down: since when, how it was fenced, where its guests went. */
function Loss({ node }: { node: string }) {
    const list = useFailovers();
    const loss = lossOf(list.data ?? [], node);
    return (
        <Card
            title={t('{node} is down', { node })}
            icon="fenced"
            class="bad-card"
            actions={
                <a class="button" href="#/dc/ha/timeline">
                    {t('Timeline')}
                </a>
            }
        >
            <Show of={list}>
                {() => (
                    <>
                        <Facts
                            of={[
                                [t('Down since'), loss ? dateTime(downSince(loss)) : t('unknown')],
                                [t('Lease'), <Lease node={node} />],
                            ]}
                        />
                        {loss && <Outcome failover={loss} />}
                    </>
                )}
            </Show>
        </Card>
    );
}

function Summary({ node }: { node: string }) {
    const data = useLoad(
        () => call('GET /nodes/{node}/status', { node }) as unknown as Promise<NodeStatus>,
        [node],
        5000,
    );
    const lrm = ha.value.find((row) => row.id === `lrm:${node}`);
    const version = useLoad(() => attempt('GET /nodes/{node}/version', { node }), [node]).data;
    const member = status.value.find((row) => row.name === node);
    return (
        <>
            <div class="grid two">
                <Card title={t('Load')} icon="cpu">
                    <Show of={data}>
                        {(now) => (
                            <Facts
                                of={[
                                    [
                                        t('Processor'),
                                        <Meter
                                            label={t('Processor')}
                                            share={now.cpu}
                                            text={t('{share} of {n} {n:CPU|CPUs}', {
                                                share: percent(now.cpu),
                                                n: now.cpuinfo.cpus,
                                            })}
                                        />,
                                    ],
                                    [
                                        t('Memory'),
                                        <Meter
                                            label={t('Memory')}
                                            share={now.memory.used / now.memory.total}
                                            text={`${bytes(now.memory.used)} / ${bytes(now.memory.total)}`}
                                        />,
                                    ],
                                    [
                                        t('Root disk'),
                                        <Meter
                                            label={t('Root disk')}
                                            share={now.rootfs.used / now.rootfs.total}
                                            text={`${bytes(now.rootfs.used)} / ${bytes(now.rootfs.total)}`}
                                        />,
                                    ],
                                    [
                                        t('Swap'),
                                        now.swap.total > 0 ? (
                                            <Meter
                                                label={t('Swap')}
                                                share={now.swap.used / now.swap.total}
                                                text={`${bytes(now.swap.used)} / ${bytes(now.swap.total)}`}
                                            />
                                        ) : (
                                            t('none')
                                        ),
                                    ],
                                    [t('Load average'), now.loadavg.join('  ')],
                                ]}
                            />
                        )}
                    </Show>
                </Card>
                <Card title={t('Node')} icon="node">
                    <Show of={data}>
                        {(now) => (
                            <Facts
                                of={[
                                    [t('Uptime'), duration(now.uptime)],
                                    [t('Address'), member?.ip],
                                    [t('HA'), lrm && statusText(lrm)],
                                    [t('Lease'), lrm && <Lease node={node} />],
                                    [t('CPUs'), `${now.cpuinfo.cpus} × ${now.cpuinfo.model}`],
                                    [t('Kernel'), now.kversion.replace(/ #.*/, '')],
                                    [
                                        t('Version'),
                                        version && `Quorate ${versionText(version.quorate, version.commit)}`,
                                    ],
                                    ['API', now.pveversion],
                                ]}
                            />
                        )}
                    </Show>
                </Card>
            </div>
            <Links node={node} />
            <Charts of="node" path={`/nodes/${node}`} />
        </>
    );
}

function Services({ node }: { node: string }) {
    const list = useLoad(
        () =>
            call('GET /nodes/{node}/services', { node }) as Promise<
                { service: string; name: string; desc: string; state: string }[]
            >,
        [node],
        10_000,
    );
    const act = (service: string, what: string) =>
        call(`POST /nodes/{node}/services/{service}/${what}`, { node, service }).then(follow).then(list.reload);
    const ask = (service: string, what: string, action: string) =>
        confirm({
            title: `${action}: ${service}`,
            text: t(
                'Without Corosync, the cluster filesystem or its HA services, {node} cannot keep its HA VMs running, and may be reset.',
                { node },
            ),
            action,
            danger: true,
            run: () => act(service, what),
        });
    const vital = (service: string) => /^(corosync|pve-cluster|pve-ha-|quorate-watchdogd)/.test(service);
    const choose = (service: string, what: string, text: string) => ({
        text,
        danger: what === 'stop',
        run: () => (what !== 'start' && vital(service) ? ask(service, what, text) : void act(service, what)),
    });
    return (
        <Show of={list}>
            {(rows) => (
                <Table
                    label={t('Services')}
                    rows={rows}
                    id={(row) => row.service}
                    sort="service"
                    columns={[
                        {
                            key: 'state',
                            title: t('State'),
                            width: '9rem',
                            value: (row) => row.state,
                            cell: (row) => <State of={row.state === 'dead' ? 'stopped' : row.state} />,
                        },
                        { key: 'service', title: t('Service'), width: '14rem', value: (row) => row.service },
                        { key: 'desc', title: t('Description'), value: (row) => row.desc },
                        {
                            ...ACTIONS_COLUMN,
                            width: '4rem',
                            cell: (row) => (
                                <Button
                                    kind="quiet"
                                    icon="more"
                                    label={t('More about {key}', { key: row.service })}
                                    onClick={(event) =>
                                        openMenu(event, [
                                            choose(row.service, 'start', t('Start')),
                                            choose(row.service, 'restart', t('Restart')),
                                            choose(row.service, 'stop', t('Stop')),
                                        ])
                                    }
                                />
                            ),
                        },
                    ]}
                />
            )}
        </Show>
    );
}

export function NodePage({ node, tab }: { node: string; tab: string | undefined }) {
    const row = nodes.value.find((one) => one.node === node);
    const kept =
        row?.hastate === 'maintenance' ||
        ha.value.some((one) => one.id === `lrm:${node}` && one.status.includes('maintenance'));
    if (!row)
        return (
            <div class="empty">
                <p>{t('Node {node} does not exist, or you have no permission to see it.', { node })}</p>
            </div>
        );
    const away = row.status === 'online' ? undefined : t('{node} is down', { node });
    return (
        <Page
            icon="node"
            title={<b>{node}</b>}
            base={`/node/${node}`}
            tab={tab}
            state={<State of={kept && !away ? 'maintenance' : row.status} />}
            actions={
                <>
                    <Button
                        icon="wrench"
                        writes
                        onClick={() => (kept ? endMaintenance(node) : beginMaintenance(node))}
                    >
                        {kept ? t('End maintenance') : t('Maintenance')}
                    </Button>
                    <Button icon="console" off={away} onClick={() => openConsole(undefined, 'shell', node)}>
                        {t('Shell')}
                    </Button>
                    <Button
                        icon="more"
                        label={t('More actions')}
                        onClick={(event) =>
                            openMenu(event, [
                                {
                                    text: t('Reboot'),
                                    icon: 'busy',
                                    danger: true,
                                    off: away,
                                    run: () => reboot(node, 'reboot'),
                                },
                                {
                                    text: t('Shutdown'),
                                    icon: 'power',
                                    danger: true,
                                    off: away,
                                    run: () => reboot(node, 'shutdown'),
                                },
                            ])
                        }
                    />
                </>
            }
            tabs={[
                {
                    id: 'summary',
                    title: t('Summary'),
                    render: () => (
                        <>
                            <Doings node={node} />
                            {kept && !away && <Emptying node={node} />}
                            {row.status === 'offline' ? <Loss node={node} /> : <Summary node={node} />}
                        </>
                    ),
                },
                { id: 'guests', title: t('VMs'), render: () => <Guests node={node} /> },
                { id: 'storage', title: t('Storage'), render: () => <Storages node={node} /> },
                { id: 'disks', title: t('Disks'), render: () => <NodeDisks node={node} /> },
                { id: 'replication', title: t('Replication'), render: () => <Replication node={node} /> },
                { id: 'network', title: t('Network'), render: () => <NodeNetwork node={node} /> },
                firewallTab(node),
                { id: 'system', title: t('System'), render: () => <NodeSystem node={node} /> },
                { id: 'services', title: t('Services'), render: () => <Services node={node} /> },
                { id: 'journal', title: t('Journal'), render: () => <NodeJournal node={node} /> },
                { id: 'tasks', title: t('Task History'), render: () => <TaskHistory node={node} /> },
                { id: 'permissions', title: t('Permissions'), render: () => <PermissionsOn path={`/nodes/${node}`} /> },
            ]}
        />
    );
}
