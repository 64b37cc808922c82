import { attempt, call } from '../api/call.ts';
import { Button, confirm } from '../parts/dialog.tsx';
import { Icon } from '../parts/icon.tsx';
import { openMenu, type Action } from '../parts/menu.tsx';
import { Card, First, useLoad } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { ACTIONS_COLUMN, Table } from '../parts/table.tsx';
import { language, t } from '../words/words.ts';
import { rootOnly } from './fence-devices.tsx';

/** GET /cluster/ha/times; all times are seconds. */
interface NodeTimes {
    node: string;
    tolerance: number;
    reset: number;
    failover: number;
    'next-tolerance'?: number;
    'next-failover'?: number;
    watchdog?: { driver: string; test?: { result: string; timeout_ms: number; fired_ms: number } };
}
interface Advice {
    kind: string;
    text: string;
    setting?: string;
    failover?: number;
    node?: string;
    late?: number;
    tolerance?: number;
}
interface Answer {
    nodes: NodeTimes[];
    advice: Advice[];
    'single-link': number;
}

const RELOAD_MS = 3000;
const ADVICE_SHOWN = 4;

const seconds = (value = 0) => `${value.toLocaleString(language.value, { maximumFractionDigits: 2 })} s`;

function adviceText({ kind, text, setting, node, ...times }: Advice): string {
    const values = { setting, node, failover: seconds(times.failover), late: seconds(times.late) };
    switch (kind) {
        case 'tolerance':
            return t('The option “{setting}” would shorten the failover to {failover}.', values);
        case 'token':
            return t(
                'Corosync’s token is long: {setting} in corosync.conf would allow a failover in {failover}.',
                values,
            );
        case 'watchdog-test':
            return t('The watchdog of {node} may fire {late} late. Test it to measure that.', values);
        case 'watchdog':
            return t('The watchdog of {node} fires up to {late} late, which lengthens its failover.', values);
        case 'raised':
            return t('The tolerance is raised to {time}, which Corosync needs to exclude a lost node.', {
                time: seconds(times.tolerance),
            });
        case 'shortest':
            return t('No setting would shorten the failover; only a tested fence device is faster.');
        default:
            return text;
    }
}

function Seconds({ now, next }: { now: number; next: number | undefined }) {
    if (next === undefined || next === now) return <>{seconds(now)}</>;
    return <State of="warn" text={t('{now}, changing to {next}', { now: seconds(now), next: seconds(next) })} />;
}

function Watchdog({ of: watchdog }: { of: NodeTimes['watchdog'] }) {
    if (!watchdog?.driver) return <State of="unknown" text={t('unknown')} />;
    const { driver, test } = watchdog;
    if (!test) return <>{t('{driver}, not tested', { driver })}</>;
    if (test.result !== 'fired') return <State of="error" text={t('{driver} failed its test', { driver })} />;
    const values = { driver, fired: seconds(test.fired_ms / 1000), timeout: seconds(test.timeout_ms / 1000) };
    return <>{t('{driver}, fired after {fired} with a timeout of {timeout}', values)}</>;
}

export const testWatchdog = (node: string) =>
    confirm({
        title: t('Test the watchdog of {node}', { node }),
        text: t('The watchdog resets {node}. No VM may run there. The result is shown here after the boot.', { node }),
        action: t('Reset the node'),
        danger: true,
        typed: node,
        run: () => call('POST /nodes/{node}/watchdog-test', { node }),
    });

const enableSoftdog = (node: string) =>
    confirm({
        title: t('Enable the software watchdog of {node}', { node }),
        text: t('For a node without a hardware watchdog. It then also reboots after any kernel error or lockup.'),
        action: t('Enable'),
        run: () => call('POST /nodes/{node}/softdog', { node }),
    });

const watchdogActions = (node: string): Action[] => [
    { text: t('Test the watchdog'), off: rootOnly(), run: () => testWatchdog(node) },
    { text: t('Enable the software watchdog'), off: rootOnly(), run: () => enableSoftdog(node) },
];

/** The HA times in force on each node, and what would shorten the failover. */
export function Times() {
    const times = useLoad(() => attempt('GET /cluster/ha/times') as Promise<Answer | undefined>, [], RELOAD_MS).data;
    if (!times) return null;
    return (
        <Card title={t('Times')} icon="fenced" actions={<a href="#/dc/options">{t('Options')}</a>}>
            {times['single-link'] === 1 && (
                <p class="banner warn">
                    <Icon name="warn" />
                    <a class="wrap underlined" href="#/dc/cluster">
                        {t('Corosync has only one link. Add a second one.')}
                    </a>
                </p>
            )}
            <Table<NodeTimes>
                label={t('Times')}
                rows={times.nodes}
                id={(row) => row.node}
                columns={[
                    { key: 'node', title: t('Node'), value: (row) => row.node },
                    {
                        key: 'tolerance',
                        title: t('Tolerance without quorum'),
                        value: (row) => row.tolerance,
                        cell: (row) => <Seconds now={row.tolerance} next={row['next-tolerance']} />,
                    },
                    {
                        key: 'reset',
                        title: t('Watchdog reset by'),
                        wide: true,
                        value: (row) => row.reset,
                        cell: (row) => seconds(row.reset),
                    },
                    {
                        key: 'failover',
                        title: t('Failover time'),
                        value: (row) => row.failover,
                        cell: (row) => <Seconds now={row.failover} next={row['next-failover']} />,
                    },
                    {
                        key: 'watchdog',
                        title: t('Watchdog device'),
                        wide: true,
                        value: (row) => row.watchdog?.driver ?? '',
                        cell: (row) => <Watchdog of={row.watchdog} />,
                    },
                    {
                        ...ACTIONS_COLUMN,
width: '4rem', cell: ({ node }) => <Button kind="quiet" icon="more" label={t('Watchdog of {node}', { node })} onClick={(event) => openMenu(event, watchdogActions(node))} /> },
                ]}
            />
            <First of={times.advice} n={ADVICE_SHOWN}>
                {(advice) => (
                    <p key={advice.text} class="muted">
                        {adviceText(advice)}
                    </p>
                )}
            </First>
        </Card>
    );
}
