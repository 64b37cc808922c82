/** Figures as people read them. Pure: the clock is an argument. */

/** Marks a sentence that is translated where it is shown: t(SENTENCES[name]). */
export const later = (sentence: string): string => sentence;

const SIZES = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

export function bytes(value: number | undefined): string {
    if (value === undefined || !Number.isFinite(value)) return '–';
    let power = 0;
    while (Math.abs(value) >= 1024 && power < SIZES.length - 1) {
        value /= 1024;
        power++;
    }
    return `${value < 10 && power > 0 ? value.toFixed(1) : Math.round(value)} ${SIZES[power]}`;
}

export function percent(share: number | undefined): string {
    if (share === undefined || !Number.isFinite(share)) return '–';
    return `${share < 0.1 && share > 0 ? (share * 100).toFixed(1) : Math.round(share * 100)} %`;
}

/** The two largest units: "3d 4h", "12m 5s". */
export function duration(seconds: number | undefined): string {
    if (seconds === undefined || !Number.isFinite(seconds)) return '–';
    const s = Math.max(0, Math.round(seconds));
    const parts: [number, string][] = [
        [Math.floor(s / 86400), 'd'],
        [Math.floor(s / 3600) % 24, 'h'],
        [Math.floor(s / 60) % 60, 'm'],
        [s % 60, 's'],
    ];
    const first = parts.findIndex(([n]) => n > 0);
    if (first < 0) return '0s';
    return parts
        .slice(first, first + 2)
        .filter(([n]) => n > 0)
        .map(([n, unit]) => n + unit)
        .join(' ');
}

const pad = (n: number) => String(n).padStart(2, '0');

export function clock(seconds: number): string {
    const at = new Date(seconds * 1000);
    return `${pad(at.getHours())}:${pad(at.getMinutes())}:${pad(at.getSeconds())}`;
}

export function dateTime(seconds: number | undefined): string {
    if (!seconds) return '–';
    const at = new Date(seconds * 1000);
    return `${at.getFullYear()}-${pad(at.getMonth() + 1)}-${pad(at.getDate())} ${clock(seconds)}`;
}

/** Of today the time, of other days the date as well. */
export function shortTime(seconds: number, now: number): string {
    return dateTime(seconds).slice(0, 10) === dateTime(now).slice(0, 10)
        ? clock(seconds)
        : dateTime(seconds).slice(5, 16);
}

/** web2 before web10. */
const collator = new Intl.Collator('en', { numeric: true, sensitivity: 'base' });
export const compare = (a: unknown, b: unknown): number => {
    if (a === b) return 0;
    if (typeof a === 'number' && typeof b === 'number') return a - b;
    if (a === undefined || a === '') return b === undefined || b === '' ? 0 : 1;
    if (b === undefined || b === '') return -1;
    return collator.compare(String(a), String(b));
};

const FEW = 4;
/** "node1, node2, node3 +26": a line stays a line in the largest cluster. */
export const few = (names: readonly string[]): string =>
    names.length > FEW ? `${names.slice(0, FEW - 1).join(', ')} +${names.length - FEW + 1}` : names.join(', ');

/** Whether all words of @filter are somewhere in @parts. */
export function wordFilter(filter: string): (...parts: unknown[]) => boolean {
    const words = filter.toLowerCase().split(/\s+/).filter(Boolean);
    return (...parts) => {
        const text = words.length > 0 ? parts.join(' ').toLowerCase() : '';
        return words.every((word) => text.includes(word));
    };
}

/** What is said of each node, each sentence once: of 32 nodes most have the same to say. */
export function byText(said: readonly { node: string; text: string }[]): { nodes: string; text: string }[] {
    const nodes = new Map<string, string[]>();
    for (const { node, text } of said) nodes.set(text, [...(nodes.get(text) ?? []), node]);
    return [...nodes].map(([text, names]) => ({ nodes: few(names.sort(compare)), text }));
}

/** The links of a cluster: the numbers behind ring0_addr, ring1_addr, … of one of its members. */
export const linksOf = (member: object): number[] =>
    Object.keys(member).flatMap((key) => (/^ring\d_addr$/.test(key) ? [Number(key[4])] : []));

/** A cluster of several links takes only who names his address on each. */
const linkOptions = (links: number[]) => (links.length > 1 ? links.map((n) => ` --link${n} ADDRESS`).join('') : '');

export const joinCommand = (address: string, fingerprint: string, links: number[]): string =>
    `pvecm add ${address} --fingerprint ${fingerprint}${linkOptions(links)}`;
export const tokenCommand = (token: string, links: number[]): string =>
    `pvecm add --token '${token}'${linkOptions(links)}`;

/** "0.3.0 (0123abcd)". */
export const versionText = (version: string | undefined, commit: string | undefined): string =>
    commit ? `${version} (${commit.slice(0, 8)})` : (version ?? '');
