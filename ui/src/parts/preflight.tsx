import { useEffect } from 'preact/hooks';
import { announced, call } from '../api/call.ts';
import type { Statement } from '../core/safety.ts';
import { givenName } from '../live/store.ts';
import { sentenceOf, t } from '../words/words.ts';
import { First, useLoad } from './page.tsx';
import { State } from './status.tsx';

interface Consequence extends Statement {
    severity: 'fault' | 'warning' | 'info';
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

/** With one of these, it is untrue, unknown or beside the point that no VM would move. */
const ABOUT_MOVES = ['vm-migrates', 'vm-restarts', 'vm-stays', 'vm-stops', 'rule-ignored', 'refused', 'unknown'];
const SHAPES: Record<string, string> = { 'vm-migrates': 'migrate', unknown: 'unknown', 'stale-facts': 'unknown' };
const SEVERITIES = { fault: 'error', warning: 'warn', info: 'idle' };

function Line({ of: one }: { of: Consequence }) {
    const name = givenName(one.vmid);
    /* An older release sends no case, and some kinds also have a row for the verdict. */
    const text = sentenceOf({ case: 'preflight', ...one });
    return (
        <p>
            <State of={SHAPES[one.kind] ?? SEVERITIES[one.severity]} text={name ? `${name}: ${text}` : text} />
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
