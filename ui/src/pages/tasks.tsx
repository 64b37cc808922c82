import { computed, signal } from '@preact/signals';
import { useEffect, useState } from 'preact/hooks';
import { ask } from '../api/call.ts';
import { outcome } from '../core/upid.ts';
import { duration, wordFilter } from '../core/text.ts';
import { query, setQuery } from '../live/route.ts';
import { now, onChange, tasks, type Task } from '../live/store.ts';
import { Button } from '../parts/dialog.tsx';
import { Filter, Show, typedFilter, useLoad } from '../parts/page.tsx';
import { At, State } from '../parts/status.tsx';
import { Table, type Column } from '../parts/table.tsx';
import { openTask, TaskState, taskText } from '../parts/task.tsx';
import { t } from '../words/words.ts';

const columns = computed((): Column<Task>[] => [
    {
        key: 'starttime',
        title: t('Begin'),
        width: '8rem',
        value: (task) => task.starttime,
        cell: (task) => <At at={task.starttime} />,
    },
    {
        key: 'what',
        title: t('Task'),
        value: taskText,
        cell: (task) => (
            <button type="button" class="link" onClick={() => openTask(task.upid)}>
                {taskText(task)}
            </button>
        ),
    },
    {
        key: 'status',
        title: t('Result'),
        value: (task) => task.status ?? '',
        cell: (task) => <TaskState task={task} />,
    },
    {
        key: 'duration',
        title: t('Duration'),
        width: '7rem',
        numeric: true,
        wide: true,
        value: (task) => (task.endtime ?? now.value) - task.starttime,
        cell: (task) => duration((task.endtime ?? now.value) - task.starttime),
    },
    { key: 'node', title: t('Node'), width: '8rem', wide: true, value: (task) => task.node },
    { key: 'user', title: t('User'), width: '10rem', wide: true, value: (task) => task.user },
]);

const TaskTable = ({ rows, long }: { rows: readonly Task[]; long?: boolean }) => (
    <Table
        label={t('Tasks')}
        long={long}
        columns={columns.value}
        rows={rows}
        id={(task) => task.upid}
        sort="-starttime"
        onOpen={(task) => openTask(task.upid)}
        tone={(task) => (task.endtime && outcome(task.status) === 'error' ? 'bad-row' : undefined)}
        empty={<p>{t('No tasks.')}</p>}
    />
);

function FilteredTasks({ all, note }: { all: readonly Task[]; note?: string }) {
    const failed = query.value.has('failed');
    const fits = wordFilter(typedFilter());
    const rows = all.filter(
        (task) =>
            (!failed || (task.endtime && outcome(task.status) === 'error')) &&
            fits(taskText(task), task.type, task.node, task.user, task.status),
    );
    return (
        <div class="fill">
            <div class="toolbar">
                <Filter label={t('Filter tasks')} />
                <Button pressed={failed} onClick={() => setQuery('failed', failed ? '' : '1')}>
                    {t('Only failed')}
                </Button>
                <span class="muted">{note}</span>
            </div>
            <TaskTable rows={rows} long />
        </div>
    );
}

export const ClusterTasks = () => (
    <FilteredTasks all={tasks.value} note={t('Recent tasks of all nodes; older ones are at each node.')} />
);

/** All that a node has on record. */
export function TaskHistory({ node }: { node: string }) {
    const latest = tasks.value[0]?.upid + String(tasks.value[0]?.endtime);
    const list = useLoad(
        async () => (await ask('GET /nodes/{node}/tasks', { node, limit: 500, source: 'all' })).data as Task[],
        [node, latest],
    );
    return <Show of={list}>{(rows) => <FilteredTasks all={rows} />}</Show>;
}

/* ------------------------------------------------------------------ cluster log */

interface Entry {
    uid: number;
    time: number;
    node: string;
    user: string;
    tag: string;
    msg: string;
    pri: number;
    id?: string;
}
const keyOf = (entry: Entry) => entry.id ?? `${entry.uid}:${entry.node}`;
const KEPT = 1000;

function useLog() {
    const [rows, setRows] = useState<Entry[]>([]);
    const first = useLoad(async () => (await ask('GET /cluster/log', { max: 500 })).data as Entry[]);
    useEffect(() => {
        if (first.data) setRows(first.data);
    }, [first.data]);
    useEffect(
        () =>
            onChange('log', (fresh) =>
                setRows((old) =>
                    [...new Map([...(fresh as Entry[]), ...old].map((entry) => [keyOf(entry), entry])).values()].slice(
                        0,
                        KEPT,
                    ),
                ),
            ),
        [],
    );
    return { rows, error: first.error, reload: first.reload, data: first.data };
}

function ClusterLog({ filter = '' }: { filter?: string }) {
    const log = useLog();
    const fits = wordFilter(filter);
    return (
        <Show of={log}>
            {() => (
                <Table
                    label={t('Cluster log')}
                    long
                    rows={log.rows.filter(({ node, tag, user, msg }) => fits(node, tag, user, msg))}
                    id={keyOf}
                    sort="-time"
                    empty={<p>{filter ? t('Nothing found.') : t('Nothing was logged yet.')}</p>}
                    tone={(entry) => (entry.pri <= 3 ? 'bad-row' : undefined)}
                    columns={[
                        {
                            key: 'time',
                            title: t('Time'),
                            width: '8rem',
                            value: (entry) => entry.time,
                            cell: (entry) => <At at={entry.time} />,
                        },
                        { key: 'node', title: t('Node'), width: '7rem', value: (entry) => entry.node },
                        { key: 'tag', title: t('Program'), width: '8rem', wide: true, value: (entry) => entry.tag },
                        { key: 'user', title: t('User'), width: '9rem', wide: true, value: (entry) => entry.user },
                        {
                            key: 'msg',
                            title: t('Message'),
                            value: (entry) => entry.msg,
                            cell: (entry) => (
                                <span title={entry.msg}>
                                    {entry.pri <= 3 && <State of="error" bare />} {entry.msg}
                                </span>
                            ),
                        },
                    ]}
                />
            )}
        </Show>
    );
}

export const ClusterLogPage = () => (
    <div class="fill">
        <div class="toolbar">
            <Filter label={t('Filter the log')} />
        </div>
        <ClusterLog filter={typedFilter()} />
    </div>
);

/* ------------------------------------------------------------------ the pane below every page */

const KEY = 'quorate-pane';
const pane = signal<'' | 'tasks' | 'log'>(
    (localStorage.getItem(KEY) ?? (innerHeight > 800 && innerWidth > 900 ? 'tasks' : '')) as '',
);
const RECENT = 60;

export function BottomPane() {
    const show = (which: 'tasks' | 'log') => {
        pane.value = pane.value === which ? '' : which;
        localStorage.setItem(KEY, pane.value);
    };
    const last = tasks.value[0];
    return (
        <section class={`pane ${pane.value ? 'open' : ''}`} aria-label={t('Tasks and log')}>
            <div class="pane-head">
                <button type="button" aria-expanded={pane.value === 'tasks'} onClick={() => show('tasks')}>
                    {t('Tasks')}
                </button>
                <button type="button" aria-expanded={pane.value === 'log'} onClick={() => show('log')}>
                    {t('Cluster log')}
                </button>
                {!pane.value && last && (
                    <button type="button" class="last" onClick={() => openTask(last.upid)}>
                        {taskText(last)} <TaskState task={last} />
                    </button>
                )}
            </div>
            {pane.value === 'tasks' && <TaskTable rows={tasks.value.slice(0, RECENT)} long />}
            {pane.value === 'log' && <ClusterLog />}
        </section>
    );
}
