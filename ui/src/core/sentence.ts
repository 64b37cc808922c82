/** The sentence of a row of the catalogue of findings, and its remedy, as templates. */
export type Wording = [text: string, remedy?: string];

export interface Conjunctions {
    and: string;
    or: string;
}

/** As sentence_age() in C. */
function ageText(s: number): string {
    if (s < 120) return `${Math.max(s, 0)} s`;
    if (s < 7200) return `${Math.floor(s / 60)} min`;
    return s < 172_800 ? `${Math.floor(s / 3600)} h` : `${Math.floor(s / 86_400)} d`;
}

/** "a, b and c" */
export const listText = (values: readonly string[], conjunction: string): string =>
    values.length < 2 ? values.join() : `${values.slice(0, -1).join(', ')} ${conjunction} ${values.at(-1)}`;

const quoted = (value: string) => (/^[\w./:@-]*$/.test(value) ? value : `'${value.replaceAll("'", "'\\''")}'`);

/** @gap: what stands between the braces. Returns: undefined if its fact is absent */
function fillGap(gap: string, facts: object, conjunctions: Conjunctions): string | undefined {
    const [, style, name, operator, operand] = /^(\?|\w+ )?([^=:]+)([=:])?(.*)$/.exec(gap)!;
    const fact = (facts as Record<string, unknown>)[name!];
    const values = [fact ?? []].flat().map((one) => (name === 'age' ? ageText(Number(one)) : String(one)));
    if (values.length === 0) return undefined;
    if (style === '?') return '';
    if (operator === '=') return values[0] === operand ? '' : undefined;
    if (operator === ':') return operand!.split('|')[(Array.isArray(fact) ? values.length : fact) === 1 ? 0 : 1];
    if (style === 'words ') return values.join(' ');
    if (style === 'commas ') return values.join(',');
    if (style === 'shell ') return values.map(quoted).join(' ');
    return listText(values, style === 'or ' ? conjunctions.or : conjunctions.and);
}

/**
 * Fills a template with facts, as src/monitor/core/sentence.h describes.
 * Returns: undefined if a fact is absent outside of [].
 */
export function sentence(template: string, facts: object, conjunctions: Conjunctions): string | undefined {
    let at = 0;
    const fill = (ends: string): string | undefined => {
        const parts: (string | undefined)[] = [];
        for (; at < template.length && !ends.includes(template[at]!); at++) {
            if (template[at] === '{') {
                const gap = template.slice(at + 1, template.indexOf('}', at));
                parts.push(fillGap(gap, facts, conjunctions));
                at += gap.length + 1;
            } else if (template[at] === '[') {
                let chosen: string | undefined;
                while (template[at] !== ']') {
                    if (at++ >= template.length) throw new Error(`unclosed bracket in: ${template}`);
                    const part = fill('|]');
                    chosen ??= part;
                }
                parts.push(chosen ?? '');
            } else parts.push(template[at]);
        }
        return parts.includes(undefined) ? undefined : parts.join('');
    };
    return fill('');
}
