import { call } from '../api/call.ts';
import { nodeState } from '../core/resource.ts';
import type { Statement } from '../core/safety.ts';
import { armed, guests, nodes, onlineNodes, quorate, sidText } from '../live/store.ts';
import { Card, First, useLoad } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { sentenceOf, t } from '../words/words.ts';

/* The failure domains on the overview. A cluster without labels shows nothing. */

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

function Forecast({ domain, isStale }: { domain: Domain; isStale: boolean }) {
    const { findings, restarts, seconds, online, 'outside-ha': outside = [] } = domain;
    if (isStale) return <State of="unknown" text={t('unknown')} />;
    if (quorate.value === false) return <>{t('Nothing takes over: there is no quorum.')}</>;
    if (online.length === 0) return <State of="offline" text={t('down')} />;
    return (
        <>
            {findings.slice(0, SHOWN).map((finding) => (
                <div key={finding.text}>
                    <State of="warn" text={sentenceOf(finding)} />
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
            {data.findings.map((finding) => (
                <p key={finding.storage} class="plan">
                    <State of="unknown" text={sentenceOf(finding)} />
                </p>
            ))}
        </Card>
    );
}
