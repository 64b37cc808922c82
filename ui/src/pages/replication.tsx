import { useEffect } from 'preact/hooks';
import { ApiError, attempt, call } from '../api/call.ts';
import { budgetOf, isLate, isOutOfSync, type Copy } from '../core/replication.ts';
import type { Schemas } from '../core/schema.ts';
import { bytes, duration, later, shortTime } from '../core/text.ts';
import {
    guestOf,
    guests,
    loadReplications,
    nodeNames,
    now,
    onlineNodes,
    replications,
    storages,
} from '../live/store.ts';
import { Button, confirm, Dialog, openDialog } from '../parts/dialog.tsx';
import { asValues, changes, entered, openForm, unchanged, type Field, type Values } from '../parts/form.tsx';
import { lazy } from '../parts/lazy.tsx';
import { Show, useLoad } from '../parts/page.tsx';
import { Preflight } from '../parts/preflight.tsx';
import { fieldsOf, schemasOf } from '../parts/schema-form.ts';
import { Ago, State } from '../parts/status.tsx';
import { ACTIONS_COLUMN, Table } from '../parts/table.tsx';
import { followThen } from '../parts/task.tsx';
import { t } from '../words/words.ts';

const Copies = lazy(async () => (await import('./copies.tsx')).Copies);

interface Job {
    id: string;
    guest: number;
    source?: string;
    target: string;
    schedule?: string;
    rate?: number;
    comment?: string;
    disable?: number;
    sync?: number;
    digest?: string;
}
interface JobState extends Copy {
    sent?: number;
    next_sync?: number;
    duration?: number;
    error?: string;
    pid?: number;
    progress?: string;
    'sync-since'?: number;
    'sync-reason'?: string;
    'not-durable'?: string;
    'verify-state'?: string;
    'verify-error'?: string;
    'last-verify'?: number;
}

const EVERY = '*/15';
const PROGRESS_MS = 3000;
const fields = (schemas: Schemas): Field[] => [
    ...fieldsOf(schemas, {
        sync: {
            label: t('Synchronous'),
            kind: 'check',
            help: t('Each write reaches the target before the VM sees it completed, so a failover loses nothing.'),
        },
        'sync-timeout': {
            label: t('Timeout (s)'),
            help: t('How long a write waits for the target before the VM continues alone.'),
            when: (values) => values.sync === '1',
        },
    }),
    {
        name: 'schedule',
        label: t('Schedule'),
        placeholder: t('every 15 minutes'),
        help: '*/15, 2:30, mon..fri 22:00, *:*:0/10',
        when: (values) => values.sync !== '1',
    },
    {
        name: 'verify-schedule',
        label: t('Verification times'),
        placeholder: t('weekly, at low priority'),
        help: t('When to compare the replica with its source, for example: sun 3:00'),
    },
    { name: 'rate', label: t('Limit (MB/s)'), kind: 'number', min: 1, placeholder: t('none') },
    { name: 'comment', label: t('Comment') },
    { name: 'disable', label: t('Disabled'), kind: 'check' },
];

function Log({ job }: { job: Job }) {
    const node = guestOf(job.guest)?.node ?? job.source!;
    const log = useLoad(
        () =>
            call('GET /nodes/{node}/replication/{id}/log', { node, id: job.id, limit: 1000 }) as Promise<
                { t: string }[]
            >,
        [],
        1500,
    );
    return (
        <Dialog title={t('Replication {id}', { id: job.id })} wide>
            <Show of={log}>
                {(lines) => (
                    <pre class="log" tabIndex={0}>
                        {lines.map((line) => `${line.t}\n`)}
                    </pre>
                )}
            </Show>
        </Dialog>
    );
}

const isAway = (job: Job) => !onlineNodes.value.includes(job.target);

function SyncCondition({ job, state }: { job: Job; state: JobState }) {
    const { 'sync-since': since, 'sync-reason': reason = '', 'not-durable': notDurable } = state;
    const time = since ? shortTime(since, now.value) : undefined;
    if (!isOutOfSync(state))
        return (
            <>
                <State of="ok" text={t('in sync')} />
                {time && <small>{t('since {time}', { time })}</small>}
                {notDurable && <small>{t('not durable: {reason}', { reason: notDurable })}</small>}
            </>
        );
    const current = isAway(job)
        ? t('{node} is down', { node: job.target })
        : state.pid
          ? (state.progress ?? t('resynchronizing'))
          : state.error;
    return (
        <>
            <State of="warn" text={t('not in sync')} />
            <small class="condition">{time ? `${t('since {time}', { time })}: ${reason}` : reason}</small>
            {current && current !== reason && <small class="condition">{current}</small>}
        </>
    );
}

function Condition({ job, state = {} }: { job: Job; state?: JobState }) {
    if (job.disable) return <State of="disabled" />;
    if (state['in-sync'] !== undefined) return <SyncCondition job={job} state={state} />;
    if (state.error || state.fail_count) return <State of="error" text={state.error} />;
    if (isAway(job)) return <State of="warn" text={t('{node} is down', { node: job.target })} />;
    if (isLate(state, now.value))
        return <State of="warn" text={t('late: over {time}', { time: duration(budgetOf(state)) })} />;
    if (state['replica-problem'] && state.last_sync && !state.pid)
        return (
            <>
                <State of="warn" text={t('no usable replica')} />
                <small class="condition">{state['replica-problem']}</small>
            </>
        );
    return (
        <>
            <State of={state.pid ? 'busy' : state.last_sync ? 'ok' : 'queued'} />
            {state.progress && <small class="condition">{state.progress}</small>}
        </>
    );
}

const VERIFICATIONS: Record<string, string> = {
    running: later('verifying since {time}'),
    ok: later('verified {time}'),
    differs: later('differences found {time}'),
    repaired: later('differences found {time}, repaired'),
    failed: later('verification of {time} failed: {error}'),
};

function Verification({ state = {} }: { state?: JobState }) {
    const text = VERIFICATIONS[state['verify-state'] ?? ''];
    if (!text) return null;
    const time = shortTime(state['last-verify'] ?? 0, now.value);
    return <small class="condition">{t(text, { time, error: state['verify-error'] ?? '' })}</small>;
}

function NextRuns({ schedule }: { schedule: string }) {
    const { data, error } = useLoad(
        () => call('GET /cluster/jobs/schedule-analyze', { schedule, iterations: 4 }),
        [schedule],
    );
    const times = data?.map((run) => shortTime(run.timestamp, now.value)).join(', ');
    return (
        <p class="note" role="status">
            {error instanceof ApiError
                ? (error.errors.schedule ?? error.message)
                : t('Next runs: {times}', { times: times === '' ? t('none') : (times ?? '…') })}
        </p>
    );
}
const preview = (values: Values) => values.sync !== '1' && <NextRuns schedule={values.schedule || EVERY} />;

/** Ids of guests that have an image on a storage of their node alone. */
async function withLocalDisks(only?: string): Promise<Set<number>> {
    const own = storages.value.filter(
        (row) =>
            !row.shared &&
            row.status === 'available' &&
            row.content?.includes('images') &&
            (only ?? row.node) === row.node,
    );
    const lists = await Promise.all(
        own.map(async ({ node, storage }) => {
            const images = await attempt('GET /nodes/{node}/storage/{storage}/content', {
                node,
                storage,
                content: 'images',
            });
            return (images ?? []).map((image) => Number(image.vmid)).filter((vmid) => guestOf(vmid)?.node === node);
        }),
    );
    return new Set(lists.flat());
}

const NAMED = 20;

/** Where nothing is replicated: who could not restart elsewhere. */
function Stranded({ node, add }: { node?: string; add: (vmid: number) => void }) {
    const { data } = useLoad(() => withLocalDisks(node), [node, storages.value.map((row) => row.status).join()]);
    const found = guests.value.filter((row) => data?.has(row.vmid!) && !row.template);
    return (
        <ul class="rows">
            {found.slice(0, NAMED).map(({ vmid, name }) => (
                <li key={vmid}>
                    <a href={`#/guest/${vmid}`}>
                        {vmid} {name}
                    </a>
                    <Button writes onClick={() => add(vmid!)}>
                        {t('Replicate')}
                    </Button>
                </li>
            ))}
            {found.length > NAMED && <li>{t('{n} more', { n: found.length - NAMED })}</li>}
        </ul>
    );
}

/** Jobs of the cluster, of a node or of one guest: how old its replica is, and what holds it up. */
export function Replication({ guest, node }: { guest?: number; node?: string }) {
    /* What a guest may lose changes without an event. */
    useEffect(() => void loadReplications(), []);
    const list = useLoad(() => call('GET /cluster/replication') as Promise<Job[]>, [replications.value], 10_000);
    const schemas = useLoad(() => schemasOf('POST /cluster/replication')).data ?? {};
    /* The progress of a run sends no event. */
    const isRunning = replications.value.some((row) => row.pid && !row['in-sync']);
    useEffect(() => {
        const timer = isRunning ? setInterval(() => void loadReplications(), PROGRESS_MS) : undefined;
        return () => clearInterval(timer);
    }, [isRunning]);
    const stateOf = (id: string) => replications.value.find((row) => row.id === id) as JobState | undefined;
    const isShown = (job: Job) =>
        (guest === undefined || Number(job.guest) === guest) &&
        (node === undefined || job.target === node || guestOf(Number(job.guest))?.node === node);
    const form = fields(schemas);
    const add = (chosen = guest) =>
        openForm({
            title: t('Add a replication job'),
            action: t('Add'),
            preview,
            values: { guest: chosen ? String(chosen) : '', schedule: EVERY },
            intro: t('Replicates the disks of a VM to another node, so that it can be restarted there.'),
            fields: [
                {
                    name: 'guest',
                    label: t('VM'),
                    kind: 'select',
                    needed: true,
                    fixed: chosen !== undefined,
                    options: guests.value.map((row) => ({
                        value: String(row.vmid),
                        text: `${row.vmid} ${row.name ?? ''}`,
                    })),
                },
                {
                    name: 'target',
                    label: t('Target'),
                    kind: 'select',
                    needed: true,
                    options: nodeNames.value.filter((name) => name !== guestOf(chosen ?? 0)?.node),
                },
                ...form,
            ],
            submit: async ({ guest: vmid, target, ...values }) => {
                const taken = new Set((list.data ?? []).map((job) => job.id));
                let n = 0;
                while (taken.has(`${vmid}-${n}`)) n++;
                await call('POST /cluster/replication', {
                    id: `${vmid}-${n}`,
                    type: 'local',
                    target,
                    sync: 0,
                    ...entered(values, form),
                });
                list.reload();
            },
        });
    const edit = (job: Job) => {
        const digest = unchanged(() => call('GET /cluster/replication/{id}', { id: job.id }), job);
        openForm({
            title: t('Replication {id}', { id: job.id }),
            fields: form,
            preview,
            values: asValues(job),
            submit: async (values, initial) =>
                call('PUT /cluster/replication/{id}', {
                    id: job.id,
                    ...changes(values, initial),
                    digest: await digest(values, initial),
                }).then(list.reload),
        });
    };
    const remove = (job: Job) =>
        confirm({
            title: t('Remove replication {id}', { id: job.id }),
            text: (
                <>
                    <p>{t('The replica on {node} is deleted.', { node: job.target })}</p>
                    <Preflight action="remove-replication" id={job.id} />
                </>
            ),
            action: t('Remove'),
            danger: true,
            run: () => call('DELETE /cluster/replication/{id}', { id: job.id }).then(list.reload),
        });
    const run = async (job: Job) => {
        await call('POST /nodes/{node}/replication/{id}/schedule_now', { node: guestOf(job.guest)!.node, id: job.id });
        openDialog(() => <Log job={job} />);
    };
    const verify = (job: Job) =>
        confirm({
            title: t('Verify replication {id}', { id: job.id }),
            text: t(
                'Both nodes read all replicated disks while the VM keeps running. The next run repairs any difference.',
            ),
            action: t('Verify'),
            run: async () =>
                followThen(
                    await call('POST /nodes/{node}/replication/{id}/verify', {
                        node: guestOf(job.guest)!.node,
                        id: job.id,
                    }),
                    () => void loadReplications(),
                ),
        });
    return (
        <>
            <div class="toolbar">
                <Button icon="plus" writes onClick={() => add()}>
                    {t('Add')}
                </Button>
            </div>
            <Show of={list}>
                {(jobs) => (
                    <Table
                        label={t('Replication')}
                        rows={jobs.filter(isShown)}
                        id={(job) => job.id}
                        sort="age"
                        layout="stacked"
                        onOpen={edit}
                        empty={
                            <>
                                <p>{t('No replication: VMs with local disks cannot restart on another node.')}</p>
                                {guest === undefined && <Stranded node={node} add={add} />}
                            </>
                        }
                        columns={[
                            {
                                key: 'state',
                                title: t('State'),
                                width: '16rem',
                                value: (job) => stateOf(job.id)?.error ?? '',
                                cell: (job) => (
                                    <>
                                        <Condition job={job} state={stateOf(job.id)} />
                                        <Verification state={stateOf(job.id)} />
                                    </>
                                ),
                            },
                            { key: 'id', title: t('Job'), width: '7rem', value: (job) => job.id },
                            {
                                key: 'guest',
                                title: t('VM'),
                                width: '12rem',
                                value: (job) => job.guest,
                                cell: (job) => (
                                    <a href={`#/guest/${job.guest}`}>
                                        {job.guest} {guestOf(Number(job.guest))?.name}
                                    </a>
                                ),
                            },
                            { key: 'target', title: t('Target'), width: '8rem', value: (job) => job.target },
                            {
                                key: 'age',
                                title: t('Last sync'),
                                width: '9rem',
                                value: (job) => stateOf(job.id)?.last_sync ?? 0,
                                cell: (job) =>
                                    stateOf(job.id)?.['in-sync'] ? (
                                        t('just now')
                                    ) : (
                                        <Ago at={stateOf(job.id)?.last_sync} />
                                    ),
                            },
                            {
                                key: 'next',
                                title: t('Next run'),
                                width: '8rem',
                                wide: true,
                                value: (job) => stateOf(job.id)?.next_sync,
                                cell: (job) => {
                                    const next = stateOf(job.id)?.next_sync;
                                    if (job.sync) return '–';
                                    if (isAway(job) && (next ?? 0) <= now.value)
                                        return t('when {node} is back', { node: job.target });
                                    return next
                                        ? t('in {time}', { time: duration(Math.max(next - now.value, 0)) })
                                        : '–';
                                },
                            },
                            {
                                key: 'duration',
                                title: t('Took'),
                                width: '6rem',
                                wide: true,
                                numeric: true,
                                value: (job) => stateOf(job.id)?.duration,
                                cell: (job) => duration(stateOf(job.id)?.duration),
                            },
                            {
                                key: 'sent',
                                title: t('Sent'),
                                width: '6rem',
                                wide: true,
                                numeric: true,
                                value: (job) => stateOf(job.id)?.sent,
                                cell: (job) => bytes(stateOf(job.id)?.sent),
                            },
                            {
                                key: 'schedule',
                                title: t('Schedule'),
                                width: '8rem',
                                wide: true,
                                value: (job) => (job.sync ? t('Synchronous') : (job.schedule ?? EVERY)),
                            },
                            {
                                ...ACTIONS_COLUMN,
                                width: '17rem',
                                cell: (job) => (
                                    <span class="row-actions">
                                        <Button writes onClick={() => void run(job)}>
                                            {t('Run now')}
                                        </Button>
                                        <Button writes onClick={() => verify(job)}>
                                            {t('Verify')}
                                        </Button>
                                        <Button
                                            kind="quiet"
                                            icon="list"
                                            label={t('Log of {id}', { id: job.id })}
                                            onClick={() => openDialog(() => <Log job={job} />)}
                                        />
                                        <Button
                                            kind="quiet"
                                            icon="edit"
                                            writes
                                            label={t('Edit {key}', { key: job.id })}
                                            onClick={() => edit(job)}
                                        />
                                        <Button
                                            kind="quiet"
                                            icon="trash"
                                            writes
                                            label={t('Remove replication {id}', { id: job.id })}
                                            onClick={() => remove(job)}
                                        />
                                    </span>
                                ),
                            },
                        ]}
                    />
                )}
            </Show>
            {guest !== undefined && <Copies vmid={guest} />}
        </>
    );
}
