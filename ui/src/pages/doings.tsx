import { attempt, clusterTime } from '../api/call.ts';
import { doings, endOf, type Doing, type Wait, type Work } from '../core/doings.ts';
import { byText, clock, duration, later } from '../core/text.ts';
import { guestOf, ha, now, quorate, resources } from '../live/store.ts';
import { Button } from '../parts/dialog.tsx';
import { Card, First, useLoad } from '../parts/page.tsx';
import { Remedy } from '../parts/remedy.tsx';
import { State } from '../parts/status.tsx';
import { said, t } from '../words/words.ts';
import { acceptLoss } from './ha-forms.tsx';

const SENTENCES: Record<Work, [state: string, text: string]> = {
    silent: ['warn', later('{node} does not respond: if it stays offline, {n} {n:VM restarts|VMs restart} elsewhere')],
    lost: ['fence', later('{node} is being fenced: {n} {n:VM restarts|VMs restart} afterwards')],
    left: ['freeze', later('{n} {n:VM waits|VMs wait} for {node}, which is down')],
    recovery: ['recovery', later('{n} {n:VM|VMs} of {node} {n:waits|wait} for a node to start on')],
    held: ['recovery-held', later('{n} {n:VM|VMs} of {node} {n:needs|need} your confirmation')],
    starting: ['starting', later('{n} {n:VM is|VMs are} being started on {node}')],
    moving: ['migrate', later('{n} {n:VM is|VMs are} leaving {node}')],
};
const LINES = 5;
const NAMES = 6;
const ASK_MS = 2000; /* what the manager waits for changes without an event */

function Until({ end_s }: { end_s: number }) {
    const left_s = end_s - Math.max(now.value, clusterTime());
    return (
        <strong class="until">
            {left_s < 0.5
                ? t('any moment now')
                : t('in {time}, at {clock}', { time: duration(left_s), clock: clock(end_s) })}
        </strong>
    );
}

function Names({ sids }: { sids: string[] }) {
    return (
        <p class="names">
            {sids.slice(0, NAMES).map((sid) => {
                const vmid = Number(sid.replace(/^\w+:/, ''));
                return (
                    <a key={sid} href={`#/guest/${vmid}/ha`}>
                        {vmid} {guestOf(vmid)?.name}
                    </a>
                );
            })}
            {sids.length > NAMES && <a href="#/dc/ha/status">{t('{n} more', { n: sids.length - NAMES })}</a>}
        </p>
    );
}

function Line({ doing: { work, node, sids } }: { doing: Doing }) {
    /* They all wait for the same: one is asked about. */
    const { data } = useLoad(
        async () => {
            const answer = await attempt('GET /cluster/ha/explain/{sid}', { sid: sids[0]! });
            const waits = (answer?.waits ?? []) as Wait[];
            const refusals = (work === 'recovery' ? (answer?.nodes ?? []) : []) as { node: string; text: string }[];
            return { waits, refusals, end_s: endOf(waits, clusterTime()) };
        },
        [sids[0]],
        ASK_MS,
    );
    const [state, text] = SENTENCES[work];
    return (
        <li>
            <p class="big">
                <State of={state} text={t(text, { node, n: sids.length })} />
                {data?.end_s !== undefined && <Until end_s={data.end_s} />}
            </p>
            <Names sids={sids} />
            {work === 'held' && (
                <div class="toolbar">
                    {sids.slice(0, NAMES).map((sid) => (
                        <Button key={sid} writes onClick={() => acceptLoss(sid)}>
                            {t('Accept the loss of {sid}', { sid })}
                        </Button>
                    ))}
                </div>
            )}
            {data?.end_s === undefined &&
                data?.waits.map((wait) => (
                    <div key={wait.what} class="muted">
                        <p class="wrap">
                            {t('It waits for')} {said(wait.what)}
                        </p>
                        <Remedy wait={wait} />
                    </div>
                ))}
            <First of={byText(data?.refusals ?? [])} n={NAMES}>
                {({ nodes, text }) => (
                    <p key={nodes} class="muted wrap">
                        {nodes}: {said(text)}
                    </p>
                )}
            </First>
        </li>
    );
}

/** What is done about a loss, and until when; nothing while all is at rest. @node: only about its guests. */
export function Doings({ node }: { node?: string }) {
    const services = ha.value.filter((row) => row.type === 'service' && (node === undefined || row.node === node));
    const all = doings(services, (name) => resources.value.get(`node/${name}`)?.status);
    /* Without quorum the list is from before: a majority elsewhere may have done it all by now. */
    if (all.length === 0 || !quorate.value) return null;
    return (
        <Card title={t('What HA is doing')} icon="busy" class="doings">
            <ul>
                {all.slice(0, LINES).map((doing) => (
                    <Line key={doing.work + doing.node} doing={doing} />
                ))}
            </ul>
            {all.length > LINES && <a href="#/dc/ha/status">{t('{n} more', { n: all.length - LINES })}</a>}
        </Card>
    );
}
