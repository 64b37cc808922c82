import { useEffect, useState } from 'preact/hooks';
import { call } from '../api/call.ts';
import { bulkResults, type BulkResult } from '../core/bulk.ts';
import type { Resource } from '../core/resource.ts';
import { parseUpid } from '../core/upid.ts';
import { Dialog, Problem } from '../parts/dialog.tsx';
import { Show, useLoad } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { Table } from '../parts/table.tsx';
import { said, t } from '../words/words.ts';

const POLL_MS = 500;

interface Progress {
    lines: string[];
    /** the task's status, once it has ended */
    end?: string;
    error?: unknown;
}

function useProgress(upid: string): Progress {
    const [progress, setProgress] = useState<Progress>({ lines: [] });
    useEffect(() => {
        const task = { node: parseUpid(upid)!.node, upid };
        const closed = new AbortController();
        const poll = async (): Promise<void> => {
            for (let end: string | undefined; end === undefined && !closed.signal.aborted;) {
                try {
                    /* The status first: the log is complete if the task had ended by then. */
                    const { status, exitstatus } = await call('GET /nodes/{node}/tasks/{upid}/status', task);
                    const log = await call('GET /nodes/{node}/tasks/{upid}/log', { ...task, limit: 0 });
                    if (status === 'stopped') end = exitstatus ?? '';
                    setProgress({ lines: log.map((line) => line.t), end });
                } catch (error) {
                    setProgress((old) => ({ ...old, error }));
                }
                await new Promise((resolve) => setTimeout(resolve, POLL_MS));
            }
        };
        void poll();
        return () => closed.abort();
    }, [upid]);
    return progress;
}

function Warnings({ upid }: { upid: string }) {
    const log = useLoad(() => call('GET /nodes/{node}/tasks/{upid}/log', { node: parseUpid(upid)!.node, upid, limit: 0 }));
    return (
        <Show of={log}>
            {(lines) => {
                const warnings = lines.flatMap((line) => /^WARN: (.*)/.exec(line.t)?.[1] ?? []);
                return <State of="warn" text={warnings.map(said).join('; ') || undefined} />;
            }}
        </Show>
    );
}

function Result({ state, why, upid }: { state: string; why?: string; upid?: string }) {
    if (state === 'requested') return <State of="queued" text={t('Requested from HA')} />;
    return upid ? <Warnings upid={upid} /> : <State of={state} text={why} />;
}

const severity = ({ state }: { state: string }) => ['warn', 'error'].indexOf(state);

/** Shows the progress of a bulk task. The task continues without this dialog. */
export function BulkRun({ title, chosen, upid }: { title: string; chosen: Resource[]; upid: string }) {
    const { lines, end, error } = useProgress(upid);
    const results = bulkResults(lines);
    const resultOf = (guest: Resource): BulkResult | { state: 'queued'; why?: string } => {
        const result = results.get(guest.vmid!);
        if (end === undefined) return result ?? { state: 'queued' };
        if (result && result.state !== 'busy') return result;
        return /^(OK|WARNINGS)/.test(end) ? { state: 'ok', why: t('Nothing to do') } : { state: 'error', why: end };
    };
    const outcomes = chosen.map((guest) => ({ guest, ...resultOf(guest) }));
    const failed = outcomes.filter((one) => one.state === 'error').length;
    const done = outcomes.filter((one) => one.state !== 'queued' && one.state !== 'busy').length;
    return (
        <Dialog title={title} wide>
            <p role="status">{t('{done} of {all} done, {failed} failed', { done, all: chosen.length, failed })}</p>
            <progress class="whole" max={chosen.length} value={done} aria-label={title} />
            <Problem error={error} />
            <Table
                label={title}
                rows={outcomes.sort((a, b) => severity(b) - severity(a))}
                id={(one) => one.guest.id}
                columns={[
                    { key: 'guest', title: t('VM'), value: ({ guest }) => `${guest.vmid} ${guest.name ?? ''}` },
                    {
                        key: 'result',
                        title: t('Result'),
                        value: (one) => one.state,
                        cell: (one) => <Result {...one} />,
                    },
                ]}
            />
        </Dialog>
    );
}
