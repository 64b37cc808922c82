import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import { ask, attempt, call } from '../../api/call.ts';
import { now } from '../../live/store.ts';
import { Button, openProblem } from '../../parts/dialog.tsx';
import { Icon } from '../../parts/icon.tsx';
import { First, Show, useLoad } from '../../parts/page.tsx';
import { Ago, State } from '../../parts/status.tsx';
import { Table } from '../../parts/table.tsx';
import { t } from '../../words/words.ts';
import { change, CLUSTER, revision, trialEnd, useFirewall, type Errors, type Place } from './place.tsx';

interface NodeStatus {
    node: string;
    status: string;
    enabled?: number;
    applied_at?: number;
    revert_at?: number;
    errors?: { file: string; line: number; reason: string }[];
}

const STATUS_EVERY_MS = 5000;
const UNDO_MS = 2000;
const ERRORS_SHOWN = 5;
const LOG_LINES = 500;

function NodeState({ of: { status } }: { of: NodeStatus }) {
    if (status === 'current') return <State of="ok" text={t('up to date')} />;
    if (status === 'behind') return <State of="busy" text={t('behind')} />;
    return <State of={status} />;
}

const Lines = ({ of }: { of: string[] }) => (
    <First of={of} n={ERRORS_SHOWN}>
        {(line) => (
            <div key={line} class="wrap">
                {line}
            </div>
        )}
    </First>
);

export const Status = () => (
    <Show of={useFirewall<NodeStatus[]>(`${CLUSTER}/status`, {}, STATUS_EVERY_MS)}>
        {(rows) => (
            <Table
                label={t('Status')}
                rows={rows}
                id={(row) => row.node}
                columns={[
                    {
                        key: 'node',
                        title: t('Node'),
                        width: '12rem',
                        value: (row) => row.node,
                        cell: (row) => <a href={`#/node/${row.node}/firewall`}>{row.node}</a>,
                    },
                    {
                        key: 'status',
                        title: t('State'),
                        width: '10rem',
                        value: (row) => row.status,
                        cell: (row) => <NodeState of={row} />,
                    },
                    {
                        key: 'applied',
                        title: t('Last change applied'),
                        width: '13rem',
                        value: (row) => row.applied_at,
                        cell: (row) => <Ago at={row.applied_at} />,
                    },
                    {
                        key: 'errors',
                        title: t('Errors'),
                        value: (row) => row.errors?.length,
                        cell: ({ errors = [] }) => (
                            <Lines
                                of={errors.map(({ file, line, reason }) => (file ? `${file}:${line}: ` : '') + reason)}
                            />
                        ),
                    },
                ]}
            />
        )}
    </Show>
);

const Notice = ({
    tone,
    action,
    children,
}: {
    tone: string;
    action?: ComponentChildren;
    children: ComponentChildren;
}) => (
    <div class={`banner ${tone} firewall-notice`} role="status">
        <Icon name={tone === 'info' ? 'shieldOff' : 'warn'} />
        <div class="space wrap">{children}</div>
        {action}
    </div>
);

function Trial({ end }: { end: number }) {
    /* When the trial is over, the lists may show rules that have been undone. */
    useEffect(() => () => void setTimeout(() => revision.value++, UNDO_MS), []);
    const keep = () =>
        change(`POST ${CLUSTER}/confirm`)
            .catch(openProblem)
            .finally(() => (trialEnd.value = 0));
    return (
        <Notice
            tone="warn"
            action={
                <Button kind="primary" writes onClick={() => void keep()}>
                    {t('Keep the change')}
                </Button>
            }
        >
            {t('A change will be undone in {n} s.', { n: Math.ceil(end - now.value) })}
        </Notice>
    );
}

function Broken({ place, errors }: { place: Place; errors: Errors }) {
    const repair = (how: string) => void change(`PUT ${place.api}/options`, { repair: how }).catch(openProblem);
    return (
        <Notice tone="bad">
            <strong>{t('The file has errors. Its last good version stays in force, if there is one.')}</strong>
            <Lines of={Object.entries(errors).map(([where, reason]) => `${where}: ${reason}`)} />
            <div class="toolbar">
                <Button writes onClick={() => repair('comment')}>
                    {t('Comment out the broken lines')}
                </Button>
                <Button writes onClick={() => repair('restore')}>
                    {t('Restore the last good version')}
                </Button>
            </div>
        </Notice>
    );
}

/** The NICs of a VM that the firewall does not see. */
async function unfilteredNics({ node, vmid }: Place): Promise<string[]> {
    const config = vmid ? await attempt(`GET /nodes/${node}/qemu/${vmid}/config`, { current: 1 }) : undefined;
    return Object.keys(config ?? {}).filter((key) => /^net\d+$/.test(key) && !/(^|,)firewall=1(,|$)/.test(config[key]));
}

/** Why the rules on the page may not be the ones that are enforced. */
export function Notices({ place }: { place: Place }) {
    const { data } = useLoad(
        () =>
            Promise.all([
                call(`GET ${place.api}/options`) as Promise<{ enable?: number; errors?: Errors }>,
                attempt(`GET ${CLUSTER}/status` as `GET ${string}`) as Promise<NodeStatus[] | undefined>,
                unfilteredNics(place),
            ]),
        [place.api, revision.value],
        STATUS_EVERY_MS,
    );
    if (!data) return null;
    const [options, rows = [], nics] = data;
    const end = Math.max(trialEnd.value, ...rows.map((row) => row.revert_at ?? 0));
    const clusterOff = rows.some((row) => row.enabled === 0) && rows.every((row) => !row.enabled);
    const ownOff = !(options.enable ?? place.kind === 'node');
    const stopped = rows.filter((row) => row.status === 'stopped' && (place.node ?? row.node) === row.node);
    return (
        <>
            {end > now.value && <Trial end={end} />}
            {options.errors && <Broken place={place} errors={options.errors} />}
            {(place.kind === 'cluster' ? ownOff : clusterOff) && (
                <Notice tone="info">
                    {t('The firewall is off in the options of the datacenter: nothing is filtered.')}
                </Notice>
            )}
            {place.kind !== 'cluster' && ownOff && (
                <Notice tone="info">{t('These rules have no effect until you turn on Firewall under Options.')}</Notice>
            )}
            {nics.length > 0 && (
                <Notice tone="info">
                    {t('Not filtered: {nics}. Turn on Firewall for the NIC under Hardware.', { nics: nics.join(', ') })}
                </Notice>
            )}
            {stopped.length > 0 && (
                <Notice tone="warn">
                    {t('The firewall is stopped on {nodes}.', { nodes: stopped.map((row) => row.node).join(', ') })}
                </Notice>
            )}
        </>
    );
}

export function Log({ place }: { place: Place }) {
    const method = `GET ${place.api}/log`;
    const lines = useLoad(
        async () => {
            const { data, total = 0 } = await ask(method, { limit: LOG_LINES });
            const newest =
                total > LOG_LINES ? await ask(method, { start: total - LOG_LINES, limit: LOG_LINES }) : { data };
            return (newest.data as { t: string }[]).map((row) => row.t).reverse();
        },
        [method],
        STATUS_EVERY_MS,
    );
    return (
        <Show of={lines}>
            {(rows) =>
                rows.length === 0 ? (
                    <p class="empty">{t('Nothing has been logged. Give a rule or a policy a log level.')}</p>
                ) : (
                    <pre class="log tall" tabIndex={0} aria-label={t('Log')}>
                        {rows.join('\n')}
                    </pre>
                )
            }
        </Show>
    );
}
