import { useEffect, useRef, useState } from 'preact/hooks';
import { ApiError, ask, attempt, clusterTime, loggedIn, session } from '../api/call.ts';
import { requestOf, useKey } from '../api/passkey.ts';
import { challengeOf, consentText, secondFactor } from '../core/login.ts';
import { duration } from '../core/text.ts';
import { greet, greeting } from '../live/greeting.ts';
import { Button } from '../parts/dialog.tsx';
import { Help } from '../parts/help.tsx';
import { Mark } from '../parts/icon.tsx';
import { useLoad } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { chooseLanguage, LANGUAGES, language, t } from '../words/words.ts';

interface Realm {
    realm: string;
    type?: string;
    comment?: string;
    default?: number;
}
const REALM = 'quorate-realm';
const USER = 'quorate-user';
const STATE = 'quorate-openid';

/** To the provider of a realm. What it sends back counts in this window alone. */
async function leave(realm: string): Promise<void> {
    const { data } = await ask('POST /access/openid/auth-url', { realm, 'redirect-url': location.origin });
    sessionStorage.setItem(STATE, new URL(data).searchParams.get('state') ?? '');
    localStorage.setItem(REALM, realm);
    location.assign(data);
}

/** Back from there: the address says what the provider gave. */
async function comeBack(): Promise<void> {
    const query = new URLSearchParams(location.search);
    const state = sessionStorage.getItem(STATE);
    if (!state || query.get('state') !== state) return;
    sessionStorage.removeItem(STATE);
    history.replaceState(null, '', `/${location.hash}`);
    if (!query.get('code')) throw new Error(query.get('error_description') ?? query.get('error') ?? t('Login refused'));
    const { data } = await ask('POST /access/openid/login', {
        code: query.get('code'),
        state,
        'redirect-url': location.origin,
    });
    loggedIn(data);
}

/** A wrong password and an unknown user look alike. */
function reason(error: unknown): string {
    if (error instanceof ApiError && error.status === 401) return t('User name, password or code is wrong.');
    if (error instanceof ApiError && error.status === 429)
        return t('Too many failed logins: {why}', { why: error.message });
    return error instanceof Error ? error.message : String(error);
}

const GREETING_MS = 5000; /* there is no stream before a login */
const CODE_S = 30; /* for so long a code is good, and one step beside it */

/** Which node this is, and whether it can do anything. */
function Whereabouts() {
    const { node = location.hostname, quorate } = greeting.value ?? {};
    useLoad(greet, [], GREETING_MS);
    return (
        <p class="whereabouts">
            <span>{node}</span>
            {quorate !== undefined && (
                <State of={quorate ? 'ok' : 'error'} text={quorate ? t('has quorum') : t('No quorum')} />
            )}
        </p>
    );
}

/** Why a right code may be refused. Only whoever knows the password gets here. */
function Hindrances({ ticket }: { ticket: string }) {
    const { locked } = challengeOf(ticket);
    const skew_s = Math.abs(clusterTime() - Date.now() / 1000);
    const texts = [
        locked === 'totp' &&
            t('Codes are locked after too many wrong ones. Use a recovery key, or ask an administrator.'),
        locked === 'all' &&
            t('Second factors are locked after too many failed attempts. Wait an hour, or ask an administrator.'),
        skew_s > CODE_S &&
            t('The clocks of this device and of the node differ by {time}: codes may be refused.', {
                time: duration(skew_s),
            }),
    ];
    return (
        <>
            {texts.map(
                (text) =>
                    text && (
                        <p key={text} class="banner warn" role="alert">
                            {text}
                        </p>
                    ),
            )}
        </>
    );
}

function Consent() {
    const stored = greeting.value?.['consent-text'];
    if (!stored) return null;
    return (
        <>
            <p class="consent" tabIndex={0}>
                {consentText(stored)}
            </p>
            <label>
                <input type="checkbox" required /> {t('I agree')}
            </label>
        </>
    );
}

export function Login() {
    const [realms, setRealms] = useState<Realm[]>([{ realm: 'pam' }]);
    const [half, setHalf] = useState<{ ticket: string; username: string }>();
    const [error, setError] = useState('');
    const [busy, setBusy] = useState(false);
    const form = useRef<HTMLFormElement>(null);
    const over = useRef<HTMLDialogElement>(null);
    const again = session.value;
    const [chosen, setChosen] = useState('');

    useEffect(() => {
        void attempt('GET /access/domains').then((list) => list && setRealms(list as Realm[]));
    }, []);
    useEffect(() => void comeBack().catch((cause) => setError(reason(cause))), []);
    /* Above a dialog that may be open with half a form in it. */
    useEffect(() => over.current?.showModal(), []);
    useEffect(() => {
        const empty = [...form.current!.querySelectorAll('input')].find((input) => input.value === '');
        empty?.focus();
    }, [half]);

    const preferred = localStorage.getItem(REALM) ?? realms.find((one) => one.default)?.realm ?? 'pam';
    const realm = again ? again.username.replace(/.*@/, '') : chosen || preferred;
    const elsewhere = !half && realms.find((one) => one.realm === realm)?.type === 'openid';
    const keys = half && requestOf(half.ticket);
    const submit = async (event: Event | undefined, key = false) => {
        event?.preventDefault();
        const entry = Object.fromEntries(new FormData(form.current!)) as Record<string, string>;
        setBusy(true);
        setError('');
        try {
            if (elsewhere) return await leave(realm);
            const { data } = await ask(
                'POST /access/ticket',
                half
                    ? {
                          username: half.username,
                          'tfa-challenge': half.ticket,
                          password: key ? await useKey(keys!) : secondFactor(entry.code!),
                      }
                    : {
                          username: again?.username ?? entry.username,
                          realm: again || entry.username!.includes('@') ? undefined : entry.realm,
                          password: entry.password,
                          'new-format': 1,
                      },
            );
            if (data.NeedTFA) {
                setHalf({ ticket: data.ticket, username: data.username });
            } else {
                if (!again) {
                    localStorage.setItem(USER, entry.username ?? half!.username.replace(/@[^@]*$/, ''));
                    if (entry.realm) localStorage.setItem(REALM, entry.realm);
                }
                loggedIn(data);
            }
        } catch (cause) {
            setError(reason(cause));
            form.current?.querySelector<HTMLInputElement>('input[type=password], input[name=code]')?.select();
        }
        setBusy(false);
    };

    const page = (
        <form ref={form} onSubmit={submit} aria-label={t('Log in')}>
            <div class="brand">
                <Mark />
                <div>
                    <h1>Quorate</h1>
                    <Whereabouts />
                </div>
            </div>
            {again && !elsewhere && <p class="note">{t('The session has expired. Your input is kept.')}</p>}
            {half ? (
                <>
                    <Hindrances ticket={half.ticket} />
                    {keys && (
                        <Button icon="key" kind="primary" onClick={() => void submit(undefined, true)}>
                            {t('Use a security key')}
                        </Button>
                    )}
                    <label class="field">
                        <span>{t('Code of the second factor, or a recovery key')}</span>
                        <input name="code" autocomplete="one-time-code" required />
                    </label>
                </>
            ) : (
                <>
                    {!elsewhere && (
                        <>
                            <label class="field">
                                <span>{t('User name')}</span>
                                <input
                                    name="username"
                                    autocomplete="username"
                                    autocapitalize="off"
                                    spellcheck={false}
                                    required
                                    readOnly={!!again}
                                    defaultValue={again?.username ?? localStorage.getItem(USER) ?? ''}
                                />
                            </label>
                            <label class="field">
                                <span>{t('Password')}</span>
                                <input name="password" type="password" autocomplete="current-password" required />
                            </label>
                        </>
                    )}
                    {!again && (
                        <label class="field">
                            <span>{t('Realm')}</span>
                            <select name="realm" onChange={(event) => setChosen(event.currentTarget.value)}>
                                {realms.map(({ realm, comment }) => (
                                    <option key={realm} value={realm} selected={realm === preferred}>
                                        {comment ? `${realm}: ${comment}` : realm}
                                    </option>
                                ))}
                            </select>
                        </label>
                    )}
                </>
            )}
            {!half && !again && <Consent />}
            <p class="wrong" role="alert">
                {error}
            </p>
            <Button type="submit" kind="primary" off={busy && t('In progress')}>
                {busy ? t('Logging in…') : elsewhere ? t('Continue at the provider') : t('Log in')}
            </Button>
            <label class="field plain">
                <span class="unseen">{t('Language')}</span>
                <select value={language.value} onChange={(event) => void chooseLanguage(event.currentTarget.value)}>
                    {Object.entries(LANGUAGES).map(([key, name]) => (
                        <option key={key} value={key}>
                            {name}
                        </option>
                    ))}
                </select>
            </label>
            <Help base="/login" />
        </form>
    );
    return again ? (
        <dialog ref={over} class="login" aria-label={t('Log in')} onCancel={(event) => event.preventDefault()}>
            {page}
        </dialog>
    ) : (
        <main class="login">{page}</main>
    );
}
