import { call } from '../api/call.ts';
import type { Wait } from '../core/doings.ts';
import { SYNC_POLL_MS } from '../core/replication.ts';
import type { Resource } from '../core/resource.ts';
import { duration } from '../core/text.ts';
import { eventsOf, type Decision } from '../core/timeline.ts';
import { ha, quorate, replications } from '../live/store.ts';
import { Button, confirm } from '../parts/dialog.tsx';
import { Card, Facts, Show, useLoad } from '../parts/page.tsx';
import { Remedy } from '../parts/remedy.tsx';
import { At, State } from '../parts/status.tsx';
import { Table } from '../parts/table.tsx';
import { said, t } from '../words/words.ts';
import { acceptLoss, editResource } from './ha-forms.tsx';
import { protect } from './protect.tsx';
import { RuleList } from './rules.tsx';
import { sentence } from './timeline.tsx';

export interface Explanation {
    node?: string;
    next?: string;
    state?: string;
    why: string[];
    waits: Wait[];
    'missing-disks'?: string;
    decisions?: Decision[];
    nodes?: { node: string; verdict: string; text: string; score?: number }[];
}

const explain = (guest: Resource) =>
    useLoad(
        () => call('GET /cluster/ha/explain/{sid}', { sid: `vm:${guest.vmid}` }) as unknown as Promise<Explanation>,
        [guest.node, guest.status, guest.hastate, quorate.value],
        replications.value.some((job) => job.sync && job.guest === guest.vmid) ? SYNC_POLL_MS : undefined,
    );

/** What the manager would say if it could be asked: why the guest is where it is. */
export function WhyHere({ guest }: { guest: Resource }) {
    if (!guest.hastate) {
        return (
            <Card title={t('Why here?')} icon="shieldOff">
                <p>
                    {t('It was placed here manually. It is not under HA: if {node} fails, it stays down.', {
                        node: guest.node,
                    })}
                </p>
                <Button icon="shield" writes onClick={() => protect(guest)}>
                    {t('Protect it')}
                </Button>
            </Card>
        );
    }
    return (
        <Card title={t('Why here?')} icon="shield">
            <Reasons guest={guest} short />
        </Card>
    );
}

/** The last decision that gave it a node, if that is among the newest. */
function Arrival({ guest, decisions }: { guest: Resource; decisions: Decision[] }) {
    const event = decisions
        .flatMap(eventsOf)
        .filter(({ name }) => ['service-added', 'service-recovered', 'move-decided'].includes(name))
        .filter(({ fields }) => fields.sid === `vm:${guest.vmid}` && (fields.to ?? fields.node) === guest.node)
        .sort((a, b) => a.at - b.at)
        .at(-1);
    return event ? (
        <li>
            <At at={event.at} />: {sentence(event)}
        </li>
    ) : null;
}

const Worth = ({ verdict }: { verdict: string }) =>
    verdict === 'chosen' ? (
        <State of="ok" text={t('chosen')} />
    ) : verdict === 'usable' ? (
        <>{t('usable')}</>
    ) : (
        <State of="disabled" text={t('rejected')} />
    );

const startWithout = (sid: string, disks: string) =>
    confirm({
        title: t('Start {sid} without its missing disks', { sid }),
        text: t('These disks are detached, and their data stays on the failed node: {disks}', { disks }),
        action: t('Start without them'),
        danger: true,
        run: () => call('POST /cluster/ha/resources/{sid}/accept-loss', { sid }),
    });

const recover = (sid: string) =>
    confirm({
        title: t('Recover {sid}', { sid }),
        text: t('HA starts the VM again, if necessary on another node.'),
        action: t('Recover now'),
        run: () => call('POST /cluster/ha/resources/{sid}/recover', { sid }),
    });

function Reasons({ guest, short }: { guest: Resource; short?: boolean }) {
    const answer = explain(guest);
    return (
        <Show of={answer}>
            {({ why, waits, nodes, decisions = [], 'missing-disks': missing }) => (
                <>
                    <ul class="reasons">
                        {why.map((line) => (
                            <li key={line}>{said(line)}</li>
                        ))}
                        <Arrival guest={guest} decisions={decisions} />
                    </ul>
                    {ha.value.some(({ sid, state }) => sid === `vm:${guest.vmid}` && state === 'recovery-held') && (
                        <Button kind="primary" writes onClick={() => acceptLoss(`vm:${guest.vmid}`)}>
                            {t('Start from the replica')}
                        </Button>
                    )}
                    {waits.some(({ command }) => command?.startsWith('ha-manager recover ')) && (
                        <Button writes onClick={() => recover(`vm:${guest.vmid}`)}>
                            {t('Recover now')}
                        </Button>
                    )}
                    {missing && (
                        <Button writes onClick={() => startWithout(`vm:${guest.vmid}`, missing)}>
                            {t('Start without the missing disks')}
                        </Button>
                    )}
                    {waits.length > 0 && (
                        <>
                            <h3>{t('It waits for')}</h3>
                            <ul class="reasons">
                                {waits.map((one) => (
                                    <li key={one.what}>
                                        {said(one.what)}
                                        {one.left_ms !== undefined && (
                                            <b> {t('(at most {time})', { time: duration(one.left_ms / 1000) })}</b>
                                        )}
                                        <Remedy wait={one} />
                                    </li>
                                ))}
                            </ul>
                        </>
                    )}
                    {!short && nodes && (
                        <Table
                            label={t('Evaluation of the nodes')}
                            rows={nodes}
                            sort="verdict"
                            id={(row) => row.node}
                            columns={[
                                { key: 'node', title: t('Node'), width: '8rem', value: (row) => row.node },
                                {
                                    key: 'verdict',
                                    title: t('Verdict'),
                                    width: '10rem',
                                    value: (row) => ['chosen', 'usable', row.verdict].indexOf(row.verdict),
                                    cell: (row) => <Worth verdict={row.verdict} />,
                                },
                                {
                                    key: 'text',
                                    title: t('Reason'),
                                    value: (row) => (row.text === row.verdict ? '' : said(row.text)),
                                },
                            ]}
                        />
                    )}
                </>
            )}
        </Show>
    );
}

export function GuestHa({ guest }: { guest: Resource }) {
    const sid = `vm:${guest.vmid}`;
    const row = ha.value.find((one) => one.sid === sid);
    if (!row) return <WhyHere guest={guest} />;
    const remove = () =>
        confirm({
            title: t('Remove {sid} from HA', { sid }),
            text: t('The VM keeps running, but is not restarted if its node fails. It is also removed from its rules.'),
            action: t('Remove'),
            danger: true,
            run: () => call('DELETE /cluster/ha/resources/{sid}', { sid }),
        });
    return (
        <>
            <Card
                title={t('High availability')}
                icon="shield"
                actions={
                    <>
                        <Button icon="shield" writes onClick={() => protect(guest)}>
                            {t('Protect')}
                        </Button>
                        <Button icon="edit" writes onClick={() => void editResource(sid)}>
                            {t('Edit')}
                        </Button>
                        <Button icon="trash" writes onClick={remove}>
                            {t('Remove')}
                        </Button>
                    </>
                }
            >
                <Facts
                    of={[
                        [t('State'), <State of={row.state} />],
                        [t('Requested state'), row.request_state && t(row.request_state)],
                        [t('Node'), row.node],
                        [t('Comment'), row.comment],
                    ]}
                />
                <Reasons guest={guest} />
            </Card>
            <Card title={t('Affinity rules that name it')} icon="tag">
                <RuleList resource={sid} />
            </Card>
        </>
    );
}
