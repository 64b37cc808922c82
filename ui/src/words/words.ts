import { signal } from '@preact/signals';
import { reteller } from '../core/retell.ts';
import type { Statement } from '../core/safety.ts';
import { wording } from '../core/wording.ts';

/**
 * Sentences are written in English where they are used: t('Node {name} is down', { name }). A catalogue
 * translates them; tests/ui/words.test.ts finds what it lacks. What depends on a number has both forms:
 * '{n} {n:guest runs|guests run}'.
 */
type Values = Record<string, string | number | undefined>;
type Catalogue = Record<string, string>;

export const LANGUAGES: Record<string, string> = { en: 'English', de: 'Deutsch' };
const KEY = 'quorate-language';
const OFFERED = 'quorate-cluster-language';

export const language = signal('en');
const catalogue = signal<Catalogue>({});

export function t(sentence: string, values?: Values): string {
    const text = catalogue.value[sentence] ?? sentence;
    if (!values) return text;
    return text
        .replace(/\{(\w+):([^|}]*)\|([^}]*)\}/g, (_, name: string, one: string, many: string) =>
            Number(values[name]) === 1 ? one : many,
        )
        .replace(/\{(\w+)\}/g, (whole, name: string) => String(values[name] ?? whole));
}

const retell = signal((text: string) => text);
/** A sentence of the HA manager, as far as it is known in this language. */
export const said = (text: string) => retell.value(text);

const findings = signal(wording());
/** A finding's sentence, its remedy, and the clause of the sentence that gives the cause. */
export const sentenceOf = (finding: Statement) => findings.value.text(finding);
export const remedyOf = (finding: Statement) => findings.value.remedy(finding);
export const reasonOf = (finding: Statement) => findings.value.reason(finding);

export async function setLanguage(name: string): Promise<void> {
    const known = name in LANGUAGES ? name : 'en';
    const [own, managers, rows] =
        known === 'de'
            ? await Promise.all([import('./de.ts'), import('./de-manager.ts'), import('./de-findings.ts')])
            : [];
    catalogue.value = own?.de ?? {};
    retell.value = reteller(managers?.deManager ?? {});
    findings.value = wording(
        rows && { rows: rows.deFindings, causes: rows.deCauses, clause: said, and: 'und', or: 'oder' },
    );
    language.value = known;
    document.documentElement.lang = known;
}

/** One's own choice, else the cluster's, else the browser's. */
export const preferredLanguage = () =>
    localStorage.getItem(KEY) ?? localStorage.getItem(OFFERED) ?? navigator.language.slice(0, 2);

export function chooseLanguage(name: string): Promise<void> {
    localStorage.setItem(KEY, name);
    return setLanguage(name);
}

/** @name: `language` of the cluster. It is remembered for consoles, and for the next first picture. */
export async function offerLanguage(name = ''): Promise<void> {
    const before = preferredLanguage();
    if (name in LANGUAGES) localStorage.setItem(OFFERED, name);
    else localStorage.removeItem(OFFERED);
    if (preferredLanguage() !== before) await setLanguage(preferredLanguage());
}
