import { signal } from '@preact/signals';
import type { ComponentChildren, JSX } from 'preact';
import { useEffect, useId, useRef, useState } from 'preact/hooks';
import { ApiError, caution } from '../api/call.ts';
import type { Statement } from '../core/safety.ts';
import { clock, later } from '../core/text.ts';
import { quorate } from '../live/store.ts';
import { said, sentenceOf, t } from '../words/words.ts';
import { Icon, type IconName } from './icon.tsx';

/* ------------------------------------------------------------------ buttons */

interface ButtonProps {
    children?: ComponentChildren;
    icon?: IconName;
    kind?: 'primary' | 'danger' | 'quiet';
    /** why it cannot be pressed now */
    off?: string | false | undefined;
    /** it changes something: off while there is no quorum */
    writes?: boolean;
    label?: string;
    type?: 'button' | 'submit';
    onClick?: (event: MouseEvent) => void;
    pressed?: boolean;
    class?: string;
}

export function Button({
    children,
    icon,
    kind,
    off,
    writes,
    label,
    type = 'button',
    onClick,
    pressed,
    class: extra = '',
}: ButtonProps) {
    const why = off || (writes && quorate.value === false ? t('No quorum: nothing can be changed now') : undefined);
    return (
        <button
            type={type}
            class={`button ${kind ?? ''} ${extra}`}
            aria-disabled={why ? 'true' : undefined}
            title={why || label}
            aria-label={label}
            aria-pressed={pressed}
            /* A double click asks for one change. */
            onClick={(event) => (why || (writes && event.detail > 1) ? event.preventDefault() : onClick?.(event))}
        >
            {icon && <Icon name={icon} />}
            {children !== undefined && <span>{children}</span>}
        </button>
    );
}

/* ------------------------------------------------------------------ errors */

const WAYS_OUT: Record<number, string> = {
    403: later('An administrator can grant the missing privilege under Permissions.'),
    596: later('Check that the node is on and that its quorate-proxyd runs.'),
};

/** What went wrong, why, and the way out; stays until it is mended. */
export function Problem({ error, what, retry }: { error: unknown; what?: string; retry?: () => void }) {
    if (error === undefined || error === null) return null;
    const missing = error instanceof ApiError && error.isMissing;
    const text = error instanceof Error ? error.message : String(error);
    if (missing) return <p class="note">{t('Not supported by Quorate: {method}', { method: error.method })}</p>;
    const wayOut = error instanceof ApiError && WAYS_OUT[error.status];
    const other = error instanceof ApiError ? Object.entries(error.errors) : [];
    return (
        <div class="problem" role="alert">
            <Icon name="error" />
            <div>
                {what && <strong>{what} </strong>}
                <span class="reason">{text}</span>
                {wayOut && <p>{t(wayOut)}</p>}
                {other.length > 0 && (
                    <ul>
                        {other.map(([name, why]) => (
                            <li key={name}>
                                <code>{name}</code>: {why}
                            </li>
                        ))}
                    </ul>
                )}
            </div>
            {retry && <Button onClick={retry}>{t('Try again')}</Button>}
        </div>
    );
}

/** What came with a change that was made. It stays until it is closed. @fix: the button that ends a statement */
export function Caution({ fix }: { fix?: (of: Statement, onChosen: () => void) => ComponentChildren }) {
    if (!caution.value) return null;
    const { text, statements, at } = caution.value;
    const close = () => (caution.value = undefined);
    const rest = text.split('\n').map(said).join('; ');
    return (
        <div class="banner warn caution" role="alert">
            <Icon name="warn" />
            <ul class="findings">
                {statements.map((statement) => (
                    <li key={statement.text}>
                        <div>{sentenceOf(statement)}</div>
                        {fix?.(statement, close)}
                    </li>
                ))}
                {text && <li>{t('Done at {time}, but: {text}', { time: clock(at), text: rest })}</li>}
            </ul>
            <Button onClick={close}>{t('Understood')}</Button>
        </div>
    );
}

/* ------------------------------------------------------------------ dialogs */

/** One at a time: what is opened from a dialog takes its place. */
const current = signal<(() => JSX.Element) | undefined>(undefined);
export const openDialog = (render: () => JSX.Element) => {
    current.value = render;
};
export const closeDialog = () => {
    current.value = undefined;
};
/* It belongs to the page under it: who goes back leaves both. */
addEventListener('hashchange', closeDialog);
/** Returns: what closes the dialog that is open now, but not one that took its place. */
export const closerOfThis = () => {
    const mine = current.value;
    return () => {
        if (current.value === mine) closeDialog();
    };
};

export function DialogHost() {
    const Shown = current.value;
    return Shown ? <Shown /> : null;
}

export function Dialog({
    title,
    children,
    wide,
    footer,
}: {
    title: string;
    children: ComponentChildren;
    wide?: boolean;
    footer?: ComponentChildren;
}) {
    const element = useRef<HTMLDialogElement>(null);
    const id = useId();
    /* One that comes while the page is covered is shown here, too. */
    const [earlier] = useState(caution.peek());
    useEffect(() => {
        const before = document.activeElement as HTMLElement | null;
        element.current?.showModal();
        return () => before?.focus?.();
    }, []);
    return (
        <dialog
            ref={element}
            class={wide ? 'wide' : ''}
            aria-labelledby={id}
            onClose={closeDialog}
            onCancel={closeDialog}
        >
            <header>
                <h2 id={id}>{title}</h2>
                <Button kind="quiet" icon="close" label={t('Close')} onClick={closeDialog} />
            </header>
            <div class="body">
                {caution.value !== earlier && <Caution />}
                {children}
            </div>
            {footer && <footer>{footer}</footer>}
        </dialog>
    );
}

interface ConfirmProps {
    title: string;
    /** the consequence, in words */
    text: ComponentChildren;
    action: string;
    danger?: boolean;
    /** has to be typed before */
    typed?: string;
    run: () => Promise<unknown>;
}

function Confirm({ title, text, action, danger, typed, run }: ConfirmProps) {
    const [entry, setEntry] = useState('');
    const [busy, setBusy] = useState(false);
    const [error, setError] = useState<unknown>();
    const submit = async (event: Event) => {
        event.preventDefault();
        if (typed !== undefined && entry !== typed) return;
        setBusy(true);
        const close = closerOfThis();
        try {
            await run();
            close();
        } catch (cause) {
            setError(cause);
            setBusy(false);
        }
    };
    return (
        <Dialog title={title}>
            <form onSubmit={submit}>
                <div class="text">{text}</div>
                {typed !== undefined && (
                    <label class="field">
                        <span>{t('Type {name} to confirm', { name: typed })}</span>
                        <input
                            value={entry}
                            autocomplete="off"
                            onInput={(event) => setEntry(event.currentTarget.value)}
                        />
                    </label>
                )}
                <Problem error={error} />
                <div class="actions">
                    <Button onClick={closeDialog}>{t('Cancel')}</Button>
                    <Button
                        type="submit"
                        kind={danger ? 'danger' : 'primary'}
                        writes
                        off={
                            busy
                                ? t('In progress')
                                : typed !== undefined && entry !== typed && t('Type {name} to confirm', { name: typed })
                        }
                    >
                        {action}
                    </Button>
                </div>
            </form>
        </Dialog>
    );
}

export const confirm = (props: ConfirmProps) => openDialog(() => <Confirm {...props} />);

/** For what fails outside of a dialog: errors do not vanish by themselves. */
export const openProblem = (error: unknown) =>
    openDialog(() => (
        <Dialog title={t('The operation failed')}>
            <Problem error={error} />
            <div class="actions">
                <Button kind="primary" onClick={closeDialog}>
                    {t('Close')}
                </Button>
            </div>
        </Dialog>
    ));
