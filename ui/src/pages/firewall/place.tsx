import { signal } from '@preact/signals';
import { useState } from 'preact/hooks';
import { ApiError, call, clusterTime } from '../../api/call.ts';
import { Button, closeDialog, confirm, Dialog, openDialog, Problem } from '../../parts/dialog.tsx';
import { useLoad, type Loaded } from '../../parts/page.tsx';
import { t } from '../../words/words.ts';

/** Whose firewall a page shows. */
export interface Place {
    kind: 'cluster' | 'node' | 'vm';
    /** the path of its API methods */
    api: string;
    node?: string;
    vmid?: number;
}

export const CLUSTER = '/cluster/firewall';

/** Of a broken line: the reason, by field. */
export type Errors = Record<string, string>;

const TRIAL_S = 60;

/** Counts the changes made from this window. One change can affect every list: a rename, for example. */
export const revision = signal(0);
/** When the trial that this window has started will be undone, for users who may not read the status. */
export const trialEnd = signal(0);

export const useFirewall = <T,>(path: string, params?: Record<string, unknown>, everyMs?: number): Loaded<T> =>
    useLoad(() => call(`GET ${path}`, params) as Promise<T>, [path, revision.value], everyMs);

type Method = `${'POST' | 'PUT' | 'DELETE'} ${string}`;

async function send(method: Method, params: Record<string, unknown>): Promise<void> {
    try {
        await call(method, params);
    } finally {
        revision.value++; /* also after a stale digest */
    }
}

function CutOff({ reason, repeat }: { reason: string; repeat: (extra: Record<string, number>) => Promise<void> }) {
    const [error, setError] = useState<unknown>();
    const attempt = () =>
        repeat({ 'revert-after': TRIAL_S }).then(() => {
            trialEnd.value = clusterTime() + TRIAL_S;
            closeDialog();
        }, setError);
    return (
        <Dialog title={t('This change would cut off a connection')}>
            <div class="text">
                <p class="wrap">{reason}</p>
                <p>{t('Nothing has been saved. A trial is undone unless you keep it in time.')}</p>
            </div>
            <Problem error={error} />
            <div class="actions">
                <Button onClick={closeDialog}>{t('Cancel')}</Button>
                <Button kind="danger" writes onClick={() => void repeat({ confirm: 1 }).then(closeDialog, setError)}>
                    {t('Apply anyway')}
                </Button>
                <Button kind="primary" writes onClick={() => void attempt()}>
                    {t('Try for {n} seconds', { n: TRIAL_S })}
                </Button>
            </div>
        </Dialog>
    );
}

/** Makes a change. If the API refuses it as a lock-out, a dialog offers to try it or to force it. */
export async function change(method: Method, params: Record<string, unknown> = {}): Promise<void> {
    try {
        await send(method, params);
    } catch (error) {
        if (!(error instanceof ApiError) || !error.errors.confirm) throw error;
        const reason = error.message;
        openDialog(() => <CutOff reason={reason} repeat={(extra) => send(method, { ...params, ...extra })} />);
    }
}

export const confirmRemoval = (name: string, text: string, path: string, params?: Record<string, unknown>) =>
    confirm({
        title: t('Remove {key}', { key: name }),
        action: t('Remove'),
        danger: true,
        text,
        run: () => change(`DELETE ${path}`, params),
    });

export const RowActions = ({ name, edit, remove }: { name: string; edit: () => void; remove: () => void }) => (
    <span class="row-actions">
        <Button kind="quiet" icon="edit" writes label={t('Edit {key}', { key: name })} onClick={edit} />
        <Button kind="quiet" icon="trash" writes label={t('Remove {key}', { key: name })} onClick={remove} />
    </span>
);

/** A line's comment, or what is wrong with the line. */
export const Remark = ({ of: { comment, errors } }: { of: { comment?: string; errors?: Errors } }) =>
    errors ? <span class="wrong wrap">{Object.values(errors).join('; ')}</span> : <span class="wrap">{comment}</span>;

export const LOG_LEVELS = ['emerg', 'alert', 'crit', 'err', 'warning', 'notice', 'info', 'debug', 'nolog'];
