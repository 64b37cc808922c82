/** A rule as it is being entered. Priorities of nodes stand in fields of their own: "node:NAME". */
export interface RuleEntry {
    type: string;
    rule?: string;
    resources?: string;
    affinity?: string;
    strict?: string;
    /** '1': keep separate also by failure domain */
    domains?: string;
    /** the nodes of a node rule with negative affinity, separated by commas */
    avoided?: string;
    [node: `node:${string}`]: string | undefined;
}

/** "node1:2,node2" as fields. */
export function parseFields(nodes: string | undefined): Record<string, string> {
    return Object.fromEntries(
        (nodes ?? '')
            .split(',')
            .filter((part) => part !== '')
            .map((part) => {
                const [name = '', priority = '0'] = part.split(':');
                return [`node:${name}`, priority];
            }),
    );
}

/** The option `nodes` of a node rule. */
export function nodesOf(entry: RuleEntry): string {
    if (entry.affinity === 'negative') return entry.avoided ?? '';
    return Object.entries(entry)
        .filter(([key, value]) => key.startsWith('node:') && value)
        .map(([key, value]) => `${key.slice(5)}:${value}`)
        .join(',');
}

/** As the manager's trial takes it: 'TYPE NAME KEY=VALUE …'; undefined while something is missing. */
export function ruleText(entry: RuleEntry): string | undefined {
    const resources = entry.resources ?? '';
    const name = /^[\w.-]+$/.test(entry.rule ?? '') ? entry.rule : 'new-rule';
    if (entry.type === 'node-affinity') {
        const nodes = nodesOf(entry);
        if (resources === '' || nodes === '') return undefined;
        const avoid = entry.affinity === 'negative' ? ' affinity=negative' : '';
        return `node-affinity ${name} resources=${resources} nodes=${nodes} strict=${entry.strict === '1' ? 1 : 0}${avoid}`;
    }
    if (resources.split(',').length < 2 || !entry.affinity) return undefined;
    const options = Object.entries(separationOf(entry)).map(([key, value]) => ` ${key}=${value === false ? 0 : value}`);
    return `resource-affinity ${name} resources=${resources} affinity=${entry.affinity}${options.join('')}`;
}

/** The options of a keep-separate rule that differ from their defaults. */
export function separationOf(entry: RuleEntry): { scope?: 'domain'; strict?: false } {
    if (entry.affinity !== 'negative') return {};
    return {
        ...(entry.domains === '1' && { scope: 'domain' }),
        ...((entry.strict ?? '1') !== '1' && { strict: false }),
    };
}
