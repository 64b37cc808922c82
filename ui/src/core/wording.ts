import type { Statement } from './safety.ts';
import { sentence, type Conjunctions, type Wording } from './sentence.ts';

/** The catalogue of findings in another language. */
export interface FindingWords extends Conjunctions {
    /** by the name of the row: "KIND" or "KIND/CASE" */
    rows: Record<string, Wording>;
    /** by kind and cause */
    causes: Record<string, Record<string, string>>;
    /** translates a clause that another part of the product has worded, such as the HA manager */
    clause: (text: string) => string;
}

/**
 * Words findings from their kinds and facts. What the server has written remains without @words, for a row that they
 * lack, and for a finding that lacks a fact, as one from a node of an older release may.
 */
export function wording(words?: FindingWords) {
    const reason = ({ kind, cause = '', reason: text }: Statement) =>
        words && text !== undefined ? (words.causes[kind]?.[cause] ?? words.clause(text)) : text;
    const fill = (finding: Statement, part: 0 | 1) => {
        const template = words?.rows[finding.case ? `${finding.kind}/${finding.case}` : finding.kind]?.[part];
        return template && sentence(template, { ...finding, reason: reason(finding) }, words!);
    };
    const remedy = (finding: Statement) => {
        const { remedy: text, 'lead-in': leadIn, command } = finding;
        const clause = words?.clause ?? String;
        if (leadIn !== undefined) return clause(leadIn) + (command === undefined ? '.' : ':');
        return text && (finding['own-remedy'] ? clause(text) : fill(finding, 1) || text);
    };
    return { text: (finding: Statement) => fill(finding, 0) || finding.text, remedy, reason };
}
