import { attempt, call, clusterTime } from '../api/call.ts';
import { SYNC_POLL_MS } from '../core/replication.ts';
import type { Statement } from '../core/safety.ts';
import { bytes, byText, later } from '../core/text.ts';
import { query, setQuery } from '../live/route.ts';
import { armed, guestOfSid, guests, ha, nodes, now, quorate, replications, sidText } from '../live/store.ts';
import { Button } from '../parts/dialog.tsx';
import { Icon } from '../parts/icon.tsx';
import { Card, First, Show, useLoad } from '../parts/page.tsx';
import { Meter, State } from '../parts/status.tsx';
import { Table } from '../parts/table.tsx';
import { reasonOf, said, t } from '../words/words.ts';

interface Move {
    sid: string;
    from: string;
    to: string;
    action: string;
    /** what the recovery loses */
    warning?: string;
    /** of a recovery from a synchronous replica */
    'in-sync'?: number;
    /** of a recovery from any replica: its node, and the seconds of writes that it may lack */
    replica?: string;
    loss?: number;
}
/** A VM outside HA, or one on a remaining node without quorum. */
interface Other {
    sid: string;
    node: string;
    outcome: 'down' | 'stays' | 'suspended' | 'killed' | 'runs';
    /** its nodes are those that fail: none if the VM is down already */
    statement?: Statement & { nodes?: string[] };
    reason?: string;
}
export interface Plan {
    /** also covers the VMs that the user may not see; a node of an older release omits it */
    'all-run'?: number | boolean;
    others?: Other[];
    quorate: number | boolean;
    settled: number | boolean;
    pending: Move[];
    moves: Move[];
    unplaced: {
        sid: string;
        node: string;
        why: string;
        statement: Statement;
        replica?: string;
        loss?: number;
        nodes: { node: string; verdict: string; text: string }[];
    }[];
    /** of nodes that go into maintenance: who cannot leave */
    staying?: { sid: string; node: string }[];
    rules: { rule: string; text: string }[];
    nodes: {
        node: string;
        state: string;
        services?: number;
        services_after?: number;
        memory: number;
        memory_after: number;
        max_memory?: number;
        /** max_memory less the reserve for the host */
        vm_memory?: number;
    }[];
    overcommitted?: { node: string }[];
    /** facts that are missing or stale */
    unknown?: string[];
    /** how the failure harms the VMs of the remaining nodes */
    warning?: string;
    time?: { seconds: number; parts: { what: string; seconds: number }[] };
}

const CAUSES: Record<string, string> = {
    recover: later('restarted, because its node is lost'),
    migrate: later('migrated live'),
    relocate: later('stopped, moved and started'),
    start: later('started'),
};

const OUTCOMES: Record<Other['outcome'], [shape: string, where: string, why: string]> = {
    down: ['error', later('nowhere'), ''],
    stays: ['warn', later('stays'), later('HA does not manage it')],
    suspended: ['error', later('is suspended'), later('until the cluster has quorum again')],
    killed: ['error', later('is killed'), ''],
    runs: ['warn', later('keeps running'), later('without quorum, it cannot be restarted, migrated or changed')],
};

const REFRESH_MS = 10_000;
const VALID_S = 45;

function SyncNote({ inSync }: { inSync: number | undefined }) {
    if (inSync === undefined) return null;
    return (
        <small>
            {inSync ? (
                <State of="ok" text={t('Its replica is in sync: no write is lost.')} />
            ) : (
                <State of="warn" text={t('Its replica is not in sync: recent writes are lost.')} />
            )}
        </small>
    );
}

function LossNote({ node, seconds }: { node: string | undefined; seconds: number | undefined }) {
    if (!node || !seconds) return null;
    return <small>{t('The replica on {node} lacks at most {seconds} s of writes.', { node, seconds })}</small>;
}

const EXPLAINED = 4; /* each is a question to the manager */

/** Who cannot leave a node, and what the manager says of the others. */
function Staying({ sid }: { sid: string }) {
    const { data } = useLoad(() => attempt('GET /cluster/ha/explain/{sid}', { sid }), [sid]);
    const others = ((data?.nodes ?? []) as { node: string; text: string }[]).filter(({ node }) => node !== data?.node);
    return (
        <p>
            <State of="warn" text={t('{guest} stays: no other node may take it', { guest: sidText(sid) })} />
            {byText(others).map(({ nodes, text }) => (
                <small key={nodes} class="detail">
                    {nodes}: {said(text)}
                </small>
            ))}
        </p>
    );
}

const AllStaying = ({ plan }: { plan: Plan }) => (
    <First of={plan.staying ?? []} n={EXPLAINED}>
        {({ sid }) => <Staying key={sid} sid={sid} />}
    </First>
);

/** Who has no place as things are is no consequence of what is tried. Returns: the plan without them, and how many. */
export function consequences<P extends { unplaced: { sid: string }[] }>(plan: P): [P, number] {
    const unplaced = plan.unplaced.filter(({ sid }) => !guestOfSid(sid)?.hastate?.startsWith('recovery'));
    return [{ ...plan, unplaced }, plan.unplaced.length - unplaced.length];
}

/** A prediction, and the question and the state of the cluster that it was made for. */
interface Prediction {
    plan: Plan;
    basis: string;
    at_s: number;
}

/** @before: the VMs that are down already */
function headline(plan: Plan, down: number, before: number): string {
    if (!plan.quorate) return t('No majority would be left: nothing is restarted elsewhere.');
    if (down > 0) return t('{n} {n:VM|VMs} would stay down', { n: down });
    if (before > 0) return t('No further VM would stay down');
    return plan['all-run'] ? t('All running VMs would run again') : t('VMs that are not listed here may stay down');
}

function Outcome({ of: { plan: whole, at_s }, isCurrent }: { of: Prediction; isCurrent: boolean }) {
    if (!isCurrent || now.value - at_s > VALID_S)
        return (
            <div class="verdict unknown" role="status">
                <Icon name="unknown" />
                <div>
                    <h2>{t('This prediction is out of date')}</h2>
                </div>
            </div>
        );
    const [plan, unplacedBefore] = consequences(whole);
    const { overcommitted = [], unknown = [], others = [] } = plan;
    const outside = others.filter(({ outcome }) => outcome === 'down');
    const outsideBefore = outside.filter(({ statement }) => statement?.nodes?.length === 0).length;
    const before = unplacedBefore + outsideBefore;
    const down = plan.unplaced.length + outside.length - outsideBefore;
    const staying = (plan.staying?.length ?? 0) + others.length - outside.length;
    const hasCaution = !plan['all-run'] || !!plan.warning || staying + overcommitted.length + unknown.length > 0;
    const level = down > 0 || !plan.quorate ? 'bad' : hasCaution ? 'warn' : 'ok';
    return (
        <div class={`verdict ${level}`}>
            <Icon name={level === 'bad' ? 'error' : level === 'warn' ? 'warn' : 'shield'} />
            <div>
                <h2>{headline(plan, down, before)}</h2>
                {before > 0 && <p>{t('{n} {n:VM has|VMs have} no node in the current state.', { n: before })}</p>}
                {overcommitted.map(({ node }) => (
                    <p key={node}>{t('The memory of {node} would be overcommitted.', { node })}</p>
                ))}
                {plan.warning && <p>{said(plan.warning)}</p>}
                {unknown.map((text) => (
                    <p key={text}>{t('not certain: {why}', { why: said(text) })}</p>
                ))}
                {!!plan.time?.parts.length && plan.moves.length > 0 && (
                    <p>
                        {t('After about {s} s: {parts}', {
                            s: Math.round(plan.time.seconds),
                            parts: plan.time.parts
                                .map((part) => `${said(part.what)} (${part.seconds.toFixed(1)} s)`)
                                .join('; '),
                        })}
                    </p>
                )}
            </div>
        </div>
    );
}

function Result({ of: prediction, isCurrent, command }: { of: Prediction; isCurrent: boolean; command: string }) {
    const [plan] = consequences(prediction.plan);
    const off = new Set(ha.value.filter((row) => row.request_state !== 'started').map((row) => row.sid));
    const causeOf = ({ sid, action }: Move) =>
        off.has(sid) ? t('stays stopped, and is assigned to that node') : t(CAUSES[action] ?? action);
    const rows = [
        ...plan.unplaced.map((one) => ({
            sid: one.sid,
            from: one.node,
            to: t('nowhere'),
            shape: 'error',
            text: reasonOf(one.statement) ?? said(one.why),
            'in-sync': undefined,
            replica: one.replica,
            loss: one.loss,
            more: plan.quorate ? one.nodes : [],
        })),
        ...(plan.others ?? []).map(({ sid, node, outcome, statement, reason }) => {
            const [shape, where, why] = OUTCOMES[outcome];
            return {
                sid,
                from: node,
                to: t(where),
                shape,
                text: why ? t(why) : ((statement && reasonOf(statement)) ?? said(reason ?? '')),
                'in-sync': undefined,
                replica: undefined,
                loss: undefined,
                more: [],
            };
        }),
        ...plan.moves.map((move) => ({
            ...move,
            shape: 'recovery',
            text: causeOf(move),
            more: move.warning ? [{ node: move.to, verdict: 'chosen', text: move.warning }] : [],
        })),
    ];
    return (
        <>
            <Outcome of={prediction} isCurrent={isCurrent} />
            <AllStaying plan={plan} />
            {rows.length > 0 && (
                <Table
                    label={t('What would move')}
                    rows={rows}
                    id={(row) => `${row.sid} ${row.from}`}
                    columns={[
                        { key: 'sid', title: t('VM'), value: (row) => row.sid, cell: (row) => sidText(row.sid) },
                        { key: 'from', title: t('From'), width: '8rem', value: (row) => row.from },
                        {
                            key: 'to',
                            title: t('To'),
                            width: '10rem',
                            value: (row) => row.to,
                            cell: (row) => <State of={row.shape} text={row.to} />,
                        },
                        {
                            key: 'why',
                            title: t('Reason'),
                            value: (row) => row.text,
                            cell: (row) => (
                                <>
                                    {row.text}
                                    <SyncNote inSync={row.loss === 0 ? 1 : row['in-sync']} />
                                    <LossNote node={row.replica} seconds={row.loss} />
                                    <First of={byText(row.more)} n={EXPLAINED}>
                                        {({ nodes, text }) => (
                                            <small key={nodes}>
                                                {nodes}: {said(text)}
                                            </small>
                                        )}
                                    </First>
                                </>
                            ),
                        },
                    ]}
                />
            )}
            <Card title={t('Nodes afterwards')} icon="node">
                <Table
                    label={t('Nodes afterwards')}
                    rows={plan.nodes}
                    sort="node"
                    id={(row) => row.node}
                    columns={[
                        { key: 'node', title: t('Node'), value: (row) => row.node },
                        {
                            key: 'services',
                            title: t('VMs'),
                            width: '10rem',
                            numeric: true,
                            value: (row) => row.services_after ?? 0,
                            cell: (row) =>
                                row.services === undefined ? '' : `${row.services} → ${row.services_after ?? 0}`,
                        },
                        {
                            key: 'memory',
                            title: t('Memory assigned'),
                            value: (row) => row.memory_after,
                            cell: (row) =>
                                row.max_memory ? (
                                    <Meter
                                        label={t('Memory')}
                                        share={row.memory_after / (row.vm_memory || row.max_memory)}
                                        text={`${bytes(row.memory)} → ${bytes(row.memory_after)}`}
                                    />
                                ) : (
                                    bytes(row.memory_after)
                                ),
                        },
                    ]}
                />
            </Card>
            <p class="muted">
                {t('The same on the command line:')} <code>{command}</code>{' '}
                <Button
                    kind="quiet"
                    icon="copy"
                    label={t('Copy')}
                    onClick={() => void navigator.clipboard.writeText(command)}
                />
            </p>
        </>
    );
}

export function WhatIf() {
    const list = (name: string) => (query.value.get(name) ?? '').split(',').filter((node) => node !== '');
    const fail = list('fail');
    const maintenance = list('maintenance');
    const toggle = (name: string, chosen: string[], node: string) =>
        setQuery(name, (chosen.includes(node) ? chosen.filter((one) => one !== node) : [...chosen, node]).join(','));
    const asked = fail.length + maintenance.length > 0;
    const basis = JSON.stringify([
        fail,
        maintenance,
        nodes.value.map((row) => [row.node, row.status, row.hastate]),
        quorate.value,
        armed.value,
        ha.value.length,
        guests.value.filter((guest) => guest.status === 'running').length,
    ]);
    const prediction = useLoad(
        async (): Promise<Prediction | undefined> => {
            if (!asked) return undefined;
            const plan = await call('POST /cluster/ha/what-if', {
                fail: fail.join(',') || undefined,
                maintenance: maintenance.join(',') || undefined,
            });
            return { plan: plan as unknown as Plan, basis, at_s: clusterTime() };
        },
        [basis],
        replications.value.some((job) => job.sync) ? SYNC_POLL_MS : REFRESH_MS,
    );
    const isCurrent = prediction.error === undefined && prediction.data?.basis === basis;
    const command = `ha-manager what-if${fail.length > 0 ? ` --fail ${fail.join(',')}` : ''}${maintenance.length > 0 ? ` --maintenance ${maintenance.join(',')}` : ''}`;
    return (
        <>
            <p class="banner info">
                <Icon name="unknown" />
                {t('A prediction from the current state: nothing is changed.')}
            </p>
            <div class="grid trial">
                <Card title={t('What happens to these nodes?')} icon="node">
                    <Table
                        label={t('What happens to these nodes?')}
                        rows={nodes.value}
                        id={(row) => row.id}
                        columns={[
                            {
                                key: 'node',
                                title: t('Node'),
                                value: (row) => row.node,
                                cell: (row) => <State of={row.status} text={row.node} />,
                            },
                            {
                                key: 'fail',
                                title: t('Fails'),
                                value: () => '',
                                cell: (row) => (
                                    <input
                                        type="checkbox"
                                        aria-label={t('{node} fails', { node: row.node })}
                                        checked={fail.includes(row.node!)}
                                        onChange={() => toggle('fail', fail, row.node!)}
                                    />
                                ),
                            },
                            {
                                key: 'maintenance',
                                title: t('Maintenance'),
                                value: () => '',
                                cell: (row) => (
                                    <input
                                        type="checkbox"
                                        aria-label={t('{node} goes into maintenance', { node: row.node })}
                                        checked={maintenance.includes(row.node!)}
                                        onChange={() => toggle('maintenance', maintenance, row.node!)}
                                    />
                                ),
                            },
                        ]}
                    />
                </Card>
                <div>
                    {asked ? (
                        <Show of={prediction}>
                            {(answer) => answer && <Result of={answer} isCurrent={isCurrent} command={command} />}
                        </Show>
                    ) : (
                        <p class="note">{t('Select a node to see the prediction.')}</p>
                    )}
                </div>
            </div>
        </>
    );
}
