import { duration, few, later } from './text.ts';

/** The server's verdict as this window shows it. What the window knows in addition can only make it worse. */
export type Level = 'ok' | 'warn' | 'bad' | 'unknown';

/** A finding or a prediction as data, with its English sentence: see docs/guide/verdict.md. */
export interface Statement {
    kind: string;
    /** which of the kind's rows in the catalogue it has */
    case?: string;
    severity: 'fault' | 'warning' | 'unknown' | 'info';
    text: string;
    command?: string;
    'run-on'?: string;
    remedy?: string;
    /** the remedy is not the catalogue's */
    'own-remedy'?: number;
    /** the clause of the remedy that leads up to the command */
    'lead-in'?: string;
    /** of one that comes with an action: its line in the response's warning */
    warning?: string;
    node?: string;
    vmid?: number;
    vmids?: number[];
    storage?: string;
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
    /** of a group: the findings that differ from this one only in their VM or node */
    same?: { count: number; ids: string[]; vmids?: number[]; nodes?: string[] };
}

/** The node failures that the cluster survives. */
export interface Survival {
    failures: number;
    'only-ha': number;
}

/** GET /cluster/verdict */
export interface ServerVerdict {
    level: 'safe' | 'at-risk' | 'trouble' | 'unknown';
    survives?: Survival;
    accepted: number;
    findings: Finding[];
    /** absent in the response of an older release */
    groups?: Finding[];
}

export interface Cause {
    level: Level;
    /** key of a sentence, see words/; or the text of @finding */
    text: string;
    values: Record<string, string | number>;
    /** route of the page where it is fixed */
    to: string;
    finding?: Finding;
    /** the findings that this one stands for, itself included */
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
    survives?: Survival;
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

/** The topics of the guide that the remedies of these rows of the catalogue refer to. */
export const FINDING_GUIDES: Record<string, string> = {
    'replica-discard': 'synchronous-replication#discards',
    'no-notification': 'notifications',
    'no-fence-notification': 'notifications',
    'alerts-undelivered': 'notifications',
    'link-mode': 'network-faults#link-mode',
    watchdog: 'fencing',
    'watchdog/without-ha': 'fencing',
    'version/too-old': 'upgrade#older-nodes',
};

export function pageOf({ kind, vmid, node, same }: Finding): string {
    if (same?.vmids) return PAGES.find(([kinds]) => kinds.test(kind))?.[1] ?? '/dc/guests';
    if (vmid !== undefined && !/backup-job/.test(kind)) {
        if (/^replica/.test(kind)) return `/guest/${vmid}/replication`;
        if (/backup/.test(kind)) return `/guest/${vmid}/backups`;
        return /^(ha-|recovery|vm-(stays|unprotected|not-running))/.test(kind) ? `/guest/${vmid}/ha` : `/guest/${vmid}`;
    }
    return PAGES.find(([kinds]) => kinds.test(kind))?.[1] ?? (node ? `/node/${node}` : '/dc/cluster');
}

export const groupsOf = (server?: ServerVerdict) => server?.groups ?? server?.findings ?? [];
export const idsOf = ({ id, same }: Finding) => [id ?? [], same?.ids ?? []].flat();
export const vmidsOf = ({ vmid, same }: Finding) => [vmid ?? [], same?.vmids ?? []].flat();
export const countOf = (groups: readonly Finding[]) =>
    groups.reduce((sum, { more = 0, same }) => sum + 1 + more + (same?.count ?? 0), 0);

/** "101-129", "140" */
export function vmidRanges(vmids: readonly number[]): string[] {
    const ranges: [first: number, last: number][] = [];
    for (const vmid of vmids.toSorted((a, b) => a - b)) {
        const range = ranges.at(-1);
        if (range && vmid <= range[1] + 1) range[1] = vmid;
        else ranges.push([vmid, vmid]);
    }
    return ranges.map(([first, last]) => (last > first ? `${first}-${last}` : String(first)));
}

const causesOf = (groups: readonly Finding[]): Cause[] =>
    groups
        .filter(({ accepted }) => !accepted)
        .map((finding) => ({
            level: LEVELS[finding.severity],
            text: finding.text,
            values: {},
            to: pageOf(finding),
            finding,
            count: countOf([finding]),
        }));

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
    const causes = [...own, ...causesOf(groupsOf(server))];
    causes.sort((a, b) => LIST_ORDER.indexOf(a.level) - LIST_ORDER.indexOf(b.level));
    const levels = [SERVER_LEVELS[server?.level ?? 'unknown'], ...own.map((cause) => cause.level)];
    return {
        level: WORST_FIRST.find((level) => levels.includes(level))!,
        causes,
        accepted: server?.accepted ?? 0,
        survives: own.length === 0 ? server?.survives : undefined,
    };
}
