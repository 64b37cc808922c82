/** Notification targets, matchers and history as values: what the API has, and what a form shows of it. */
export interface Delivery {
    name: string;
    state: 'pending' | 'sent' | 'failed';
    attempts: number;
    time?: number;
    error?: string;
}
export interface Notice {
    id: string;
    time: number;
    severity: string;
    type: string;
    title: string;
    fields: Record<string, string>;
    targets: Delivery[];
}
export interface Target {
    name: string;
    type: string;
    origin: string;
    comment?: string;
    disable?: number;
    'gets-fencing'?: number;
    'last-success'?: number;
    'last-error'?: string;
}

type Values = Record<string, string>;

/** The notice and the decision are stamped a moment apart. */
const SLACK_S = 2;

/** The `fencing` events of one loss of a node, oldest first. */
export const fenceNotices = (
    history: readonly Notice[],
    { node, begin_s, fenced_s = begin_s }: { node: string; begin_s: number; fenced_s?: number },
) =>
    history
        .filter(({ type, fields }) => type === 'fencing' && fields.hostname === node)
        .filter(({ time }) => time >= begin_s - SLACK_S && time <= fenced_s + SLACK_S)
        .reverse();

const toBase64 = (text: string) =>
    btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(''));
const fromBase64 = (base64: string) =>
    new TextDecoder().decode(Uint8Array.from(atob(base64), (letter) => letter.charCodeAt(0)));

const lines = (text: string) =>
    text
        .split('\n')
        .map((line) => line.trim())
        .filter((line) => line !== '');

/** "name=NAME,value=BASE64" as "NAME: value". A secret comes without its value, and is shown as "NAME". */
function pairText(entry: string): string {
    const name = /(?:^|,)name=([^,]*)/.exec(entry)?.[1] ?? '';
    const value = /(?:^|,)value=([^,]*)/.exec(entry)?.[1];
    return value === undefined ? name : `${name}: ${fromBase64(value)}`;
}

function pairEntry(line: string): string {
    const colon = line.indexOf(':');
    if (colon < 0) return `name=${line}`;
    return `name=${line.slice(0, colon).trim()},value=${toBase64(line.slice(colon + 1).trim())}`;
}

interface Codec {
    show: (stored: string[]) => string;
    store: (text: string) => string | string[];
}
const COMMAS: Codec = { show: (list) => list.join(','), store: (text) => text.split(/[\s,;]+/).filter(Boolean) };
const LINES: Codec = { show: (list) => list.join('\n'), store: lines };
const PAIRS: Codec = { show: (list) => list.map(pairText).join('\n'), store: (text) => lines(text).map(pairEntry) };
const CODECS: Record<string, Codec> = {
    mailto: COMMAS,
    'mailto-user': COMMAS,
    target: COMMAS,
    'match-severity': LINES,
    'match-field': LINES,
    'match-calendar': LINES,
    header: PAIRS,
    secret: PAIRS,
    body: { show: ([base64 = '']) => fromBase64(base64), store: toBase64 },
};

/** A target or matcher of the API, as the texts of a form. */
export const formValues = (section: object): Values =>
    Object.fromEntries(
        Object.entries(section).map(([name, value]) => {
            const list = [value].flat().map(String);
            return [name, CODECS[name]?.show(list) ?? list.join()];
        }),
    );

/** What differs from @initial, as parameters; what was emptied is in `delete`. */
export function parameters(values: Values, initial: Values = {}): Record<string, string | string[]> {
    const changed = Object.entries(values)
        .filter(([name, text]) => text !== (initial[name] ?? ''))
        .map(([name, text]) => [name, CODECS[name]?.store(text) ?? text] as const);
    const emptied = changed.filter(([name, value]) => value.length === 0 && name in initial).map(([name]) => name);
    return {
        ...Object.fromEntries(changed.filter(([, value]) => value.length > 0)),
        ...(emptied.length > 0 ? { delete: emptied } : {}),
    };
}
