import { path } from '../../live/route.ts';
import { Tabs, type Tab } from '../../parts/page.tsx';
import { t } from '../../words/words.ts';
import { Aliases, Groups, IpSets } from './names.tsx';
import { Options } from './options.tsx';
import { CLUSTER, type Place } from './place.tsx';
import { EffectiveRules, Rules } from './rules.tsx';
import { Simulate } from './simulate.tsx';
import { Log, Notices, Status } from './status.tsx';

function tabsOf(place: Place): Tab[] {
    const all: (Tab & { only?: Place['kind'][] })[] = [
        { id: 'rules', title: t('Rules'), render: () => <Rules place={place} /> },
        { id: 'groups', title: t('Security groups'), only: ['cluster'], render: () => <Groups place={place} /> },
        { id: 'aliases', title: t('Aliases'), only: ['cluster', 'vm'], render: () => <Aliases place={place} /> },
        { id: 'ipsets', title: t('IP sets'), only: ['cluster', 'vm'], render: () => <IpSets place={place} /> },
        { id: 'options', title: t('Options'), render: () => <Options place={place} /> },
        {
            id: 'effective',
            title: t('Effective rules'),
            only: ['node', 'vm'],
            render: () => <EffectiveRules place={place} />,
        },
        { id: 'simulate', title: t('Check a packet'), render: () => <Simulate place={place} /> },
        { id: 'log', title: t('Log'), only: ['node', 'vm'], render: () => <Log place={place} /> },
        { id: 'status', title: t('Status'), only: ['cluster'], render: () => <Status /> },
    ];
    return all.filter((tab) => tab.only?.includes(place.kind) ?? true);
}

/** The firewall of a VM, of a node, or without either of the datacenter. */
export function Firewall({ node, vmid }: { node?: string; vmid?: number }) {
    const place: Place = vmid
        ? { kind: 'vm', api: `/nodes/${node}/qemu/${vmid}/firewall`, node, vmid }
        : node
          ? { kind: 'node', api: `/nodes/${node}/firewall`, node }
          : { kind: 'cluster', api: CLUSTER };
    const base = `${vmid ? `/guest/${vmid}` : node ? `/node/${node}` : '/dc'}/firewall`;
    const tabs = tabsOf(place);
    const shown = tabs.find((tab) => tab.id === path.value.at(-1)) ?? tabs[0]!;
    return (
        <>
            <Tabs minor tabs={tabs} base={base} shown={shown} />
            <Notices place={place} />
            <div key={shown.id}>{shown.render()}</div>
        </>
    );
}
