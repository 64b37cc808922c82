import { useState } from 'preact/hooks';
import { attempt, call, clusterTime, session } from '../api/call.ts';
import { dateTime, later, versionText } from '../core/text.ts';
import { nodeNames, onlineNodes, status } from '../live/store.ts';
import { Button, confirm, Dialog, openDialog, openProblem } from '../parts/dialog.tsx';
import { type Field, openForm, type Values } from '../parts/form.tsx';
import { Icon } from '../parts/icon.tsx';
import { Card, First, Show, useLoad } from '../parts/page.tsx';
import { Preflight } from '../parts/preflight.tsx';
import { State } from '../parts/status.tsx';
import { Table } from '../parts/table.tsx';
import { finished, watch } from '../parts/task.tsx';
import { t } from '../words/words.ts';

/** GET /cluster/rolling-update */
interface Update {
    state: 'none' | 'running' | 'done' | 'failed' | 'cancelled';
    cancel?: number;
    timeout?: number;
    error?: string;
    step?: string;
    nodes?: { node: string; done?: number; checked?: number }[];
    log?: { time: number; node: string; text: string }[];
}
/** A row of POST /cluster/rolling-update */
interface NodePlan {
    node: string;
    vms: { vmid: number; name: string; target?: string; reason?: string }[];
    problem?: string;
}

const PROGRESS_MS = 2000;
const VMS_SHOWN = 10;
const LISTS_CURRENT_DAYS = 2;
const STEPS: Record<string, string> = {
    wait: later('waiting for the node'),
    empty: later('migrating its VMs away'),
    command: later('running the command'),
    reboot: later('rebooting'),
    health: later('checking its health'),
    return: later('bringing its VMs back'),
};

interface Package {
    Package: string;
    OldVersion?: string;
    Version: string;
}

const Packages = ({ node, rows }: { node: string; rows: Package[] }) => (
    <Dialog title={`${t('Pending updates')}: ${node}`} wide>
        <Table
            label={t('Pending updates')}
            rows={rows}
            id={(row) => `${row.Package} ${row.Version}`}
            sort="package"
            columns={[
                { key: 'package', title: t('Package'), value: (row) => row.Package },
                { key: 'installed', title: t('Installed version'), wide: true, value: (row) => row.OldVersion ?? '–' },
                {
                    key: 'version',
                    title: t('New version'),
                    value: (row) => row.Version,
                    cell: (row) => <span class="wrap">{row.Version}</span>,
                },
            ]}
        />
    </Dialog>
);

/** Each node has its own task, whose failure stays on the screen. */
function DownloadLists({ done }: { done: () => void }) {
    const [busy, setBusy] = useState(false);
    const download = async (node: string): Promise<void> => {
        const upid = await call('POST /nodes/{node}/apt/update', { node }).catch(openProblem);
        watch(upid);
        if (typeof upid === 'string') await finished(upid);
    };
    const run = async (): Promise<void> => {
        setBusy(true);
        await Promise.allSettled(onlineNodes.value.map(download));
        setBusy(false);
        done();
    };
    return (
        <Button off={busy && t('In progress')} onClick={() => void run()}>
            {t('Download the package lists')}
        </Button>
    );
}

async function loadPending(node: string) {
    const [rows, lists] = await Promise.all([
        call('GET /nodes/{node}/apt/update', { node }),
        attempt('GET /nodes/{node}/apt/lists', { node }),
    ]);
    return { rows, lists };
}

/** Why the node may have more updates than its package lists show. Debian downloads none by itself. */
function listsDoubt(lists: { downloaded?: number } | undefined): string | undefined {
    if (!lists) return t('the age of the package lists is unknown');
    if (lists.downloaded === undefined) return t('the package lists were never downloaded');
    const n = Math.floor((clusterTime() - lists.downloaded) / 86_400);
    return n < LISTS_CURRENT_DAYS ? undefined : t('the package lists are {n} days old', { n });
}

function Pending({ node, update }: { node: string; update: Update }) {
    const online = onlineNodes.value.includes(node);
    const updated = update.nodes?.find((one) => one.node === node)?.done;
    const { data, error } = useLoad(async () => (online ? loadPending(node) : undefined), [node, online, updated]);
    if (!online) return <span class="muted">{t('unknown: the node is offline')}</span>;
    if (error instanceof Error) return <span class="wrap">{t('unknown: {reason}', { reason: error.message })}</span>;
    if (!data) return <span class="muted">{t('reading the package lists…')}</span>;
    const { rows, lists } = data;
    const reason = listsDoubt(lists);
    if (rows.length === 0)
        return <span class="wrap">{reason ? t('unknown: {reason}', { reason }) : t('up to date')}</span>;
    return (
        <>
            <Button onClick={() => openDialog(() => <Packages node={node} rows={rows} />)}>
                {t('{n} {n:package|packages}', { n: rows.length })}
            </Button>
            {reason && <small class="detail wrap">{reason}</small>}
        </>
    );
}

function Progress({ node, update }: { node: string; update: Update }) {
    const entry = update.nodes?.find((one) => one.node === node);
    if (!entry) return null;
    if (entry.done) return <State of="ok" text={t('updated')} />;
    if (entry !== update.nodes?.find((one) => !one.done) || update.state === 'cancelled')
        return <State of="idle" text={t('not updated yet')} />;
    if (update.state === 'failed') return <State of="error" text={t('stopped by a failure')} />;
    return <State of="busy" text={t(STEPS[update.step ?? ''] ?? STEPS.wait!)} />;
}

const Plan = ({ of: plan }: { of: NodePlan[] }) => (
    <ol>
        {plan.map(({ node, vms }) => (
            <li key={node}>
                <b>{node}</b>
                <First of={vms} n={VMS_SHOWN}>
                    {({ vmid, name, target, reason }) => (
                        <div key={vmid}>
                            {target
                                ? t('VM {vmid} {name} migrates to {target}', { vmid, name, target })
                                : reason
                                  ? t('VM {vmid} {name} is shut down: {reason}', { vmid, name, reason })
                                  : t('VM {vmid} {name} is locked by a task, which is awaited', { vmid, name })}
                        </div>
                    )}
                </First>
            </li>
        ))}
    </ol>
);

const given = (values: Values) => Object.fromEntries(Object.entries(values).filter(([, value]) => value !== ''));

/** The dry run comes first: the user confirms its plan. */
async function review(values: Values, started: () => void) {
    const options = given(values);
    const plan = (await call('POST /cluster/rolling-update', { ...options, 'dry-run': true })) as unknown as NodePlan[];
    const problem = plan.find((row) => row.problem)?.problem;
    if (problem) throw new Error(problem);
    confirm({
        title: t('Rolling update'),
        text: (
            <>
                <Plan of={plan} />
                <Preflight
                    action="update"
                    id={plan.map((row) => row.node).join(',')}
                    allow-shutdown={values['allow-shutdown'] === '1'}
                    reboot={values.reboot !== '0'}
                    omit={['vm-migrates']}
                />
            </>
        ),
        action: t('Start the update'),
        run: () =>
            call('POST /cluster/rolling-update', { ...options, nodes: plan.map((row) => row.node).join(',') }).then(
                started,
            ),
    });
}

const timeoutField = (placeholder: string): Field => ({
    name: 'timeout',
    label: t('Time limit of the command (s)'),
    kind: 'number',
    min: 1,
    placeholder,
});

const openStart = (started: () => void) =>
    openForm({
        title: t('Rolling update'),
        intro: t('One node at a time is emptied, updated and rebooted. Then its VMs return.'),
        action: t('Show the plan'),
        fields: [
            {
                name: 'nodes',
                label: t('Nodes'),
                kind: 'many',
                options: nodeNames.value,
                help: t('Select none to update all.'),
            },
            {
                name: 'reboot',
                label: t('Reboot'),
                kind: 'select',
                placeholder: t('if the update needs it'),
                options: [
                    { value: '1', text: t('after every update') },
                    { value: '0', text: t('do not reboot') },
                ],
            },
            { name: 'allow-shutdown', label: t('Shut down VMs that cannot migrate'), kind: 'check' },
            {
                name: 'command',
                label: t('Update command'),
                placeholder: 'apt-get update && apt-get dist-upgrade',
                when: () => session.value?.username === 'root@pam',
            },
            timeoutField('7200'),
            {
                name: 'health-timeout',
                label: t('Time to become healthy (s)'),
                kind: 'number',
                min: 1,
                placeholder: '300',
            },
        ],
        submit: (values) => review(values, started),
    });

function Actions({ update, reload }: { update: Update; reload: () => void }) {
    const cancel = (title: string, text: string, force?: boolean) =>
        confirm({
            title,
            text,
            action: title,
            run: () => call('POST /cluster/rolling-update/cancel', force ? { force } : {}).then(reload),
        });
    const finish = () =>
        cancel(t('Cancel the update'), t('The current node ends its migration or command, and takes its VMs back.'));
    const stop = () =>
        cancel(t('Stop now'), t('A running command is killed, which can leave packages half installed.'), true);
    const giveUp = () => cancel(t('Give up the update'), t('A node in maintenance stays there until you end that.'));
    const resume = () =>
        openForm({
            title: t('Resume the update'),
            intro: t('The update continues with the first node that is not updated yet.'),
            action: t('Resume the update'),
            fields: [
                update.nodes?.find((one) => !one.done)?.checked
                    ? { name: 'accept', label: t('Go on although the checks of this node fail'), kind: 'check' }
                    : timeoutField(String(update.timeout ?? '')),
            ],
            submit: (values) => call('POST /cluster/rolling-update/resume', given(values)).then(reload),
        });
    if (update.state === 'running')
        return (
            <>
                <Button writes off={update.cancel ? t('The update is being cancelled') : undefined} onClick={finish}>
                    {t('Cancel the update')}
                </Button>
                {(update.step === 'command' || update.step === 'health') && (
                    <Button writes onClick={stop}>
                        {t('Stop now')}
                    </Button>
                )}
            </>
        );
    return (
        <>
            {update.state === 'failed' && (
                <Button writes onClick={giveUp}>
                    {t('Give up the update')}
                </Button>
            )}
            {update.nodes?.some((one) => !one.done) && (
                <Button writes onClick={resume}>
                    {t('Resume the update')}
                </Button>
            )}
            <Button writes kind="primary" onClick={() => openStart(reload)}>
                {t('Rolling update')}
            </Button>
        </>
    );
}

function version(node: string): string {
    const row = status.value.find((one) => one.type === 'node' && one.name === node);
    return row?.online ? versionText(row['quorate-version'], row['quorate-commit']) : '–';
}

/** Versions and pending packages of all nodes, and the rolling update. */
export function Updates() {
    const loaded = useLoad(() => call('GET /cluster/rolling-update') as unknown as Promise<Update>, [], PROGRESS_MS);
    const [refreshes, setRefreshes] = useState(0);
    return (
        <Show of={loaded}>
            {(update) => (
                <>
                    <Card title={t('Updates')} actions={<Actions update={update} reload={loaded.reload} />}>
                        {update.state === 'failed' && (
                            <p class="banner bad" role="status">
                                <Icon name="error" />
                                <span class="wrap">
                                    {t('The update has stopped. Fix the cause and resume it: {reason}', {
                                        reason: update.error,
                                    })}
                                </span>
                            </p>
                        )}
                        <Table<string>
                            label={t('Updates')}
                            rows={nodeNames.value}
                            id={(node) => node}
                            columns={[
                                { key: 'node', title: t('Node'), value: (node) => node },
                                { key: 'version', title: t('Version'), wide: true, value: version },
                                {
                                    key: 'pending',
                                    title: t('Pending updates'),
                                    value: (node) => node,
                                    cell: (node) => <Pending key={refreshes} node={node} update={update} />,
                                },
                                {
                                    key: 'progress',
                                    title: t('Rolling update'),
                                    value: (node) => update.nodes?.findIndex((one) => one.node === node),
                                    cell: (node) => <Progress node={node} update={update} />,
                                },
                            ]}
                        />
                        <p class="muted">
                            {t('Pending updates are read from the package lists that each node downloaded last.')}
                        </p>
                        <div class="toolbar">
                            <Button onClick={() => setRefreshes(refreshes + 1)}>{t('Refresh')}</Button>
                            <DownloadLists done={() => setRefreshes((count) => count + 1)} />
                        </div>
                    </Card>
                    {update.log && (
                        <Card title={t('Log of the rolling update')}>
                            <pre class="log" tabIndex={0}>
                                {update.log.map(({ time, node, text }) => `${dateTime(time)} ${node} ${text}\n`)}
                            </pre>
                        </Card>
                    )}
                </>
            )}
        </Show>
    );
}
