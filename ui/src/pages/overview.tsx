import { attempt, call } from '../api/call.ts';
import { bytes, duration, few, shortTime } from '../core/text.ts';
import {
    armed,
    cluster,
    guests,
    ha,
    lastVote,
    nodes,
    now,
    onlineNodes,
    quorate,
    replications,
    resources,
    safety,
    status,
    storages,
} from '../live/store.ts';
import { isMissing, isStuck, nodeState, type Resource } from '../core/resource.ts';
import type { Statement } from '../core/safety.ts';
import { Card, useLoad } from '../parts/page.tsx';
import { Meter, State } from '../parts/status.tsx';
import { Button } from '../parts/dialog.tsx';
import { reasonOf, said, t } from '../words/words.ts';
import { consequences } from './what-if.tsx';
import { Doings } from './doings.tsx';
import { Verdict } from './findings.tsx';
import { protect } from './protect.tsx';
import { Rooms } from './rooms.tsx';
import { downSince, lossOf, useFailovers, type Failover } from './timeline.tsx';

const BARE = 20;

interface WhatIf {
    quorate: number;
    /** absent: only what would be left without a place is known */
    moves?: { sid: string; to: string; action: string }[];
    unplaced: { sid: string; statement: Statement }[];
    time?: { seconds: number };
}

function restartsText({ moves, unplaced, time }: WhatIf, protectedHere: number): string | undefined {
    const placed = protectedHere - unplaced.length;
    if (moves === undefined) return placed > 0 ? t('{n} {n:restarts|restart} elsewhere', { n: placed }) : undefined;
    /* What is off is only noted down elsewhere. A second move of a VM is a migration after its start. */
    const off = new Set(ha.value.filter((row) => row.request_state !== 'started').map((row) => row.sid));
    const starts = moves
        .filter((move, n) => !off.has(move.sid) && moves[n - 1]?.sid !== move.sid)
        .filter((move) => move.action !== 'migrate');
    if (starts.length === 0) return undefined;
    return t('{n} {n:restarts|restart} in about {s} s on {nodes}', {
        n: starts.length,
        s: Math.round(time?.seconds ?? 0),
        nodes: few([...new Set(starts.map((move) => move.to))]),
    });
}

/** One trial costs the manager a moment: beyond this many nodes, what it says of all of them has to do. */
const TRIALS = 8;

/** What follows if @node fails, with @here on it. */
function Forecast({ node, here }: { node: string; here: Resource[] }) {
    const loss = safety.value?.one.losses.find((one) => one.nodes.includes(node));
    const tries = nodes.value.length <= TRIALS && loss?.quorate !== 0;
    const placed = here.map((guest) => `${guest.vmid}${guest.hastate}`).join();
    const { data } = useLoad(
        async () =>
            tries ? ((await attempt('POST /cluster/ha/what-if', { fail: node })) as WhatIf | undefined) : undefined,
        [tries, placed, onlineNodes.value.length, armed.value, loss?.unplaced.length],
    );
    const plan = tries ? data && consequences(data)[0] : safety.value && (loss ?? { quorate: 1, unplaced: [] });
    if (!plan) return <State of="unknown" text={t('unknown')} />;
    if (!plan.quorate)
        return <State of="warn" text={t('No majority would be left: nothing is restarted elsewhere.')} />;
    const running = here.filter((guest) => guest.status === 'running');
    const bare = running.filter((guest) => !guest.hastate).length;
    const down: WhatIf['unplaced'][number] | undefined = plan.unplaced[0];
    const overcommits = safety.value?.one.overcommitted.some((row) => row.nodes.includes(node));
    const doubt = running.length > bare ? recoveryDoubt(node) : undefined;
    const parts = [
        restartsText(plan, running.length - bare),
        down && t('{n} cannot: {why}', { n: plan.unplaced.length, why: reasonOf(down.statement) }),
        overcommits && t('memory would be overcommitted'),
        doubt !== undefined && t('not certain: {why}', { why: said(doubt) }),
        bare > 0 && t('{n} without HA {n:stays|stay} down', { n: bare }),
    ];
    const text = parts.filter(Boolean).join('; ') || t('Nothing under HA runs there.');
    return (
        <>
            {down || overcommits || doubt ? <State of="warn" text={text} /> : text}
            {!tries && running.length > bare && (
                <>
                    {' '}
                    <a class="underlined" href={`#/dc/ha/what-if?fail=${node}`}>
                        {t('Failover plan')}
                    </a>
                </>
            )}
        </>
    );
}

/** Why the recovery of the node's VMs may not work as predicted. */
function recoveryDoubt(node: string): string | undefined {
    const risk = safety.value?.one.risks.find((row) => row.nodes.includes(node));
    return risk ? `${risk.sid}: ${risk.why}` : safety.value?.doubts[0];
}

/** Of a node that is down: since when, and what has become of its guests. */
function Aftermath({ loss, here }: { loss: Failover | undefined; here: Resource[] }) {
    const went = (loss?.services ?? []).filter(({ placed_s }) => placed_s !== undefined);
    const bare = here.filter((guest) => !guest.hastate && !guest.template).length;
    const parts = [
        loss ? t('down since {time}', { time: shortTime(downSince(loss), now.value) }) : t('down'),
        went.length > 0 &&
            t('{n} went to {nodes} after {time}', {
                n: went.length,
                nodes: [...new Set(went.map((one) => one.to))].join(', '),
                time: duration(went.at(-1)!.placed_s! - downSince(loss!)),
            }),
        bare > 0 && t('{n} without HA {n:stays|stay} down', { n: bare }),
    ];
    return <State of="offline" text={parts.filter(Boolean).join('; ')} />;
}

function NodeRow({ node, here, failovers }: { node: Resource; here: Resource[]; failovers: readonly Failover[] }) {
    const name = node.node!;
    return (
        <tr>
            <td>
                <a class="with-state" href={`#/node/${name}`}>
                    <State of={nodeState(node)} bare /> {name}
                </a>
            </td>
            <td class="if-wide">
                <Meter label={t('Processor')} share={node.cpu} />
            </td>
            <td class="if-wide">
                <Meter label={t('Memory')} share={(node.mem ?? NaN) / (node.maxmem ?? NaN)} />
            </td>
            <td class="numeric if-wide">{here.filter((guest) => guest.status === 'running').length}</td>
            <td class="plan">
                {node.status === 'unknown' ? (
                    <State of="offline" text={t('does not respond')} />
                ) : node.status !== 'online' ? (
                    <Aftermath loss={lossOf(failovers, name)} here={here} />
                ) : quorate.value === undefined ? (
                    <State of="unknown" text={t('unknown')} />
                ) : cluster.value === undefined ? (
                    t('Nothing takes over: there is no cluster.')
                ) : !quorate.value ? (
                    t('Nothing takes over: there is no quorum.')
                ) : armed.value?.startsWith('disarm') ? (
                    t('Nothing takes over: HA is disarmed.')
                ) : (
                    <Forecast node={name} here={here} />
                )}
            </td>
        </tr>
    );
}

function Losses() {
    const failovers = useFailovers(onlineNodes.value.length < nodes.value.length).data ?? [];
    const byNode = new Map(nodes.value.map((node) => [node.node, [] as Resource[]]));
    for (const guest of guests.value) byNode.get(guest.node)?.push(guest);
    /* What is down must not be the thirtieth row. */
    const rows = [...nodes.value].sort((a, b) => Number(a.status === 'online') - Number(b.status === 'online'));
    return (
        <Card
            title={t('If a node fails now')}
            icon="node"
            actions={
                <a class="button" href="#/dc/ha/what-if">
                    {t('What if…')}
                </a>
            }
        >
            <div class="table">
                <table aria-label={t('If a node fails now')}>
                    <thead>
                        <tr>
                            <th>{t('Node')}</th>
                            <th class="if-wide">{t('Processor')}</th>
                            <th class="if-wide">{t('Memory')}</th>
                            <th class="numeric if-wide">{t('VMs')}</th>
                            <th>{t('If it fails now')}</th>
                        </tr>
                    </thead>
                    <tbody>
                        {rows.map((node) => (
                            <NodeRow key={node.id} node={node} here={byNode.get(node.node)!} failovers={failovers} />
                        ))}
                    </tbody>
                </table>
            </div>
        </Card>
    );
}

function Votes() {
    const online = status.value.filter((row) => row.type === 'node' && row.online).length;
    const all = cluster.value?.nodes ?? 1;
    const here = t('{n} of {all} nodes are online', { n: online, all });
    /* With a witness, half of the nodes is enough: the manager has tried it. */
    const spare = lastVote.value ? 0 : Math.max(online - (Math.floor(all / 2) + 1), safety.value ? 1 : 0);
    return (
        <Card title={t('Quorum')} icon="cluster">
            <p class="big">
                {quorate.value === undefined ? (
                    <State of="unknown" />
                ) : quorate.value ? (
                    <State of={online < all ? 'warn' : 'ok'} text={here} />
                ) : (
                    <State of="error" text={t('No quorum')} />
                )}
            </p>
            {quorate.value !== undefined && (
                <p class="muted">
                    {cluster.value === undefined
                        ? t('Single node.')
                        : !quorate.value
                          ? here
                          : spare > 0
                            ? t('{n} more may fail.', { n: spare })
                            : t('No further node may fail.')}
                </p>
            )}
        </Card>
    );
}

function Readiness() {
    /* One that HA ignores is on its list, and yet on its own. */
    const n = ha.value.filter((row) => row.type === 'service' && row.state !== 'ignored').length;
    if (armed.value?.startsWith('disarm')) return <State of="warn" text={t('disarmed')} />;
    if (quorate.value === false) return <State of="error" text={t('cannot act')} />;
    if (armed.value === undefined) return <State of="unknown" />;
    const troubled = ha.value.some((row) => /^(error|fence|recovery)/.test(row.state ?? ''));
    if (n > 0 && (troubled || safety.value?.one.ok !== 1 || cluster.value === undefined))
        return <State of="warn" text={t('{n} {n:VM|VMs} under HA', { n })} />;
    return <State of={n > 0 ? 'ok' : 'idle'} text={t('{n} {n:VM|VMs} protected', { n })} />;
}

function Protection() {
    const bare = guests.value.filter((guest) => guest.status === 'running' && !guest.hastate && !guest.template);
    return (
        <Card
            title={t('High availability')}
            icon="shield"
            actions={
                armed.value?.startsWith('disarm') && (
                    <Button kind="primary" writes onClick={() => void call('POST /cluster/ha/status/arm-ha')}>
                        {t('Arm')}
                    </Button>
                )
            }
        >
            <p class="big">
                <Readiness />
            </p>
            {bare.length === 0 ? (
                <p class="muted">{t('All running VMs are under HA.')}</p>
            ) : (
                <details>
                    <summary>{t('{n} running {n:VM is|VMs are} not protected', { n: bare.length })}</summary>
                    <ul class="rows">
                        {bare.slice(0, BARE).map((guest) => (
                            <li key={guest.id}>
                                <a href={`#/guest/${guest.vmid}`}>
                                    {guest.vmid} {guest.name}
                                </a>
                                <Button writes onClick={() => protect(guest)}>
                                    {t('Protect')}
                                </Button>
                            </li>
                        ))}
                    </ul>
                    {bare.length > BARE && (
                        <a class="more" href="#/dc/guests?q=ha:none+status:running">
                            {t('{n} more', { n: bare.length - BARE })}
                        </a>
                    )}
                </details>
            )}
        </Card>
    );
}

function Running() {
    const all = guests.value.filter((guest) => !guest.template);
    const missing = all.filter(isMissing).length;
    const still = all.filter((guest) => guest.qmpstatus !== undefined);
    const stuck = still.filter(isStuck).length;
    const unknown = all.filter((guest) => guest.status === 'unknown' && !isMissing(guest)).length;
    const notes = [
        missing > 0 && t('{n} should run but {n:does|do} not', { n: missing }),
        stuck > 0 && t('{n} {n:is|are} halted', { n: stuck }),
        still.length > stuck && t('{n} {n:is|are} paused', { n: still.length - stuck }),
        unknown > 0 && t('{n} {n:has|have} an unknown state', { n: unknown }),
    ].filter(Boolean);
    const running = all.filter((guest) => guest.status === 'running').length - still.length;
    const text = t('{n} of {all} run', { n: running, all: all.length });
    return (
        <Card title={t('VMs')} icon="guest">
            <p class="big">
                <a href="#/dc/guests">
                    <State of={missing + stuck > 0 ? 'error' : notes.length > 0 ? 'warn' : 'ok'} text={text} />
                </a>
            </p>
            <p class="muted">
                {notes.length > 0 ? (
                    <a href="#/dc/guests">{notes.join(', ')}</a>
                ) : (
                    t('All VMs that should run are running.')
                )}
            </p>
        </Card>
    );
}

function Space() {
    const seen = new Set<string>();
    const own = storages.value.filter(
        (row) => row.maxdisk && !(row.shared && (seen.has(row.storage!) || !seen.add(row.storage!))),
    );
    const used = own.reduce((sum, row) => sum + (row.disk ?? 0), 0);
    const all = own.reduce((sum, row) => sum + (row.maxdisk ?? 0), 0);
    const away = storages.value.filter(
        (row) => row.status !== 'available' && onlineNodes.value.includes(row.node!),
    ).length;
    return (
        <Card title={t('Storage')} icon="storage">
            <p class="big">
                <Meter
                    label={t('Storage')}
                    share={used / all}
                    text={t('{used} of {all}', { used: bytes(used), all: bytes(all) })}
                />
            </p>
            <p class="muted">
                {away > 0 ? t('{n} {n:does|do} not respond.', { n: away }) : t('All respond.')}
                {replications.value.length > 0 &&
                    ` ${t('{n} replication {n:job|jobs}.', { n: replications.value.length })}`}
            </p>
        </Card>
    );
}

/** For whoever has just begun: the way to a cluster, and to a first guest. */
function FirstSteps() {
    if (nodes.value.length > 1 && guests.value.length > 0) return null;
    return (
        <Card title={t('Next steps')} icon="right">
            <ul class="steps">
                {nodes.value.length < 2 && (
                    <li>
                        <a href="#/dc/cluster">
                            {t('Create a cluster: with two more nodes, VMs survive the loss of one.')}
                        </a>
                    </li>
                )}
                {guests.value.length === 0 && <li>{t('Create a virtual machine: the button at the top right.')}</li>}
                {[...resources.value.values()].every((row) => row.type !== 'storage' || !row.shared) && (
                    <li>
                        <a href="#/dc/storage">
                            {t(
                                'Add a storage that all nodes share, or replicate disks: VMs can restart only where their disks are.',
                            )}
                        </a>
                    </li>
                )}
            </ul>
        </Card>
    );
}

export function Overview() {
    return (
        <div class="overview">
            <Verdict />
            <Doings />
            <div class="grid four">
                <Votes />
                <Protection />
                <Running />
                <Space />
            </div>
            <Rooms />
            <Losses />
            <FirstSteps />
        </div>
    );
}
