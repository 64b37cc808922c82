import { attempt } from '../api/call.ts';
import { later } from '../core/text.ts';
import { ha, safety, type HaRow } from '../live/store.ts';
import { Card, Facts, useLoad } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { Table } from '../parts/table.tsx';
import { t } from '../words/words.ts';
import { FenceDevices } from './fence-devices.tsx';
import { Arming, conditionOf, leaseText, MemberStatus } from './ha.tsx';
import { OutageRisks } from './suspension.tsx';
import { Times } from './times.tsx';

const PROOFS: Record<string, string> = {
    both: later('its watchdog, or a tested fence device: whichever is faster'),
    watchdog: later('its watchdog; no fence device is used'),
    hardware: later('only a tested fence device'),
};

function Device({ node }: { node: string }) {
    if (!safety.value) return <State of="unknown" text={t('unknown')} />;
    const text = safety.value.fencing.find((row) => row.node === node)?.status.replace(`${node}: `, '');
    if (text === undefined) return <>{t('none')}</>;
    return /NOT |is used:/.test(text) ? <State of="warn" text={text} /> : <>{text}</>;
}

/** How it is made sure that a lost node is off, before its guests start elsewhere. */
export function Fencing() {
    const options = useLoad(() => attempt('GET /cluster/options') as Promise<{ fencing?: string } | undefined>).data;
    const arming = ha.value.find((row) => row.id === 'fencing');
    return (
        <>
            <Card title={t('Fencing')} icon="fenced" actions={<Arming />}>
                <Facts
                    of={[
                        [t('State'), arming ? <MemberStatus row={arming} /> : <State of="unknown" />],
                        [t('Fencing method'), options && t(PROOFS[options.fencing ?? 'both'] ?? '')],
                    ]}
                />
            </Card>
            <FenceDevices />
            <Times />
            <OutageRisks />
            <Card title={t('Nodes')} icon="node">
                <Table<HaRow>
                    label={t('Fencing')}
                    rows={ha.value.filter((row) => row.type === 'lrm')}
                    id={(row) => row.id}
                    sort="status"
                    columns={[
                        {
                            key: 'status',
                            title: t('Status'),
                            value: (row) => `${Number(conditionOf(row) !== 'error')} ${row.node}`,
                            cell: (row) => <MemberStatus row={row} />,
                        },
                        { key: 'lease', title: t('Lease'), wide: true, value: leaseText },
                        {
                            key: 'device',
                            title: t('Fence device'),
                            value: (row) => row.node,
                            cell: (row) => <Device node={row.node} />,
                        },
                    ]}
                />
            </Card>
        </>
    );
}
