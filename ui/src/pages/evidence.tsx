import type { ComponentChildren } from 'preact';
import { call } from '../api/call.ts';
import type { Resource } from '../core/resource.ts';
import { duration } from '../core/text.ts';
import { quorate } from '../live/store.ts';
import { Card, Facts, Show, useLoad } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { t } from '../words/words.ts';

const POLL_MS = 30_000;

/** Times are Unix times of the node that has responded, and `time` is its present. */
interface Evidence {
    time: number;
    node: string;
    status: 'running' | 'paused' | 'stopped' | 'down' | 'unknown';
    confirmed?: number;
    restart?: { node: string; loss?: number };
    replicas: { job: string; node: string; usable: number; time?: number; verified?: number }[];
    backup?: { time: number; storage?: string; seen: number; verifiable: number; verified?: number };
}

const Good = ({ text }: { text: string }) => <State of="ok" text={text} />;
const Lacking = ({ text }: { text: string }) => <State of="warn" text={text} />;
const ageAt = (vm: Evidence, at: number) => duration(Math.max(1, vm.time - at));

function status(vm: Evidence) {
    if (vm.status === 'down') return <State of="error" text={t('It should run, but is down.')} />;
    if (vm.status === 'unknown' || !vm.confirmed) return <Lacking text={t('No node confirms whether it runs.')} />;
    if (vm.status !== 'running') return <State of={vm.status} />;
    return <Good text={t('It ran on {node} {age} ago.', { node: vm.node, age: ageAt(vm, vm.confirmed) })} />;
}

function restart({ status: now, restart: plan }: Evidence) {
    if (now !== 'running' && now !== 'paused') return undefined;
    if (!plan) return <Lacking text={t('No node would restart it.')} />;
    const { node, loss } = plan;
    if (loss === undefined) return <Lacking text={t('It restarts on {node}, with an unknown loss.', { node })} />;
    if (loss === 0) return <Good text={t('It restarts on {node}, and loses no completed write.', { node })} />;
    return <Good text={t('It restarts on {node}, and loses the last {age}.', { node, age: duration(loss) })} />;
}

function replica(vm: Evidence, { usable, time, verified }: Evidence['replicas'][number]) {
    if (!usable || !time) return <Lacking text={t('It is not usable.')} />;
    const age = ageAt(vm, time);
    if (!verified) return <Lacking text={t('It is {age} old, and not verified.', { age })} />;
    return <Good text={t('It is {age} old, and was verified {since} ago.', { age, since: ageAt(vm, verified) })} />;
}

function backup(vm: Evidence) {
    if (!vm.backup) return <Lacking text={t('It has no backup.')} />;
    const { storage } = vm.backup;
    const age = ageAt(vm, vm.backup.time);
    return <Good text={storage ? t('{age} ago, on {storage}', { age, storage }) : t('{time} ago', { time: age })} />;
}

function verification(vm: Evidence) {
    if (!vm.backup) return undefined;
    const { verified, verifiable, seen } = vm.backup;
    if (verified) return <Good text={t('{time} ago', { time: ageAt(vm, verified) })} />;
    if (verifiable) return <Lacking text={t('Its backups have never been verified.')} />;
    return t('The archive was there {age} ago. Only a restore checks its content.', { age: ageAt(vm, seen) });
}

/** What the verdict about this VM rests on. */
export function VmEvidence({ guest }: { guest: Resource }) {
    const loaded = useLoad(
        () => call('GET /cluster/verdict/vms/{vmid}', { vmid: guest.vmid! }) as unknown as Promise<Evidence>,
        [guest.vmid, guest.node, guest.status, guest.hastate, guest.lock, quorate.value],
        POLL_MS,
    );
    return (
        <Card title={t('Is it safe?')} icon="shield">
            <Show of={loaded}>
                {(vm) => (
                    <Facts
                        of={[
                            [t('Last report'), status(vm)],
                            [t('If its node fails'), restart(vm)],
                            ...vm.replicas.map((one): [string, ComponentChildren] => [
                                t('Replica on {node}', { node: one.node }),
                                replica(vm, one),
                            ]),
                            [t('Last backup'), backup(vm)],
                            [t('Last verification'), verification(vm)],
                        ]}
                    />
                )}
            </Show>
        </Card>
    );
}
