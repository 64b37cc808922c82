import { attempt } from '../api/call.ts';
import { clock, dateTime } from '../core/text.ts';
import { nodes } from '../live/store.ts';
import { Icon } from '../parts/icon.tsx';
import { Card, useLoad } from '../parts/page.tsx';
import { t } from '../words/words.ts';

const EVERY_MS = 3000;
const EVENTS = 50;

interface SelfFencing {
    suspended: { vmid: number; since: number; resets: boolean }[];
    risks: { vmid: number; node: string; certain: boolean; reason: string }[];
    events: { time: number; event: string; text: string }[];
}

const ask = (node: string) =>
    attempt('GET /nodes/{node}/ha/self-fencing', { node }) as unknown as Promise<SelfFencing | undefined>;

const online = () => nodes.value.filter(({ status }) => status === 'online').map(({ node }) => node!);

function useSelfFencing() {
    const names = online();
    const load = () => Promise.all(names.map(async (node) => ({ node, told: await ask(node) })));
    return useLoad(load, [names.join()], EVERY_MS).data ?? [];
}

/** For a console without quorum: the VMs that the nodes it still reaches have suspended. */
export function Suspended() {
    return (
        <>
            {useSelfFencing().map(({ node, told }) => {
                const vms = told?.suspended ?? [];
                return (
                    vms.length > 0 && (
                        <p key={node} class="banner warn" role="status">
                            <Icon name="paused" />
                            <span class="space">
                                {t(
                                    '{node} has suspended its HA VMs since {time}: {vms}. Each resumes when quorum returns, unless it was recovered on another node by then.',
                                    {
                                        node,
                                        time: dateTime(vms[0]!.since),
                                        vms: vms.map(({ vmid }) => vmid).join(', '),
                                    },
                                )}{' '}
                                {vms.some(({ resets }) => resets) && t('In that case this node resets.')}
                            </span>
                        </p>
                    )
                );
            })}
        </>
    );
}

/** The HA VMs that their node could not suspend. */
export function OutageRisks() {
    const risks = useSelfFencing().flatMap(({ told }) => told?.risks ?? []);
    if (risks.length === 0) return null;
    return (
        <Card title={t('VMs that a network outage would kill')} icon="paused">
            <ul>
                {risks.map(({ vmid, node, certain, reason }) => (
                    <li key={vmid}>
                        {certain
                            ? t('VM {vmid} on {node}: {reason}', { vmid, node, reason })
                            : t('VM {vmid} on {node}, if QEMU does not finish its writes in time: {reason}', {
                                  vmid,
                                  node,
                                  reason,
                              })}
                    </li>
                ))}
            </ul>
        </Card>
    );
}

/** No manager sees an outage of the whole network, so each node reports its own part. */
export function Outages() {
    const events = useSelfFencing()
        .flatMap(({ node, told }) => (told?.events ?? []).map((event) => ({ ...event, node })))
        .sort((a, b) => a.time - b.time)
        .slice(-EVENTS);
    if (events.length === 0) return null;
    return (
        <Card title={`${dateTime(events.at(-1)!.time)}  ${t('Outages and self-fencing')}`} icon="paused">
            <ol class="events">
                {events.map(({ time, text, node }, n) => (
                    <li key={n}>
                        <time title={dateTime(time)}>{clock(time)}</time>
                        <span>{text}</span>
                        <small>{node}</small>
                    </li>
                ))}
            </ol>
        </Card>
    );
}
