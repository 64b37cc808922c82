import { lazy } from '../../parts/lazy.tsx';
import type { Tab } from '../../parts/page.tsx';
import { t } from '../../words/words.ts';

const Firewall = lazy(async () => (await import('./firewall.tsx')).Firewall);

/** The only part of the firewall's pages that is in the first load. */
export const firewallTab = (node?: string, vmid?: number): Tab => ({
    id: 'firewall',
    title: t('Firewall'),
    render: () => <Firewall node={node} vmid={vmid} />,
});
