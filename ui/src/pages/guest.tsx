import { call } from '../api/call.ts';
import { guestState, isStuck, tagsOf, type Resource } from '../core/resource.ts';
import { bytes, duration, later } from '../core/text.ts';
import { outcome } from '../core/upid.ts';
import { armed, guestOf, ha, tasks, type Task } from '../live/store.ts';
import { Button } from '../parts/dialog.tsx';
import { Charts } from '../parts/chart.tsx';
import { Icon } from '../parts/icon.tsx';
import { lazy } from '../parts/lazy.tsx';
import { openMenu } from '../parts/menu.tsx';
import { Card, Facts, Page, Show, useLoad } from '../parts/page.tsx';
import { Meter, State, Tag } from '../parts/status.tsx';
import { openTask, taskText, watch } from '../parts/task.tsx';
import { openProblem } from '../parts/dialog.tsx';
import { t } from '../words/words.ts';
import { ConsoleTab } from './display.tsx';
import { VmEvidence } from './evidence.tsx';
import { firewallTab } from './firewall/tab.tsx';
import { guestActions, mayBeUnlocked, openConsole, power, unlock, unlockRefusal } from './guest-actions.ts';
import { GuestHa, WhyHere } from './guest-ha.tsx';
import { Hardware } from './hardware.tsx';
import { CloudInit, GuestOptions } from './options.tsx';
import { PermissionsOn } from './acl.tsx';
import { Replication } from './replication.tsx';
import { Snapshots } from './snapshots.tsx';

const Events = lazy(async () => (await import('./activity.tsx')).Events);
const ConfigHistory = lazy(async () => (await import('./config-history.tsx')).ConfigHistory);
const Backups = lazy(async () => (await import('./backups.tsx')).Backups);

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
    confinement?: string;
    'confinement-reason'?: string;
}

function confinement(now: Current): string | undefined {
    const levels: Record<string, string> = { full: t('full'), partial: t('partial'), none: t('none') };
    return now.confinement && [levels[now.confinement], now['confinement-reason']].filter(Boolean).join(': ');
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
    return <>{found === undefined ? t('The agent does not respond.') : found.join(', ') || '–'}</>;
}

const HALTS: Record<string, string> = {
    'io-error': later(
        'It is paused because its storage is full or has failed. Nothing is lost: free space or fix the storage, and it resumes within a minute.',
    ),
    paused: later('It is paused and does not respond until it is resumed.'),
    suspended: later('The guest OS has suspended itself and does not respond until it is resumed.'),
};

/** What keeps a guest from its work, and the way out. */
function Hindrances({ guest }: { guest: Resource }) {
    const own = tasks.value.filter((task) => task.id === String(guest.vmid) && !/^(vnc|term)proxy$/.test(task.type));
    const owner = own.find((task) => !task.endtime);
    const failed = own[0]?.endtime && outcome(own[0].status) === 'error' ? own[0] : undefined;
    const log = (task: Task) => <Button onClick={() => openTask(task.upid)}>{t('Log')}</Button>;
    return (
        <>
            {guest.qmpstatus && (
                <p class={`banner ${isStuck(guest) ? 'bad' : 'warn'}`} role="status">
                    <Icon name="paused" />
                    <span class="space">
                        {HALTS[guest.qmpstatus]
                            ? t(HALTS[guest.qmpstatus]!)
                            : t('It is halted ({state}): check its console, then reset it.', {
                                  state: guest.qmpstatus,
                              })}
                    </span>
                    {HALTS[guest.qmpstatus] && (!guest.lock || guest.lock === 'live-restore') && (
                        <Button icon="running" writes onClick={() => void power(guest, 'resume').then(watch)}>
                            {t('Resume')}
                        </Button>
                    )}
                </p>
            )}
            {guest.lock && guest.lock !== 'suspended' && (
                <p class="banner warn" role="status">
                    <Icon name="key" />
                    <span class="space">
                        {guest.lock === 'live-restore'
                            ? t(
                                  'Its live restore is not complete. The copy continues while it runs; until then it cannot migrate or fail over.',
                              )
                            : guest.lock === 'rehearsal'
                              ? t('It only tests a backup, and is removed afterwards.')
                              : owner
                                ? t('It is locked until this task of {user} ends: {task}', {
                                      user: owner.user,
                                      task: taskText(owner),
                                  })
                                : t('It is locked, but no task of it is running.')}
                    </span>
                    {owner && log(owner)}
                    {!owner && mayBeUnlocked(guest) && (
                        <Button icon="key" writes off={unlockRefusal(guest)} onClick={() => unlock(guest)}>
                            {t('Unlock')}
                        </Button>
                    )}
                </p>
            )}
            {failed && (
                <p class="banner bad" role="status">
                    <Icon name="error" />
                    <span class="space wrap">
                        {t('{task} has failed: {why}', { task: taskText(failed), why: failed.status })}
                    </span>
                    {log(failed)}
                </p>
            )}
        </>
    );
}

function Summary({ guest }: { guest: Resource }) {
    const where = { node: guest.node!, vmid: guest.vmid! };
    const current = useLoad(
        () => call('GET /nodes/{node}/qemu/{vmid}/status/current', where) as Promise<Current>,
        [
            guest.node,
            guest.status,
            guest.qmpstatus,
            tasks.value.find((task) => task.id === String(guest.vmid) && task.endtime)?.upid,
        ],
        5000,
    );
    const config = useLoad(
        () => call('GET /nodes/{node}/qemu/{vmid}/config', where) as Promise<Record<string, any>>,
        [guest.node],
    );
    const running = guest.status === 'running';
    return (
        <>
            <Hindrances guest={guest} />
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
                                            t('{n} {n:core|cores}', { n: now.cpus })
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
                                    [t('Confinement'), confinement(now)],
                                ]}
                            />
                        )}
                    </Show>
                </Card>
                <WhyHere guest={guest} />
            </div>
            <VmEvidence guest={guest} />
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
                <p>{t('VM {vmid} does not exist, or you have no permission to see it.', { vmid })}</p>
                <a href="#/dc/guests">{t('All VMs')}</a>
            </div>
        );
    const running = guest.status === 'running';
    const disarmed = armed.value?.startsWith('disarm');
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
                    {service && service.state !== 'ignored' && (
                        <span class={`state ${disarmed ? 'warn' : 'ok'}`}>
                            <Icon name={disarmed ? 'shieldOff' : 'shield'} />
                            {t('HA')}
                            {disarmed && `: ${t('disarmed')}`}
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
                        off={!running && t('The VM is stopped')}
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
                { id: 'backups', title: t('Backups'), render: () => <Backups guest={guest} /> },
                { id: 'snapshots', title: t('Snapshots'), render: () => <Snapshots guest={guest} /> },
                { id: 'replication', title: t('Replication'), render: () => <Replication guest={vmid} /> },
                firewallTab(guest.node, vmid),
                { id: 'ha', title: t('HA'), render: () => <GuestHa guest={guest} /> },
                { id: 'tasks', title: t('Events'), render: () => <Events vmid={vmid} /> },
                { id: 'changes', title: t('Change History'), render: () => <ConfigHistory vmid={vmid} /> },
                { id: 'permissions', title: t('Permissions'), render: () => <PermissionsOn path={`/vms/${vmid}`} /> },
            ]}
        />
    );
}
