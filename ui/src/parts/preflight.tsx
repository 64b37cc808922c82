import { useEffect } from 'preact/hooks';
import { announced, call } from '../api/call.ts';
import { later } from '../core/text.ts';
import { sidText } from '../live/store.ts';
import { said, t } from '../words/words.ts';
import { First, useLoad } from './page.tsx';
import { State } from './status.tsx';

interface Consequence {
    kind: string;
    severity: 'fault' | 'warning' | 'info';
    text: string;
    vmid?: number;
    node?: string;
    nodes?: string[];
    target?: string;
    while?: string;
    domain?: string;
    cause?: string;
    reason?: string;
    rule?: string;
    storage?: string;
    volume?: string;
    job?: string;
    user?: string;
}
/** GET /cluster/preflight */
export interface Report {
    consequences: Consequence[];
    warnings: string[];
    partial: number | boolean;
}
interface Request {
    action: string;
    id?: string;
    'all-vms'?: boolean;
    'allow-shutdown'?: boolean;
    reboot?: boolean;
}

const LISTED = 8;
const REFRESH_MS = 5000;

/** By kind. "KIND CAUSE" and "KIND FACT" take precedence; the first of these needs no reason. */
const SENTENCES: Record<string, string> = {
    refused: later('The action will be refused.'),
    'quorum-lost': later('The cluster will lose quorum without {node}.'),
    'vm-killed': later('{guest} will be killed when the cluster loses quorum.'),
    'vm-suspended': later('{guest} will be suspended until the cluster has quorum again.'),
    'vm-removed': later('{guest} will lose its configuration.'),
    'vm-orphaned': later('{guest} will be left on {node}, outside the cluster.'),
    'vm-cannot-start': later('{guest} will not be able to start again.'),
    'vm-cannot-migrate': later('{guest} will not be able to migrate from {node}.'),
    unknown: later('The consequences of this action are not fully known.'),
    'rule-ignored': later('Contradiction: {rule}: {reason}'),
    'vm-stays-off': later('{guest} will be shut down, and will not start with {node}: it has neither HA nor Start at boot.'),
    'vm-stops': later('{guest} will be shut down.'),
    'vm-stops node': later('{guest} will be shut down until {node} is back.'),
    'vm-restarts': later('{guest} will be shut down, and will start on another node.'),
    'vm-restarts target': later('{guest} will be shut down, and will start on {target}.'),
    'vm-stays': later('{guest} stays: no other node may take it'),
    'vm-stays not-ha': later('{guest} stays: it is not under HA'),
    'vm-stays failback': later('{guest} stays on {node}: its failback is off.'),
    'vm-stays no-return': later('{guest} stays on {node}: {reason}'),
    'vm-leaves-ha': later('{guest} will not be protected by HA any more.'),
    'vm-unprotected': later('{guest} would not restart if {node} fails.'),
    'vm-unprotected while': later('{guest} would not restart if {node} fails while {while} is out of service.'),
    'no-spare-vote': later('The cluster would lose quorum if {nodes} fails.'),
    'vm-needs-domain': later("{guest} would not restart if failure domain '{domain}' fails."),
    'vm-needs-domain while': later(
        "{guest} would not restart if failure domain '{domain}' fails while {while} is out of service.",
    ),
    'domain-has-majority': later("The cluster would lose quorum if failure domain '{domain}' fails."),
    'vm-loses-replica': later('{guest} will not be replicated to {node} any more.'),
    'vm-loses-backup': later('{guest} will not be backed up by any job.'),
    'vm-loses-volume': later("{guest} will lose access to the volume '{volume}'."),
    'backup-job-fails': later("Backup job '{job}' will fail without the storage '{storage}'."),
    'config-backup-ends': later("No job will back up the cluster's configuration."),
    'storage-removed': later("This node will lose its definition of the storage '{storage}'."),
    'backup-job-removed': later("This node will lose its backup job '{job}'."),
    'user-removed': later("This node will lose its user '{user}'."),
    'node-overcommitted': later('The VMs on {node} will have more memory than the node has for them.'),
    'quorum-at-risk': later('The cluster would lose quorum if {nodes} fails.'),
    'stale-facts': later('Some facts are missing or stale.'),
    'vm-migrates': later('{guest} will migrate to another node.'),
    'vm-migrates target': later('{guest}: {node} → {target}'),
    'vm-migrates not-ha': later('{guest} leaves, and returns afterwards'),
};
/** With one of these, it is untrue, unknown or beside the point that no VM would move. */
const ABOUT_MOVES = ['vm-migrates', 'vm-restarts', 'vm-stays', 'vm-stops', 'rule-ignored', 'refused', 'unknown'];
const SHAPES: Record<string, string> = { 'vm-migrates': 'migrate', unknown: 'unknown', 'stale-facts': 'unknown' };
const SEVERITIES = { fault: 'error', warning: 'warn', info: 'idle' };

function Line({ of: one }: { of: Consequence }) {
    const { kind, cause, vmid, nodes, reason, ...facts } = one;
    const byCause = SENTENCES[`${kind} ${cause}`];
    const byFact = Object.keys(facts).find((name) => `${kind} ${name}` in SENTENCES);
    const sentence = byCause ?? SENTENCES[byFact ? `${kind} ${byFact}` : kind];
    const values = { ...facts, reason: said(reason ?? ''), guest: sidText(`vm:${vmid}`), nodes: nodes?.join(` ${t('or')} `) };
    const needsReason = sentence && !byCause && !sentence.includes('{reason}');
    return (
        <p>
            <State of={SHAPES[kind] ?? SEVERITIES[one.severity]} text={sentence ? t(sentence, values) : one.text} />
            {needsReason && reason && <small class="detail">{values.reason}</small>}
        </p>
    );
}

interface Display {
    /** the action is meant to move VMs, so it is worth a line if none would */
    moves?: boolean;
    /** kinds that the dialog shows in its own way */
    omit?: string[];
}

/** What an action would stop, remove or leave unprotected. */
export function Consequences({ of: report, moves, omit = [] }: { of: Report } & Display) {
    useEffect(() => {
        announced.value = report.warnings;
    }, [report]);
    const shown = report.consequences.filter(({ kind }) => !omit.includes(kind));
    const kinds = [...new Set(shown.map(({ kind }) => kind))];
    const isQuiet = moves ? !kinds.some((kind) => ABOUT_MOVES.includes(kind)) : report.consequences.length === 0;
    const quiet = moves ? t('No VM would move.') : t('This stops no VM, and leaves none unprotected.');
    return (
        <div class="preflight" role="status">
            {kinds.map((kind) => (
                <First key={kind} of={shown.filter((one) => one.kind === kind)} n={LISTED}>
                    {(one) => <Line key={one.text} of={one} />}
                </First>
            ))}
            {report.partial ? (
                <p class="muted">{t('Only what you are permitted to see is listed.')}</p>
            ) : (
                isQuiet && (
                    <p>
                        <State of="ok" text={quiet} />
                    </p>
                )
            )}
        </div>
    );
}

function Loaded({ request, ...display }: { request: Request } & Display) {
    const isCostly = request.action === 'update' || request['all-vms'];
    const { data, error } = useLoad(
        () => call('GET /cluster/preflight', request as never) as unknown as Promise<Report>,
        [],
        isCostly ? undefined : REFRESH_MS,
    );
    if (data && !error) return <Consequences of={data} {...display} />;
    return (
        <div class="preflight" role="status">
            {error ? (
                <p>
                    <State of="unknown" text={t('The consequences of this action are not fully known.')} />
                    <small class="detail">{describe(error)}</small>
                </p>
            ) : (
                <p class="muted">{t('Checking the consequences…')}</p>
            )}
        </div>
    );
}

function describe(error: unknown): string {
    const blamed = Object.values((error as { errors?: Record<string, string> }).errors ?? {});
    return blamed.length > 0 ? blamed.join('; ') : error instanceof Error ? error.message : String(error);
}

/** For a confirmation. It never holds up the dialog's button. */
export const Preflight = ({ moves, omit, ...request }: Request & Display) => (
    <Loaded key={JSON.stringify(request)} request={request} moves={moves} omit={omit} />
);
