import { call } from '../api/call.ts';
import { guestState, tagsOf, type Resource } from '../core/resource.ts';
import { bytes, duration } from '../core/text.ts';
import { guestOf, ha, tasks } from '../live/store.ts';
import { Button } from '../parts/dialog.tsx';
import { Charts } from '../parts/chart.tsx';
import { Icon } from '../parts/icon.tsx';
import { openMenu } from '../parts/menu.tsx';
import { Card, Facts, Page, Show, useLoad } from '../parts/page.tsx';
import { Meter, State, Tag } from '../parts/status.tsx';
import { watch } from '../parts/task.tsx';
import { openProblem } from '../parts/dialog.tsx';
import { t } from '../words/words.ts';
import { ConsoleTab } from './display.tsx';
import { guestActions, openConsole, power } from './guest-actions.ts';
import { GuestHa, WhyHere } from './guest-ha.tsx';
import { Hardware } from './hardware.tsx';
import { CloudInit, GuestOptions } from './options.tsx';
import { PermissionsOn } from './acl.tsx';
import { Replication } from './replication.tsx';
import { Snapshots } from './snapshots.tsx';
import { TaskHistory } from './tasks.tsx';

interface Current {
    qmpstatus?: string;
    uptime?: number;
    cpu?: number;
    cpus?: number;
    mem?: number;
    maxmem?: number;
    maxdisk?: number;
    agent?: number;
    pid?: number;
    'running-qemu'?: string;
}

function Addresses({ guest }: { guest: Resource }) {
    const { data } = useLoad(
        () =>
            call('GET /nodes/{node}/qemu/{vmid}/agent/network-get-interfaces', {
                node: guest.node!,
                vmid: guest.vmid!,
            }) as Promise<{ result: any[] }>,
        [guest.node],
    );
    const found = data?.result
        .flatMap((port) =>
            port.name === 'lo' ? [] : (port['ip-addresses'] ?? []).map((one: any) => one['ip-address']),
        )
        .filter((one) => !one.startsWith('fe80'));
    return <>{found === undefined ? t('The agent does not answer.') : found.join(', ') || '–'}</>;
}

function Summary({ guest }: { guest: Resource }) {
    const where = { node: guest.node!, vmid: guest.vmid! };
    const current = useLoad(
        () => call('GET /nodes/{node}/qemu/{vmid}/status/current', where) as Promise<Current>,
        [guest.node, guest.status, tasks.value.find((task) => task.id === String(guest.vmid) && task.endtime)?.upid],
        5000,
    );
    const config = useLoad(
        () => call('GET /nodes/{node}/qemu/{vmid}/config', where) as Promise<Record<string, any>>,
        [guest.node],
    );
    const running = guest.status === 'running';
    return (
        <>
            <div class="grid two">
                <Card title={t('State')} icon="guest">
                    <Show of={current}>
                        {(now) => (
                            <Facts
                                of={[
                                    [
                                        t('State'),
                                        <State
                                            of={now.qmpstatus === 'paused' ? 'paused' : guestState(guest)}
                                            text={
                                                now.qmpstatus &&
                                                ![guest.status, guest.qmpstatus, 'paused'].includes(now.qmpstatus)
                                                    ? now.qmpstatus
                                                    : undefined
                                            }
                                        />,
                                    ],
                                    [t('Node'), <a href={`#/node/${guest.node}`}>{guest.node}</a>],
                                    [t('Uptime'), running ? duration(now.uptime) : undefined],
                                    [
                                        t('Processor'),
                                        running ? (
                                            <Meter
                                                label={t('Processor')}
                                                share={now.cpu}
                                                text={t('{share} of {n} {n:core|cores}', {
                                                    share: `${((now.cpu ?? 0) * 100).toFixed(0)} %`,
                                                    n: now.cpus,
                                                })}
                                            />
                                        ) : (
                                            t('{n} cores', { n: now.cpus })
                                        ),
                                    ],
                                    [
                                        t('Memory'),
                                        running ? (
                                            <Meter
                                                label={t('Memory')}
                                                share={(now.mem ?? 0) / (now.maxmem ?? 1)}
                                                text={`${bytes(now.mem)} / ${bytes(now.maxmem)}`}
                                            />
                                        ) : (
                                            bytes(now.maxmem)
                                        ),
                                    ],
                                    [t('Boot disk'), bytes(now.maxdisk)],
                                    [t('Addresses'), running && now.agent ? <Addresses guest={guest} /> : undefined],
                                    [t('QEMU'), now['running-qemu']],
                                ]}
                            />
                        )}
                    </Show>
                </Card>
                <WhyHere guest={guest} />
            </div>
            <Card title={t('Notes')} icon="edit">
                <Show of={config}>
                    {(data) => (
                        <p class="notes">
                            {data.description ?? (
                                <span class="muted">{t('None. They can be written under Options.')}</span>
                            )}
                        </p>
                    )}
                </Show>
            </Card>
            <Charts of="guest" path={`/nodes/${guest.node}/qemu/${guest.vmid}`} />
        </>
    );
}

export function GuestPage({ vmid, tab }: { vmid: number; tab: string | undefined }) {
    const guest = guestOf(vmid);
    if (!guest)
        return (
            <div class="empty">
                <Icon name="unknown" />
                <p>{t('There is no guest {vmid}, or you may not see it.', { vmid })}</p>
                <a href="#/dc/guests">{t('All guests')}</a>
            </div>
        );
    const running = guest.status === 'running';
    const service = ha.value.find((row) => row.sid === `vm:${vmid}`);
    return (
        <Page
            key={vmid}
            icon={guest.template ? 'template' : 'guest'}
            title={
                <>
                    {vmid} <b>{guest.name}</b>
                </>
            }
            base={`/guest/${vmid}`}
            tab={tab}
            state={
                <>
                    <State of={guestState(guest)} />
                    {guest.lock && <State of="busy" text={t('locked: {lock}', { lock: guest.lock })} />}
                    <span class="muted">{t('on {node}', { node: guest.node })}</span>
                    {service && (
                        <span class="state ok">
                            <Icon name="shield" />
                            {t('HA')}
                        </span>
                    )}
                    {tagsOf(guest).map((tag) => (
                        <Tag key={tag} name={tag} />
                    ))}
                </>
            }
            actions={
                <>
                    {running ? (
                        <Button
                            icon="power"
                            writes
                            onClick={() =>
                                guestActions(guest)
                                    .find((action) => action.icon === 'power')!
                                    .run()
                            }
                        >
                            {t('Shutdown')}
                        </Button>
                    ) : (
                        <Button
                            icon="running"
                            writes
                            off={guest.template ? t('A template cannot run') : undefined}
                            onClick={() => void power(guest, 'start').then(watch, openProblem)}
                        >
                            {t('Start')}
                        </Button>
                    )}
                    <Button
                        icon="console"
                        off={!running && t('The guest is off')}
                        onClick={() => openConsole(guest, 'kvm')}
                    >
                        {t('Console')}
                    </Button>
                    <Button
                        icon="migrate"
                        writes
                        onClick={() =>
                            guestActions(guest)
                                .find((action) => action.icon === 'migrate')!
                                .run()
                        }
                    >
                        {t('Migrate')}
                    </Button>
                    <Button
                        icon="more"
                        label={t('More actions')}
                        onClick={(event) => openMenu(event, guestActions(guest))}
                    />
                </>
            }
            tabs={[
                { id: 'summary', title: t('Summary'), render: () => <Summary guest={guest} /> },
                { id: 'console', title: t('Console'), render: () => <ConsoleTab guest={guest} /> },
                { id: 'hardware', title: t('Hardware'), render: () => <Hardware guest={guest} /> },
                { id: 'cloud-init', title: t('Cloud-Init'), render: () => <CloudInit guest={guest} /> },
                { id: 'options', title: t('Options'), render: () => <GuestOptions guest={guest} /> },
                { id: 'snapshots', title: t('Snapshots'), render: () => <Snapshots guest={guest} /> },
                { id: 'replication', title: t('Replication'), render: () => <Replication guest={vmid} /> },
                { id: 'ha', title: t('HA'), render: () => <GuestHa guest={guest} /> },
                { id: 'tasks', title: t('Task History'), render: () => <TaskHistory node={guest.node!} vmid={vmid} /> },
                { id: 'permissions', title: t('Permissions'), render: () => <PermissionsOn path={`/vms/${vmid}`} /> },
            ]}
        />
    );
}
