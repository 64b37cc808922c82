import { useEffect, useState } from 'preact/hooks';
import { call } from '../api/call.ts';
import { bulkResults, type BulkResult } from '../core/bulk.ts';
import type { Resource } from '../core/resource.ts';
import { parseUpid } from '../core/upid.ts';
import { Dialog, Problem } from '../parts/dialog.tsx';
import { State } from '../parts/status.tsx';
import { Table } from '../parts/table.tsx';
import { t } from '../words/words.ts';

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
    const done = outcomes.filter((one) => one.state === 'ok').length + failed;
    return (
        <Dialog title={title} wide>
            <p role="status">{t('{done} of {all} done, {failed} failed', { done, all: chosen.length, failed })}</p>
            <progress class="whole" max={chosen.length} value={done} aria-label={title} />
            <Problem error={error} />
            <Table
                label={title}
                rows={outcomes.sort((a, b) => Number(b.state === 'error') - Number(a.state === 'error'))}
                id={(one) => one.guest.id}
                columns={[
                    { key: 'guest', title: t('VM'), value: ({ guest }) => `${guest.vmid} ${guest.name ?? ''}` },
                    {
                        key: 'result',
                        title: t('Result'),
                        value: (one) => one.state,
                        cell: (one) => <State of={one.state} text={one.why} />,
                    },
                ]}
            />
        </Dialog>
    );
}
