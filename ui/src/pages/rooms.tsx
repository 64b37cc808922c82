import { call } from '../api/call.ts';
import { nodeState } from '../core/resource.ts';
import { armed, guests, nodes, onlineNodes, quorate, sidText } from '../live/store.ts';
import { Card, First, useLoad } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { said, t } from '../words/words.ts';

/* The failure domains on the overview. A cluster without labels shows nothing. */

interface Statement {
    kind: string;
    text: string;
    vmid?: number;
    cause?: string;
    reason?: string;
    storage?: string;
    node?: string;
}

interface Domain {
    domain: string;
    nodes: string[];
    online: string[];
    votes: number;
    'cluster-votes': number;
    restarts?: number;
    seconds?: number;
    findings: Statement[];
    'outside-ha'?: string[];
}

const POLL_MS = 15_000;
const SHOWN = 3;

/** A finding of a domain, without the domain's name: its row has that. */
function sentence({ kind, text, vmid, cause, reason, node }: Statement): string {
    switch (kind) {
        case 'domain-votes':
            return cause === 'no-witness'
                ? t('All HA VMs would stop: it holds half of the votes, and there is no witness.')
                : t('All HA VMs would stop: it holds most of the votes.');
        case 'domain-quorum':
            return t('All HA VMs would stop: votes of the other domains are missing.');
        case 'domain-no-replica':
            return t('VM {vmid} would not restart: it has no replica outside this domain.', { vmid });
        case 'domain-vm-down':
            return t('VM {vmid} would not restart: {why}.', { vmid, why: said(reason ?? '') });
        case 'domain-overcommit':
            return t('The memory of {node} would be overcommitted.', { node });
        case 'domain-suspends':
            return t('The other HA VMs would be suspended while they wait for the witness.');
        default:
            return text;
    }
}

function Forecast({ domain, isStale }: { domain: Domain; isStale: boolean }) {
    const { findings, restarts, seconds, online, 'outside-ha': outside = [] } = domain;
    if (isStale) return <State of="unknown" text={t('unknown')} />;
    if (quorate.value === false) return <>{t('Nothing takes over: there is no quorum.')}</>;
    if (online.length === 0) return <State of="offline" text={t('down')} />;
    return (
        <>
            {findings.slice(0, SHOWN).map((finding) => (
                <div key={finding.text}>
                    <State of="warn" text={sentence(finding)} />
                </div>
            ))}
            {findings.length > SHOWN && <div>{t('{n} more', { n: findings.length - SHOWN })}</div>}
            {outside.length > 0 && (
                <div>
                    <State of="warn" text={t('{n} without HA {n:stays|stay} down', { n: outside.length })} />
                    <First of={outside} n={SHOWN}>
                        {(sid) => (
                            <small key={sid} class="detail">
                                {sidText(sid)}
                            </small>
                        )}
                    </First>
                </div>
            )}
            {restarts ? (
                <div>
                    {t('{n} {n:VM restarts|VMs restart} in about {s} s.', { n: restarts, s: Math.round(seconds!) })}
                </div>
            ) : (
                findings.length === 0 && <div>{restarts === 0 ? t('Nothing under HA runs there.') : t('unknown')}</div>
            )}
        </>
    );
}

function Members({ names }: { names: string[] }) {
    return (
        <ul class="room-nodes">
            {nodes.value
                .filter((row) => names.includes(row.node!))
                .map((row) => (
                    <li key={row.id}>
                        <a class="with-state" href={`#/node/${row.node}`}>
                            <State of={nodeState(row)} bare /> {row.node}
                        </a>
                    </li>
                ))}
        </ul>
    );
}

function Room({ domain, isStale }: { domain: Domain; isStale: boolean }) {
    const running = guests.value.filter((guest) => guest.status === 'running' && domain.nodes.includes(guest.node!));
    return (
        <section class="room" aria-label={domain.domain}>
            <h3>{domain.domain}</h3>
            <p class="muted">
                {t('{votes} of {all} votes, {n} running {n:VM|VMs}', {
                    votes: domain.votes,
                    all: domain['cluster-votes'],
                    n: running.length,
                })}
            </p>
            <Members names={domain.nodes} />
            <div class="plan">
                <a class="underlined" href={`#/dc/ha/what-if?fail=${domain.nodes.join(',')}`}>
                    {t('If it fails now')}
                </a>
                <div>
                    <Forecast domain={domain} isStale={isStale} />
                </div>
            </div>
        </section>
    );
}

export function Rooms() {
    const { data, error } = useLoad(
        () => call('GET /cluster/failure-domains') as unknown as Promise<{ domains: Domain[]; findings: Statement[] }>,
        [onlineNodes.value.join(), armed.value, quorate.value],
        POLL_MS,
    );
    if (!data || data.domains.length === 0) return null;
    const alone = nodes.value
        .map((row) => row.node!)
        .filter((name) => !data.domains.some((one) => one.nodes.includes(name)));
    return (
        <Card title={t('Failure domains')} icon="cluster">
            <div class="rooms">
                {data.domains.map((domain) => (
                    <Room key={domain.domain} domain={domain} isStale={error !== undefined} />
                ))}
                {alone.length > 0 && (
                    <section class="room">
                        <h3>{t('Without a label')}</h3>
                        <p class="muted">{t('Each of these nodes is its own domain.')}</p>
                        <Members names={alone} />
                    </section>
                )}
            </div>
            {data.findings.map(({ storage }) => (
                <p key={storage} class="plan">
                    <State
                        of="unknown"
                        text={t('It is unknown in which domain the shared storage "{storage}" stands.', { storage })}
                    />
                </p>
            ))}
        </Card>
    );
}
