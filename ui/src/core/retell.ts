/**
 * The HA manager answers in English sentences. A catalogue has them with gaps, %s for a name or number and %t for words
 * that are retold in turn; a translation calls the gaps %1, %2, … What fits none stays as it is.
 */
export type Sayings = Record<string, string>;

const GAPS = /(%[st])/;

/** Of two that fit: first one that spans the whole text, before one that may fit a part of it; then the one with more fixed text. */
const rank = (english: string) => english.replace(/%[st]/g, '').length + (english.startsWith('%t') ? 0 : 1000);

export function reteller(sayings: Sayings): (text: string) => string {
    const known = Object.entries(sayings)
        .sort(([a], [b]) => rank(b) - rank(a))
        .map(([english, other]) => {
            const parts = english.split(GAPS);
            const pattern = parts.map((part) =>
                part === '%s' ? '(\\S+?)' : part === '%t' ? '(.*)' : part.replace(/[^\w ]/g, '\\$&'),
            );
            return { fits: new RegExp(`^${pattern.join('')}$`), gaps: parts.filter((part) => GAPS.test(part)), other };
        });
    const retell = (text: string): string => {
        for (const { fits, gaps, other } of known) {
            const found = fits.exec(text);
            if (found) return other.replace(/%(\d)/g, (_, n) => (gaps[n - 1] === '%t' ? retell(found[n]!) : found[n]!));
        }
        return text;
    };
    return retell;
}
