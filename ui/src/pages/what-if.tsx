import { attempt, call } from '../api/call.ts';
import { SYNC_POLL_MS } from '../core/replication.ts';
import type { Statement } from '../core/safety.ts';
import { bytes, byText, later } from '../core/text.ts';
import { query, setQuery } from '../live/route.ts';
import { guestOfSid, ha, nodes, replications, sidText } from '../live/store.ts';
import { Button } from '../parts/dialog.tsx';
import { Icon } from '../parts/icon.tsx';
import { Card, First, Show, useLoad } from '../parts/page.tsx';
import { Meter, State } from '../parts/status.tsx';
import { Table } from '../parts/table.tsx';
import { said, t } from '../words/words.ts';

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
export interface Plan {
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

function Outcome({ plan, before }: { plan: Plan; before: number }) {
    const { overcommitted = [], unknown = [] } = plan;
    const cautions = before + overcommitted.length + unknown.length + (plan.warning ? 1 : 0);
    const level = plan.unplaced.length > 0 || !plan.quorate ? 'bad' : cautions > 0 ? 'warn' : 'ok';
    return (
        <div class={`verdict ${level}`}>
            <Icon name={level === 'bad' ? 'error' : level === 'warn' ? 'warn' : 'shield'} />
            <div>
                <h2>
                    {!plan.quorate
                        ? t('No majority would be left: nothing is restarted elsewhere.')
                        : plan.unplaced.length > 0
                          ? t('{n} {n:VM|VMs} would stay down', { n: plan.unplaced.length })
                          : before > 0
                            ? t('No further VM would stay down')
                            : t('All VMs under HA would run again')}
                </h2>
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

function Result({ plan: whole, command }: { plan: Plan; command: string }) {
    const [plan, before] = consequences(whole);
    const off = new Set(ha.value.filter((row) => row.request_state !== 'started').map((row) => row.sid));
    const causeOf = ({ sid, action }: Move) =>
        off.has(sid) ? t('stays stopped, and is assigned to that node') : t(CAUSES[action] ?? action);
    const rows = [
        ...plan.unplaced.map((one) => ({
            sid: one.sid,
            from: one.node,
            to: '',
            action: 'error',
            text: said(one.statement.reason ?? one.why),
            'in-sync': undefined,
            replica: one.replica,
            loss: one.loss,
            more: plan.quorate ? one.nodes : [],
        })),
        ...plan.moves.map((move) => ({
            ...move,
            text: causeOf(move),
            more: move.warning ? [{ node: move.to, verdict: 'chosen', text: move.warning }] : [],
        })),
    ];
    return (
        <>
            <Outcome plan={plan} before={before} />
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
                            cell: (row) =>
                                row.to ? (
                                    <State of="recovery" text={row.to} />
                                ) : (
                                    <State of="error" text={t('nowhere')} />
                                ),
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
                            title: t('VMs under HA'),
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
    const plan = useLoad(
        async () =>
            asked
                ? ((await call('POST /cluster/ha/what-if', {
                      fail: fail.join(',') || undefined,
                      maintenance: maintenance.join(',') || undefined,
                  })) as unknown as Plan)
                : undefined,
        [fail.join(), maintenance.join(), ha.value.length],
        replications.value.some((job) => job.sync) ? SYNC_POLL_MS : undefined,
    );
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
                        <Show of={plan}>{(answer) => answer && <Result plan={answer} command={command} />}</Show>
                    ) : (
                        <p class="note">{t('Select a node to see the prediction.')}</p>
                    )}
                </div>
            </div>
        </>
    );
}
