import type { ComponentChildren } from 'preact';
import { useId, useRef, useState } from 'preact/hooks';
import { ApiError } from '../api/call.ts';
import { wordFilter } from '../core/text.ts';
import { t } from '../words/words.ts';
import { Button, closeDialog, closerOfThis, Dialog, openDialog, Problem } from './dialog.tsx';

export type Values = Record<string, string>;
export type Option = string | { value: string; text: string; off?: string };

export interface Field {
    name: string;
    label: string;
    kind?: 'text' | 'number' | 'password' | 'check' | 'select' | 'many' | 'area' | 'file';
    options?: readonly Option[];
    /** what it is when nothing is entered: shown, not sent */
    placeholder?: string;
    help?: string;
    needed?: boolean;
    min?: number;
    max?: number;
    /** a number need not be whole */
    fraction?: boolean;
    /** offered while typing; any other text is allowed too */
    suggestions?: readonly string[];
    /** height of an area */
    rows?: number;
    fixed?: boolean;
    /** one of many alike: they stand side by side */
    small?: boolean;
    /** holds as long as nothing is set: a box is ticked then */
    on?: boolean;
    when?: (values: Values) => boolean;
}

interface Choice {
    value: string;
    text: string;
    off?: string;
}

/** What there is to choose from, and what was chosen by other means. */
function choicesOf(field: Field, chosen: readonly string[]): Choice[] {
    const known = (field.options ?? []).map((option) =>
        typeof option === 'string' ? { value: option, text: option } : option,
    );
    const values = new Set(known.map((one) => one.value));
    const others = chosen.filter((value) => value !== '' && !values.has(value));
    return [...known, ...others.map((value) => ({ value, text: value }))];
}

const OFFERED = 50;

/** Of thousands of guests, the first that fit some words, and what is chosen. Returns: those, and where to type. */
function useChoices(field: Field, chosen: readonly string[]): [Choice[], ComponentChildren] {
    const [words, setWords] = useState('');
    const [atFirst] = useState(() => new Set(chosen)); /* they lead, and do not jump when they are unticked */
    const all = choicesOf(field, chosen);
    if (all.length <= OFFERED) return [all, null];
    const fits = wordFilter(words);
    const found = all
        .filter(({ text }) => fits(text))
        .sort((a, b) => Number(atFirst.has(b.value)) - Number(atFirst.has(a.value)));
    const offered = found.slice(0, OFFERED);
    const taken = new Set(chosen);
    const beside = all.filter((one) => taken.has(one.value) && !offered.includes(one)).slice(0, OFFERED);
    const finder = !field.fixed && (
        <div class="narrow">
            <input
                type="search"
                aria-label={t('Narrow the choice')}
                placeholder={t('Narrow the choice')}
                value={words}
                onInput={(event) => setWords(event.currentTarget.value)}
                onKeyDown={(event) => event.key === 'Enter' && event.preventDefault()}
            />
            <small class="muted" role="status">
                {t('{n} of {all} are offered', { n: offered.length, all: all.length })}
                {field.kind === 'many' && `; ${t('{n} selected', { n: chosen.length })}`}
            </small>
        </div>
    );
    return [[...offered, ...beside], finder];
}

function Input({
    field,
    value,
    id,
    set,
    invalid,
}: {
    field: Field;
    value: string;
    id: string;
    set: (value: string) => void;
    invalid?: string;
}) {
    const common = {
        id,
        name: field.name,
        disabled: field.fixed,
        'aria-invalid': invalid ? true : undefined,
        'aria-describedby': `${id}-note`,
        required: field.needed,
    } as const;
    const chosen = field.kind === 'many' ? value.split(',').filter((part) => part !== '') : [value];
    const [choices, finder] = useChoices(field, chosen);
    switch (field.kind) {
        case 'check':
            return (
                <input
                    type="checkbox"
                    {...common}
                    required={false}
                    checked={value === '1'}
                    onChange={(event) => set(event.currentTarget.checked ? '1' : '0')}
                />
            );
        case 'select':
            return (
                <>
                    {finder}
                    <select {...common} value={value} onChange={(event) => set(event.currentTarget.value)}>
                        {!field.needed && <option value="">{field.placeholder ?? t('Default')}</option>}
                        {field.needed && value === '' && (
                            <option value="" disabled>
                                {t('Choose…')}
                            </option>
                        )}
                        {choices.map(({ value: key, text, off }) => (
                            <option key={key} value={key} disabled={!!off}>
                                {off ? `${text} (${off})` : text}
                            </option>
                        ))}
                    </select>
                </>
            );
        case 'many': {
            const toggle = (key: string) =>
                set((chosen.includes(key) ? chosen.filter((one) => one !== key) : [...chosen, key]).join(','));
            return (
                <>
                    {finder}
                    <div class="choices" id={id} role="group" aria-label={field.label}>
                        {choices.map(({ value: key, text }) => (
                            <label key={key}>
                                <input
                                    type="checkbox"
                                    checked={chosen.includes(key)}
                                    disabled={field.fixed}
                                    onChange={() => toggle(key)}
                                />
                                {text}
                            </label>
                        ))}
                        {field.options?.length === 0 && chosen.length === 0 && (
                            <span class="muted">{t('There is nothing to choose from.')}</span>
                        )}
                    </div>
                </>
            );
        }
        case 'area':
            return (
                <textarea
                    {...common}
                    rows={field.rows ?? 6}
                    placeholder={field.placeholder}
                    value={value}
                    onInput={(event) => set(event.currentTarget.value)}
                />
            );
        default:
            return (
                <>
                    <input
                        {...common}
                        list={field.suggestions && `${id}-list`}
                        step={field.fraction ? 'any' : undefined}
                        type={(field.kind ?? 'text') as 'text'}
                        value={value}
                        placeholder={field.placeholder}
                        min={field.min}
                        max={field.max}
                        autocomplete={field.kind === 'password' ? 'new-password' : 'off'}
                        spellcheck={false}
                        onInput={(event) => set(event.currentTarget.value)}
                    />
                    {field.suggestions && (
                        <datalist id={`${id}-list`}>
                            {field.suggestions.map((one) => (
                                <option key={one} value={one} />
                            ))}
                        </datalist>
                    )}
                </>
            );
    }
}

export function Fields({
    fields,
    values,
    set,
    errors = {},
}: {
    fields: readonly Field[];
    values: Values;
    set: (name: string, value: string) => void;
    errors?: Record<string, string>;
}) {
    const base = useId();
    return (
        <div class="fields">
            {fields
                .filter((field) => isShown(field, values))
                .map((field) => {
                    const id = `${base}-${field.name}`;
                    return (
                        <div key={field.name} class={`field ${field.kind ?? ''} ${field.small ? 'small' : ''}`}>
                            {field.kind === 'many' ? (
                                <span class="label">{field.label}</span>
                            ) : (
                                <label for={id}>
                                    {field.label}
                                    {field.needed && (
                                        <span class="needed" title={t('required')}>
                                            {' '}
                                            *
                                        </span>
                                    )}
                                </label>
                            )}
                            <div>
                                <Input
                                    field={field}
                                    id={id}
                                    value={values[field.name] ?? ''}
                                    set={(value) => set(field.name, value)}
                                    invalid={errors[field.name]}
                                />
                                <p id={`${id}-note`} class={errors[field.name] ? 'wrong' : 'help'}>
                                    {errors[field.name] ?? field.help}
                                </p>
                            </div>
                        </div>
                    );
                })}
        </div>
    );
}

export interface FormProps {
    title: string;
    fields: readonly Field[];
    values?: Values;
    action?: string;
    wide?: boolean;
    intro?: ComponentChildren;
    /** shown below the fields, from what they hold now */
    preview?: (values: Values) => ComponentChildren;
    /** a dialog that this one opens in turn stays */
    submit: (values: Values, initial: Values) => Promise<unknown>;
}

function FormDialog({ title, fields, values: initial = {}, action, wide, intro, preview, submit }: FormProps) {
    const [values, setValues] = useState<Values>(initial);
    const [error, setError] = useState<unknown>();
    const [busy, setBusy] = useState(false);
    const form = useRef<HTMLFormElement>(null);
    const errors = error instanceof ApiError ? error.errors : {};
    const shown = new Set(fields.filter((field) => isShown(field, values)).map((field) => field.name));
    const elsewhere =
        error instanceof ApiError &&
        Object.keys(errors).length > 0 &&
        Object.keys(errors).every((name) => shown.has(name));

    const send = async (event: Event) => {
        event.preventDefault();
        if (busy) return;
        setBusy(true);
        setError(undefined);
        try {
            const close = closerOfThis();
            await submit(values, initial);
            close();
        } catch (cause) {
            setError(cause);
            requestAnimationFrame(() => form.current?.querySelector<HTMLElement>('[aria-invalid]')?.focus());
        }
        setBusy(false);
    };
    return (
        <Dialog title={title} wide={wide}>
            <form ref={form} onSubmit={send}>
                {intro && <div class="text">{intro}</div>}
                <Fields
                    fields={fields}
                    values={values}
                    errors={errors}
                    set={(name, value) => setValues((old) => ({ ...old, [name]: value }))}
                />
                {preview?.(values)}
                {!elsewhere && <Problem error={error} />}
                <div class="actions">
                    <Button onClick={closeDialog}>{t('Cancel')}</Button>
                    <Button type="submit" kind="primary" writes off={busy && t('In progress')}>
                        {action ?? t('Save')}
                    </Button>
                </div>
            </form>
        </Dialog>
    );
}

export const openForm = (props: FormProps) => openDialog(() => <FormDialog {...props} />);

/** For PUT: what changed, and as `delete` what was emptied. */
export function changes(values: Values, initial: Values): Record<string, string> {
    const out: Record<string, string> = {};
    const gone: string[] = [];
    for (const [name, value] of Object.entries(values)) {
        if (value === (initial[name] ?? '')) continue;
        if (value === '') gone.push(name);
        else out[name] = value;
    }
    if (gone.length > 0) out.delete = gone.join(',');
    return out;
}

const isShown = (field: Field, values: Values) => field.when?.(values) ?? true;

/**
 * For POST: what was entered. Whether that is enough, the API says at the fields. With @fields: in one of
 * these that is still there; what another choice has hidden is not meant.
 */
export const entered = (values: Values, fields?: readonly Field[]): any =>
    Object.fromEntries(
        Object.entries(values).filter(
            ([name, value]) =>
                value !== '' && (fields?.some((field) => field.name === name && isShown(field, values)) ?? true),
        ),
    );

/** Rows of an answer as text, for forms. */
export const asValues = (row: object | undefined): Values =>
    Object.fromEntries(
        Object.entries(row ?? {})
            .filter(([, value]) => value !== undefined && value !== null && typeof value !== 'object')
            .map(([name, value]) => [name, String(value)]),
    );

/**
 * Somebody else may have changed what a form shows since it was opened: what both have changed is told once, and
 * the next try replaces it. @first: as the form shows it; @read: as it is now. Returns: what gives the digest to send
 * with the entries; without @initial all of them are sent, not only what was changed.
 */
export function unchanged(read: () => Promise<object>, first: object) {
    let seen = asValues(first);
    return async (values: Values, initial?: Values): Promise<string | undefined> => {
        const { digest, ...now } = asValues(await read());
        const isLost = (name: string) =>
            name !== 'digest' &&
            (now[name] ?? '') !== (seen[name] ?? '') &&
            (now[name] ?? '') !== (values[name] ?? '') &&
            (initial === undefined || (values[name] ?? '') !== (initial[name] ?? ''));
        const lost = Object.keys({ ...values, ...now }).filter(isLost);
        seen = now;
        if (lost.length === 0) return digest;
        const [value, yours] = [now, values].map((side) => lost.map((name) => side[name] || t('nothing')).join(', '));
        throw new Error(
            [
                t('It was changed meanwhile, to: {value}', { value }),
                t('You have entered: {yours}', { yours }),
                t('Save again to replace it.'),
            ].join('\n'),
        );
    };
}
