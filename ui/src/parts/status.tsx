import { dateTime, duration, later, percent, shortTime } from '../core/text.ts';
import { now } from '../live/store.ts';
import { t } from '../words/words.ts';
import { Icon, type IconName } from './icon.tsx';

type Tone = 'ok' | 'muted' | 'warn' | 'busy' | 'bad';

/** A state is a shape, a word and a colour: none of them alone. */
const STATES: Record<string, [IconName, Tone, string]> = {
    running: ['running', 'ok', later('running')],
    started: ['running', 'ok', later('started')],
    online: ['ok', 'ok', later('online')],
    available: ['ok', 'ok', later('available')],
    active: ['ok', 'ok', later('active')],
    ok: ['ok', 'ok', later('OK')],
    stopped: ['stopped', 'muted', later('stopped')],
    disabled: ['stopped', 'muted', later('disabled')],
    ignored: ['stopped', 'muted', later('ignored')],
    template: ['template', 'muted', later('template')],
    idle: ['clock', 'muted', later('idle')],
    paused: ['paused', 'warn', later('paused')],
    suspended: ['paused', 'warn', later('suspended')],
    maintenance: ['wrench', 'warn', later('maintenance')],
    warn: ['warn', 'warn', later('warnings')],
    freeze: ['paused', 'warn', later('frozen')],
    frozen: ['paused', 'warn', later('frozen')],
    migrate: ['migrate', 'busy', later('migrating')],
    relocate: ['migrate', 'busy', later('relocating')],
    recovery: ['busy', 'busy', later('recovering')],
    request_start: ['busy', 'busy', later('starting')],
    request_start_balance: ['busy', 'busy', later('starting')],
    request_stop: ['busy', 'busy', later('stopping')],
    starting: ['busy', 'busy', later('starting')],
    stopping: ['busy', 'busy', later('stopping')],
    deleting: ['busy', 'busy', later('being removed')],
    'clearing error flag': ['busy', 'busy', later('being disabled')],
    queued: ['busy', 'busy', later('queued')],
    busy: ['busy', 'busy', later('running')],
    error: ['error', 'bad', later('error')],
    'io-error': ['paused', 'bad', later('storage error')],
    'guest-panicked': ['error', 'bad', later('crashed')],
    'internal-error': ['error', 'bad', later('crashed')],
    watchdog: ['error', 'bad', later('crashed')],
    'recovery-held': ['paused', 'bad', later('needs confirmation')],
    'not found': ['error', 'bad', later('VM missing')],
    fence: ['fenced', 'bad', later('fencing')],
    offline: ['error', 'bad', later('offline')],
};

export function State({ of: state, text, bare }: { of: string | undefined; text?: string; bare?: boolean }) {
    const [icon, tone, word] = STATES[state ?? ''] ?? ['unknown', 'muted', state ?? 'unknown'];
    const shown = text ?? t(word);
    return (
        <span class={`state ${tone}`} title={bare ? shown : undefined}>
            <Icon name={icon} />
            {bare ? <span class="unseen">{shown}</span> : <span>{shown}</span>}
        </span>
    );
}

/** "3m 12s ago"; the exact time on hover, on focus and for readers. */
export function Ago({ at }: { at: number | undefined }) {
    if (!at) return <>–</>;
    const seconds = Math.max(0, now.value - at);
    return (
        <time tabIndex={0} title={dateTime(at)} dateTime={new Date(at * 1000).toISOString()}>
            {seconds < 5 ? t('just now') : t('{time} ago', { time: duration(seconds) })}
        </time>
    );
}

export const At = ({ at }: { at: number | undefined }) =>
    at ? <time title={dateTime(at)}>{shortTime(at, now.value)}</time> : <>–</>;

/** How much of something is used, with the words beside the bar. */
export function Meter({ share, text, label }: { share: number | undefined; text?: string; label: string }) {
    const known = share !== undefined && Number.isFinite(share);
    const value = known ? Math.min(1, Math.max(0, share)) : 0;
    const tone = value > 0.95 ? 'bad' : value > 0.85 ? 'warn' : '';
    return (
        <span class="meter">
            <span
                class={`bar ${tone}`}
                role="meter"
                aria-label={label}
                aria-valuemin={0}
                aria-valuemax={100}
                aria-valuenow={Math.round(value * 100)}
            >
                <i style={{ width: `${value * 100}%` }} />
            </span>
            <span class="figure">{text ?? percent(known ? share : undefined)}</span>
        </span>
    );
}

export const Tag = ({ name }: { name: string }) => {
    const hue = [...name].reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) % 360, 7);
    return (
        <span class="tag" style={{ '--hue': hue } as never}>
            {name}
        </span>
    );
};
