import { signal } from '@preact/signals';
import { useEffect, useRef, useState } from 'preact/hooks';
import { ask, call } from '../api/call.ts';
import { progressOf } from '../core/progress.ts';
import { outcome, parseUpid } from '../core/upid.ts';
import { dateTime, duration, later } from '../core/text.ts';
import { loadTasks, now, onChange, tasks, type Task } from '../live/store.ts';
import { liveness } from '../live/stream.ts';
import { t } from '../words/words.ts';
import { Button, Dialog, openDialog, Problem } from './dialog.tsx';
import { Facts } from './page.tsx';
import { State } from './status.tsx';

/** What a type of task does, in words; unknown types are shown as they are. */
const TYPES: Record<string, string> = {
    qmcreate: later('Create'),
    qmdestroy: later('Destroy'),
    qmstart: later('Start'),
    qmstop: later('Stop'),
    qmshutdown: later('Shutdown'),
    qmreboot: later('Reboot'),
    qmreset: later('Reset'),
    qmsuspend: later('Suspend'),
    qmpause: later('Pause'),
    qmresume: later('Resume'),
    qmclone: later('Clone'),
    vzdump: later('Backup'),
    cfgbackup: later('Configuration backup'),
    qmrestore: later('Restore'),
    qmverify: later('Verify a backup'),
    qmtemplate: later('Convert to template'),
    qmigrate: later('Migrate'),
    qmmove: later('Move disk'),
    qmincoming: later('Incoming migration of'),
    qmconfig: later('Configure'),
    resize: later('Resize disk'),
    qmsnapshot: later('Snapshot'),
    repldiscard: later('Discard diverged data'),
    replexport: later('Export diverged data'),
    replrestore: later('Restore diverged data'),
    replverify: later('Verify replica'),
    qmrollback: later('Rollback'),
    qmdelsnapshot: later('Delete snapshot'),
    hastart: later('HA start'),
    hastop: later('HA stop'),
    haprotect: later('Protect'),
    hamigrate: later('HA migrate'),
    vncproxy: later('Console'),
    vncshell: later('Shell'),
    imgdel: later('Delete volume'),
    imgcopy: later('Copy volume'),
    download: later('Download'),
    clustercreate: later('Create cluster'),
    clusterjoin: later('Join cluster'),
    clusterleave: later('Leave cluster'),
    clusteraddlink: later('Add a link'),
    rotatekeys: later('Rotate the keys'),
    witnesssetup: later('Set up a witness'),
    witnessremove: later('Remove the witness'),
    fencetest: later('Test the fence device of'),
    poolcreate: later('Create on several nodes:'),
    clustershutdown: later('Cluster shutdown'),
    summary: later('Summary'),
    clusterstartup: later('Cluster startup'),
    rollingupdate: later('Rolling update'),
    packagecheck: later('Check the package'),
    evacuate: later('Empty the node'),
    returnvms: later('Bring the VMs back'),
    srvreload: later('Reload the service'),
    srvrestart: later('Restart the service'),
    aptupdate: later('Download the package lists'),
    srvstart: later('Start the service'),
    srvstop: later('Stop the service'),
    verify: later('Verify backups'),
    sync: later('Copy backups'),
    siterecover: later('Recover a site'),
    backupjob: later('Run a backup job'),
    compact: later('Free unused space'),
    prunebackups: later('Prune backups'),
    'auth-realm-sync': later('Synchronize the realm'),
    startall: later('Start all'),
    reloadnetworkall: later('Apply the SDN configuration'),
    stopall: later('Stop all'),
    migrateall: later('Migrate all'),
    'bulk-start': later('Start VMs'),
    'bulk-shutdown': later('Shut down VMs'),
    'bulk-migrate': later('Migrate VMs'),
    'bulk-protect': later('Add VMs to HA'),
};
export const taskText = ({ type, id }: { type: string; id: string }) =>
    `${t(TYPES[type] ?? type)}${id ? ` ${id}` : ''}`;

export function TaskState({ task }: { task: Pick<Task, 'status' | 'endtime'> }) {
    const result = task.endtime || task.status ? outcome(task.status) : 'running';
    return <State of={result === 'running' ? 'busy' : result} text={result === 'error' ? task.status : undefined} />;
}

const UNHEARD_MS = 1000; /* between two looks without a stream */
const QUIET_MS = 10_000; /* with one: a worker that was killed, or whose node is lost, tells nobody */
const PAGE_LINES = 5000;

/** Comes true when there is a reason to look at a task again. Ask before looking: then nothing slips between. */
function news(upid: string, types: string[]): Promise<void> {
    return new Promise((resolve) => {
        const ends = types.map((type) => onChange(type, (rows) => rows.some((row) => row.upid === upid) && come()));
        ends.push(onChange('resync', come));
        const timer = setTimeout(come, liveness.value === 'live' ? QUIET_MS : UNHEARD_MS);
        function come() {
            clearTimeout(timer);
            for (const end of ends) end();
            resolve();
        }
    });
}

/** The log as it grows; at its end the task's last word. */
function useTail(upid: string | undefined) {
    const [lines, setLines] = useState<string[]>([]);
    const [status, setStatus] = useState<Record<string, any>>();
    const [error, setError] = useState<unknown>();
    useEffect(() => {
        if (upid === undefined) return undefined;
        const node = parseUpid(upid)?.node ?? 'localhost';
        let current = true;
        const seen: string[] = [];
        const look = async (): Promise<void> => {
            const more = news(upid, ['task', 'tasklog']);
            try {
                /* The state first: a log read after the end is complete. */
                const state = await call('GET /nodes/{node}/tasks/{upid}/status', { node, upid });
                const { data } = await ask('GET /nodes/{node}/tasks/{upid}/log', {
                    node,
                    upid,
                    start: seen.length,
                    limit: PAGE_LINES,
                });
                const fresh = (data as { n: number; t: string }[])
                    .filter((line) => line.n > seen.length && line.t !== 'no content')
                    .map((line) => line.t);
                seen.push(...fresh);
                if (!current) return;
                if (fresh.length > 0) setLines([...seen]);
                if (data.length === PAGE_LINES) return look();
                setStatus(state);
                setError(undefined);
                if (state.status === 'stopped') {
                    void loadTasks();
                    return;
                }
            } catch (cause) {
                if (current) setError(cause);
            }
            await more;
            if (current) void look();
        };
        void look();
        return () => {
            current = false;
        };
    }, [upid]);
    return { lines, status, error };
}

const tone = (line: string) =>
    /^(TASK )?ERROR|^TASK ERROR/.test(line)
        ? 'bad'
        : /^(WARN|TASK WARNINGS)/.test(line)
          ? 'warn'
          : line === 'TASK OK'
            ? 'ok'
            : '';

function TaskLog({ lines, error, status }: ReturnType<typeof useTail>) {
    const box = useRef<HTMLPreElement>(null);
    const follows = useRef(true);
    useEffect(() => {
        if (follows.current && box.current) box.current.scrollTop = box.current.scrollHeight;
    }, [lines.length]);
    return (
        <>
            <Problem error={error} />
            {status?.status === 'running' &&
                progressOf(lines).map(({ what, share }) => (
                    <label key={what} class="progress">
                        <span>{what === 'memory' ? t('Memory') : what || t('Progress')}</span>
                        <progress value={share} />
                    </label>
                ))}
            <pre
                ref={box}
                class="log"
                tabIndex={0}
                aria-label={t('Log of the task')}
                onScroll={({ currentTarget: it }) => {
                    follows.current = it.scrollTop + it.clientHeight > it.scrollHeight - 30;
                }}
            >
                {lines.map((line, n) => (
                    <span key={n} class={tone(line)}>{`${line}\n`}</span>
                ))}
                {lines.length === 0 && <span class="muted">{t('No output yet.')}</span>}
            </pre>
        </>
    );
}

function TaskDialog({ upid }: { upid: string }) {
    const about = parseUpid(upid);
    const tail = useTail(upid);
    const row = tasks.value.find((task) => task.upid === upid);
    const ended = tail.status?.status === 'stopped';
    const until = row?.endtime ?? (ended ? undefined : now.value);
    const stop = () => void call('DELETE /nodes/{node}/tasks/{upid}', { node: about!.node, upid });
    return (
        <Dialog title={about ? taskText(about) : upid} wide>
            <Facts
                of={[
                    [t('Result'), <TaskState task={{ status: tail.status?.exitstatus ?? row?.status }} />],
                    [t('Node'), about?.node],
                    [t('User'), about?.user],
                    [t('Begin'), dateTime(about?.starttime)],
                    [t('Duration'), until && about ? duration(until - about.starttime) : undefined],
                ]}
            />
            <TaskLog {...tail} />
            <div class="actions">
                <Button icon="copy" onClick={() => void navigator.clipboard.writeText(upid)}>
                    {t('Copy UPID')}
                </Button>
                {!ended && (
                    <Button kind="danger" onClick={stop}>
                        {t('Stop task')}
                    </Button>
                )}
            </div>
        </Dialog>
    );
}

export const openTask = (upid: string) => openDialog(() => <TaskDialog upid={upid} />);

/** For calls that answer with a task: shows it. */
export function follow(answer: unknown): void {
    void loadTasks();
    if (typeof answer === 'string' && answer.startsWith('UPID:')) openTask(answer);
}

/** Shows a task, and calls @done when it has ended, well or not. */
export function followThen(upid: string, done: () => void): void {
    follow(upid);
    void finished(upid).then(done, done);
}

/* ------------------------------------------------------------------ notices */

interface Notice {
    upid: string;
    status?: string;
}
const notices = signal<readonly Notice[]>([]);
const GOOD_NEWS_MS = 4000;
const dismiss = (upid: string) => {
    notices.value = notices.value.filter((one) => one.upid !== upid);
};

/** For short tasks: says in the corner how it goes. Errors and warnings stay there until they are closed. */
export function watch(answer: unknown): void {
    const upid = String(answer);
    if (!upid.startsWith('UPID:')) return;
    const tell = (status: string) => {
        notices.value = notices.value.map((one) => (one.upid === upid ? { upid, status } : one));
    };
    notices.value = [...notices.value, { upid }];
    void loadTasks();
    finished(upid).then(
        (status) => {
            tell(status);
            if (status === 'OK') setTimeout(() => dismiss(upid), GOOD_NEWS_MS);
        },
        (error: Error) => tell(error.message),
    );
}

export function Notices() {
    return (
        <div class="notices" role="status">
            {notices.value.map(({ upid, status }) => (
                <div key={upid} class="notice">
                    <strong>{taskText(parseUpid(upid)!)}</strong>
                    <State
                        of={status === undefined ? 'busy' : outcome(status)}
                        text={status === undefined || status === 'OK' ? undefined : status}
                    />
                    <Button
                        kind="quiet"
                        onClick={() => {
                            dismiss(upid);
                            openTask(upid);
                        }}
                    >
                        {t('Log')}
                    </Button>
                    {status !== undefined && (
                        <Button kind="quiet" icon="close" label={t('Close')} onClick={() => dismiss(upid)} />
                    )}
                </div>
            ))}
        </div>
    );
}

/** Waits for a task's end, and returns its status. Errors: what it ended with. */
export async function finished(upid: string): Promise<string> {
    const node = parseUpid(upid)!.node;
    for (;;) {
        const more = news(upid, ['task']);
        const state = await call('GET /nodes/{node}/tasks/{upid}/status', { node, upid });
        if (state.status === 'stopped') {
            void loadTasks();
            if (outcome(state.exitstatus) === 'error') throw new Error(state.exitstatus);
            return state.exitstatus ?? 'OK';
        }
        await more;
    }
}
