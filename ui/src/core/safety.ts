import { duration, few, later } from './text.ts';

/** The server's verdict as this window shows it. What the window knows in addition can only make it worse. */
export type Level = 'ok' | 'warn' | 'bad' | 'unknown';

/** A finding or a prediction as data, with its English sentence: see docs/guide/verdict.md. */
export interface Statement {
    kind: string;
    severity: 'fault' | 'warning' | 'unknown' | 'info';
    text: string;
    command?: string;
    remedy?: string;
    node?: string;
    vmid?: number;
    cause?: string;
    /** the clause of the text that gives the cause */
    reason?: string;
}

export interface Finding extends Statement {
    /** absent if the user may not see its details */
    id?: string;
    /** findings of this kind that were left out after it */
    more?: number;
    accepted?: { reason: string; user: string; time: number };
}

/** GET /cluster/verdict */
export interface ServerVerdict {
    level: 'safe' | 'at-risk' | 'trouble' | 'unknown';
    promise?: string;
    accepted: number;
    findings: Finding[];
}

export interface Cause {
    level: Level;
    /** key of a sentence, see words/; or the text of @finding */
    text: string;
    values: Record<string, string | number>;
    /** route of the page where it is fixed */
    to: string;
    finding?: Finding;
    /** findings of the same kind that this one stands for, itself included */
    count: number;
}

export interface Facts {
    /** undefined: none has arrived yet */
    server: ServerVerdict | undefined;
    /** its age in seconds, if it is too old or could not be renewed */
    staleFor?: number;
    /** the user may see the state of the cluster */
    mayLook: boolean;
    quorate: boolean | undefined;
    /** silent: it does not respond, and is still a member */
    nodes: { name: string; online: boolean; silent?: boolean }[];
    /** members whose API does not respond */
    deaf: readonly string[];
}

export interface Verdict {
    level: Level;
    causes: Cause[];
    accepted: number;
    promise?: string;
}

const LEVELS = { fault: 'bad', warning: 'warn', unknown: 'unknown', info: 'ok' } as const;
const SERVER_LEVELS = { safe: 'ok', 'at-risk': 'warn', trouble: 'bad', unknown: 'unknown' } as const;
const WORST_FIRST: Level[] = ['bad', 'warn', 'unknown', 'ok'];
/** Unknown facts are listed before warnings, so that these cannot hide them. */
const LIST_ORDER: Level[] = ['bad', 'unknown', 'warn', 'ok'];

const PAGES: [RegExp, string][] = [
    [/backup/, '/dc/backup'],
    [/notification/, '/dc/notifications'],
    [/^(watchdog|fence-device)/, '/dc/ha/fencing'],
    [/^(quorum-at-risk|overcommit|failover-unknown|survivors)/, '/dc/ha/what-if'],
    [/^disarmed/, '/dc/ha'],
    [/-realm$/, '/dc/permissions/realms'],
    [/^unencrypted/, '/dc/options'],
    [/^replica/, '/dc/replication'],
];

export function pageOf({ kind, vmid, node }: Statement): string {
    if (vmid !== undefined && !/backup-job/.test(kind)) {
        if (/^replica/.test(kind)) return `/guest/${vmid}/replication`;
        if (/backup/.test(kind)) return `/guest/${vmid}/backups`;
        return /^(ha-|recovery|vm-(stays|unprotected|not-running))/.test(kind) ? `/guest/${vmid}/ha` : `/guest/${vmid}`;
    }
    return PAGES.find(([kinds]) => kinds.test(kind))?.[1] ?? (node ? `/node/${node}` : '/dc/cluster');
}

export const countOf = (findings: readonly Finding[]) => findings.reduce((sum, { more = 0 }) => sum + 1 + more, 0);

/** Open findings of one kind and severity are one cause. */
function causesOf(findings: readonly Finding[]): Cause[] {
    const causes = new Map<string, Cause>();
    for (const finding of findings.filter(({ accepted }) => !accepted)) {
        const { kind, severity, text } = finding;
        const key = `${kind} ${severity}`;
        const cause = causes.get(key) ?? {
            level: LEVELS[severity],
            text,
            values: {},
            to: pageOf(finding),
            finding,
            count: 0,
        };
        cause.count += countOf([finding]);
        causes.set(key, cause);
    }
    return [...causes.values()];
}

type Add = (level: Level, text: string, to: string, values?: Cause['values'], count?: number) => void;

/** Events arrive before the next verdict does, and only the browser knows which API it reaches. */
function addOwnFacts({ server, quorate, nodes, deaf }: Facts, add: Add): void {
    const ofKind = (kind: string) => server?.findings.filter((finding) => finding.kind === kind) ?? [];
    if (quorate === false && ofKind('quorum').length === 0)
        add('bad', later('No quorum: nothing can be changed or started'), '/dc/cluster');
    for (const { name } of nodes.filter((node) => node.silent))
        add('bad', later('Node {name} does not respond'), `/node/${name}`, { name });
    const down = nodes.filter((node) => !node.online);
    const unreported = down.length - countOf(ofKind('node-down'));
    const name = down.find((node) => !ofKind('node-down').some((finding) => finding.node === node.name))?.name;
    if (unreported > 0 && name) add('bad', later('Node {name} is down'), `/node/${name}`, { name }, unreported);
    if (deaf.length > 0)
        add('warn', later('The API of {nodes} does not respond: no action is possible there'), `/node/${deaf[0]}`, {
            nodes: few(deaf),
        });
}

export function judge(facts: Facts): Verdict {
    const { server, staleFor, mayLook } = facts;
    const own: Cause[] = [];
    const add: Add = (level, text, to, values = {}, count = 1) => void own.push({ level, text, to, values, count });

    if (!mayLook) add('unknown', later('Viewing the cluster state requires Sys.Audit on /'), '/dc/guests');
    else if (server === undefined) add('unknown', later('The state of the cluster is not known yet'), '/');
    else if (staleFor !== undefined)
        add('unknown', later('This verdict is {age} old: no newer one has arrived'), '/', { age: duration(staleFor) });
    addOwnFacts(facts, add);
    const causes = [...own, ...causesOf(server?.findings ?? [])];
    causes.sort((a, b) => LIST_ORDER.indexOf(a.level) - LIST_ORDER.indexOf(b.level));
    const levels = [SERVER_LEVELS[server?.level ?? 'unknown'], ...own.map((cause) => cause.level)];
    return {
        level: WORST_FIRST.find((level) => levels.includes(level))!,
        causes,
        accepted: server?.accepted ?? 0,
        promise: own.length === 0 ? server?.promise : undefined,
    };
}
