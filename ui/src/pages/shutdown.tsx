import { call } from '../api/call.ts';
import { dateTime, later } from '../core/text.ts';
import { cluster } from '../live/store.ts';
import { Button, confirm } from '../parts/dialog.tsx';
import { openForm, type Values } from '../parts/form.tsx';
import { Card, First, Show, useLoad } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { Table } from '../parts/table.tsx';
import { t } from '../words/words.ts';

interface NodeProgress {
    node: string;
    phase: string;
    log: { time: number; text: string }[];
}
/** GET /cluster/shutdown */
interface Status {
    state: 'none' | 'stopping' | 'starting' | 'done';
    deadline?: number;
    nodes: NodeProgress[];
}
/** POST /cluster/shutdown */
interface Plan {
    nodes: string[];
    vms: { step: number; vmid: number; name: string; node: string }[];
    warnings: string[];
}

const PROGRESS_MS = 2000;
const VMS_SHOWN = 10;
const BUSY_PHASES: Record<string, string> = {
    preparing: later('disarming HA'),
    stopping: later('stopping its VMs'),
    replicating: later('replicating the last changes'),
    ready: later('waiting for the other nodes'),
    off: later('powering off'),
    starting: later('starting its VMs'),
};

function Phase({ of: phase }: { of: string }) {
    const busy = BUSY_PHASES[phase];
    if (busy) return <State of="busy" text={t(busy)} />;
    return phase === 'offline' ? <State of="idle" text={t('offline')} /> : <State of="ok" text={t('online')} />;
}

const Steps = ({ of: plan }: { of: Plan }) => (
    <>
        <First of={plan.vms} n={VMS_SHOWN}>
            {(vm) => <div key={vm.vmid}>{t('{step}. VM {vmid} {name} stops on {node}', vm)}</div>}
        </First>
        <p>{t('These nodes power off: {nodes}. This cannot be cancelled.', { nodes: plan.nodes.join(', ') })}</p>
        {plan.warnings.map((text) => (
            <p key={text} class="banner warn">
                <span class="wrap">{text}</span>
            </p>
        ))}
    </>
);

async function review(values: Values, started: () => void) {
    const options = { timeout: Number(values.timeout), wait: Number(values.wait) };
    const plan = (await call('POST /cluster/shutdown', { ...options, 'dry-run': true })) as unknown as Plan;
    confirm({
        title: t('Shut down the cluster'),
        text: <Steps of={plan} />,
        action: t('Shut down the cluster'),
        danger: true,
        typed: cluster.value?.name ?? plan.nodes[0],
        run: () => call('POST /cluster/shutdown', options).then(started),
    });
}

const openShutdown = (started: () => void) =>
    openForm({
        title: t('Shut down the cluster'),
        action: t('Show the plan'),
        values: { timeout: '300', wait: '600' },
        fields: [
            { name: 'timeout', label: t('Seconds until the power-off'), kind: 'number', min: 10, needed: true },
            { name: 'wait', label: t('Seconds to wait for nodes at power-on'), kind: 'number', min: 0, needed: true },
        ],
        submit: (values) => review(values, started),
    });

const logLines = (status: Status) =>
    status.nodes
        .flatMap(({ node, log }) => log.map((line) => ({ node, ...line })))
        .sort((a, b) => a.time - b.time)
        .map(({ time, node, text }) => `${dateTime(time)} ${node} ${text}\n`);

/** The shutdown of the whole cluster, and the startup after it. */
export function Shutdown() {
    const loaded = useLoad(() => call('GET /cluster/shutdown') as unknown as Promise<Status>, [], PROGRESS_MS);
    // Not `writes`: a shutdown needs no quorum.
    const button = <Button onClick={() => openShutdown(loaded.reload)}>{t('Shut down the cluster')}</Button>;
    return (
        <Show of={loaded}>
            {(status) => (
                <Card title={t('Cluster shutdown')} actions={button}>
                    <p role="status">
                        {status.state === 'stopping'
                            ? t('The nodes power off by {time}.', { time: dateTime(status.deadline ?? 0) })
                            : t('A shutdown stops all VMs and nodes. The VMs start again at the next power-on.')}
                    </p>
                    <Table<NodeProgress>
                        label={t('Cluster shutdown')}
                        rows={status.nodes}
                        id={(row) => row.node}
                        columns={[
                            { key: 'node', title: t('Node'), value: (row) => row.node },
                            {
                                key: 'phase',
                                title: t('State'),
                                value: (row) => row.phase,
                                cell: (row) => <Phase of={row.phase} />,
                            },
                        ]}
                    />
                    {status.nodes.some((row) => row.log.length > 0) && (
                        <pre class="log" tabIndex={0}>
                            {logLines(status)}
                        </pre>
                    )}
                </Card>
            )}
        </Show>
    );
}
