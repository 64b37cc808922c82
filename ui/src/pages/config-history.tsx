import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { call } from '../api/call.ts';
import { dateTime, few } from '../core/text.ts';
import { Button, closeDialog, closerOfThis, Dialog, openDialog, Problem } from '../parts/dialog.tsx';
import { Show, useLoad } from '../parts/page.tsx';
import { Consequences, type Report } from '../parts/preflight.tsx';
import { ACTIONS_COLUMN, Table } from '../parts/table.tsx';
import { t } from '../words/words.ts';

const PAGE_ROWS = 200;
const REFRESH_MS = 30_000;
const TONES: Record<string, string> = { '+': 'ok', '-': 'bad' };

interface Revision {
    revision: number;
    time: number;
    user: string;
    node: string;
    command: string;
    files: string[];
}

interface Outcome {
    files: string[];
    diff: string;
    skipped: string[];
    warnings: string[];
    preflight?: Report;
}

interface ChangeProps {
    revision: number;
    vmid?: number;
    reload: () => void;
}

const Diff = ({ text }: { text: string }): JSX.Element => (
    <pre class="log" tabIndex={0}>
        {text.split('\n').map((line, index) => (
            <div key={index} class={/^(---|\+\+\+) /.test(line) ? undefined : TONES[line.charAt(0)]}>
                {line}
            </div>
        ))}
    </pre>
);

const Notes = ({ of }: { of: Outcome }): JSX.Element => (
    <>
        {[...of.skipped.map((text) => t('Not reverted: {text}', { text })), ...of.warnings].map((text) => (
            <p key={text} class="note">
                {text}
            </p>
        ))}
    </>
);

/** Shows a dry run first: with later changes, a revert is not simply the diff reversed. */
function RevertDialog({ revision, vmid, reload }: ChangeProps): JSX.Element {
    const send = (dry: boolean): Promise<Outcome> =>
        call('POST /cluster/revisions', { revision, vmid, 'dry-run': dry }) as Promise<Outcome>;
    const preview = useLoad(() => send(true), [revision]);
    const [busy, setBusy] = useState(false);
    const [done, setDone] = useState<Outcome>();
    const [error, setError] = useState<unknown>();
    const run = async (): Promise<void> => {
        const close = closerOfThis();
        setBusy(true);
        setError(undefined);
        try {
            const outcome = await send(false);
            reload();
            if (outcome.warnings.length === 0) close();
            else setDone(outcome);
        } catch (cause) {
            setError(cause);
        }
        setBusy(false);
    };
    return (
        <Dialog wide title={t('Revert revision {revision}', { revision })}>
            <Show of={preview}>
                {(plan) => (
                    <>
                        {plan.files.length > 0 ? <Diff text={plan.diff} /> : <p>{t('There is nothing to revert.')}</p>}
                        {!done && plan.preflight && <Consequences of={plan.preflight} />}
                        <Notes of={done ?? plan} />
                        <Problem error={error} />
                        <div class="actions">
                            <Button onClick={closeDialog}>{done ? t('Close') : t('Cancel')}</Button>
                            {!done && plan.files.length > 0 && (
                                <Button kind="danger" writes off={busy && t('In progress')} onClick={() => void run()}>
                                    {t('Revert')}
                                </Button>
                            )}
                        </div>
                    </>
                )}
            </Show>
        </Dialog>
    );
}

const RevertButton = (props: ChangeProps): JSX.Element => (
    <Button writes onClick={() => openDialog(() => <RevertDialog {...props} />)}>
        {t('Revert')}
    </Button>
);

function DiffDialog(props: ChangeProps): JSX.Element {
    const { revision, vmid } = props;
    const change = useLoad(() => call('GET /cluster/revisions/{revision}', { revision, vmid }), [revision]);
    return (
        <Dialog wide title={t('Revision {revision}', { revision })}>
            <Show of={change}>{({ diff }) => <Diff text={diff} />}</Show>
            <div class="actions">
                <RevertButton {...props} />
            </div>
        </Dialog>
    );
}

function matches(row: Revision, words: string[]): boolean {
    const text = [row.revision, dateTime(row.time), row.user, row.node, row.command, ...row.files]
        .join(' ')
        .toLowerCase();
    return words.every((word) => text.includes(word));
}

/** The changes of the whole configuration, or those of one VM. */
export function ConfigHistory({ vmid }: { vmid?: number }): JSX.Element {
    const [pageLimit, setLimit] = useState(PAGE_ROWS);
    const [filter, setFilter] = useState('');
    const words = filter.toLowerCase().split(/\s+/).filter(Boolean);
    const limit = words.length > 0 ? 0 : pageLimit; /* a filter searches all changes */
    const list = useLoad(
        () => call('GET /cluster/revisions', { vmid, limit }) as Promise<Revision[]>,
        [vmid, limit],
        REFRESH_MS,
    );
    const propsOf = ({ revision }: Revision): ChangeProps => ({ revision, vmid, reload: list.reload });
    const open = (row: Revision): void => openDialog(() => <DiffDialog {...propsOf(row)} />);
    return (
        <>
            <div class="toolbar">
                <input
                    type="search"
                    value={filter}
                    placeholder={t('Filter: user, node, command or file')}
                    aria-label={t('Filter changes')}
                    onInput={(event) => setFilter(event.currentTarget.value)}
                />
            </div>
            <Show of={list}>
                {(rows) => (
                    <>
                        <Table
                            label={t('Change History')}
                            rows={rows.filter((row) => matches(row, words))}
                            layout="stacked"
                            id={(row) => String(row.revision)}
                            empty={rows.length > 0 ? t('No change matches the filter.') : t('No changes are recorded.')}
                            onOpen={open}
                            columns={[
                                { key: 'revision', title: t('Revision'), value: (row) => row.revision, width: '6rem' },
                                { key: 'time', title: t('Time'), value: (row) => dateTime(row.time) },
                                { key: 'user', title: t('User'), value: (row) => row.user },
                                { key: 'node', title: t('Node'), value: (row) => row.node, wide: true },
                                { key: 'command', title: t('Command'), value: (row) => row.command },
                                { key: 'files', title: t('Files'), value: (row) => few(row.files), wide: true },
                                {
                                    ...ACTIONS_COLUMN,
                                    width: '13rem',
                                    cell: (row) => (
                                        <span class="row-actions">
                                            <Button onClick={() => open(row)}>{t('Diff')}</Button>
                                            <RevertButton {...propsOf(row)} />
                                        </span>
                                    ),
                                },
                            ]}
                        />
                        {limit > 0 && rows.length === limit && (
                            <Button onClick={() => setLimit(2 * limit)}>{t('Load older changes')}</Button>
                        )}
                    </>
                )}
            </Show>
        </>
    );
}
