import { reach, type LinkEnd } from '../core/links.ts';
import { few } from '../core/text.ts';
import { cluster, links, onlineNodes } from '../live/store.ts';
import { Card, Facts } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { t } from '../words/words.ts';

/** One node's end of a link. Nodes that are down are none of the link's business. */
export function LinkState({ node, link }: { node: string; link: number }) {
    const end = links.value.find((one) => one.node === node && one.link === link);
    if (!end) return <State of="unknown" text={t('unknown')} />;
    const { up, down, unknown } = reach(end, links.value, onlineNodes.value);
    if (down.length > 0)
        return <State of="error" text={t('Link {link} to {peers} is down', { link, peers: few(down) })} />;
    if (end.flapping) return <State of="warn" text={t('flapping')} />;
    if (unknown.length > 0) return <State of="unknown" text={t('unknown')} />;
    if (up.length === 0) return <State of="idle" text={t('no other node is online')} />;
    return <State of="ok" text={t('reaches {peers}', { peers: few(up) })} />;
}

export function Links({ node }: { node: string }) {
    const ends = links.value.filter((end) => end.node === node);
    const fact = ({ link, address }: LinkEnd) => (
        <span class="link-end">
            <span class="mono">{address}</span> <LinkState node={node} link={link} />
        </span>
    );
    if (!cluster.value) return null;
    return (
        <Card title={t('Links')} icon="cluster">
            {ends.length === 0 && <State of="unknown" text={t('unknown')} />}
            <Facts of={ends.map((end) => [t('Link {n}', { n: end.link }), fact(end)])} />
            {ends.length === 1 && (
                <p class="muted">{t('A second network keeps the nodes connected when the first fails.')}</p>
            )}
        </Card>
    );
}
