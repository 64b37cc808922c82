import { call } from '../../api/call.ts';
import { asValues, unchanged, type Field } from '../../parts/form.tsx';
import { Show } from '../../parts/page.tsx';
import { t } from '../../words/words.ts';
import { Settings } from '../options.tsx';
import { change, LOG_LEVELS, useFirewall, type Place } from './place.tsx';

const flag = (name: string, label: string, on: boolean): Field => ({
    name,
    label,
    kind: 'check',
    on,
    placeholder: on ? t('Yes') : t('No'),
});
const choice = (name: string, label: string, placeholder: string, options: string[]): Field => ({
    name,
    label,
    kind: 'select',
    placeholder,
    options,
});
const level = (name: string, label: string) => choice(name, label, 'nolog', LOG_LEVELS);
const number = (name: string, label: string, placeholder: string): Field => ({
    name,
    label,
    kind: 'number',
    placeholder,
});

const policies = () => [
    choice('policy_in', t('Incoming policy'), 'DROP', ['ACCEPT', 'DROP', 'REJECT']),
    choice('policy_out', t('Outgoing policy'), 'ACCEPT', ['ACCEPT', 'DROP', 'REJECT']),
];
const levels = () => [
    level('log_level_in', t('Log level of the incoming policy')),
    level('log_level_out', t('Log level of the outgoing policy')),
];

const FIELDS: Record<Place['kind'], () => Field[]> = {
    cluster: () => [
        flag('enable', t('Firewall'), false),
        ...policies(),
        choice('policy_forward', t('Forwarding policy'), 'ACCEPT', ['ACCEPT', 'DROP']),
        flag('ebtables', t('Check ARP and Ethernet types'), true),
        { name: 'log_ratelimit', label: t('Log rate limit'), placeholder: 'enable=1,rate=1/second,burst=5' },
    ],
    node: () => [
        flag('enable', t('Firewall'), true),
        flag('ndp', t('Neighbor discovery'), true),
        flag('nosmurfs', t('Drop broadcast sources'), true),
        flag('tcpflags', t('Drop illegal TCP flags'), false),
        ...levels(),
        level('log_level_forward', t('Log level of the forwarding policy')),
        level('smurf_log_level', t('Log level of broadcast sources')),
        level('tcp_flags_log_level', t('Log level of illegal TCP flags')),
        flag('log_nf_conntrack', t('Log connections'), false),
        flag('nf_conntrack_allow_invalid', t('Allow invalid packets'), false),
        number('nf_conntrack_max', t('Tracked connections'), '262144'),
        number('nf_conntrack_tcp_timeout_established', t('Timeout of idle connections (s)'), '432000'),
        number('nf_conntrack_tcp_timeout_syn_recv', t('Timeout of half-open connections (s)'), '60'),
        {
            name: 'nf_conntrack_helpers',
            label: t('Connection tracking helpers'),
            placeholder: t('none'),
            help: 'ftp,sip',
        },
        flag('protection_synflood', t('SYN flood protection'), false),
        number('protection_synflood_rate', t('SYNs per second and source'), '200'),
        number('protection_synflood_burst', t('SYN burst'), '1000'),
    ],
    vm: () => [
        flag('enable', t('Firewall'), false),
        ...policies(),
        flag('dhcp', 'DHCP', true),
        flag('ndp', t('Neighbor discovery'), true),
        flag('radv', t('Send router advertisements'), false),
        flag('macfilter', t('MAC filter'), true),
        {
            ...flag('ipfilter', t('IP filter'), false),
            help: t('A NIC may then send only from the addresses in the IP set ipfilter-netN.'),
        },
        ...levels(),
    ],
};

export function Options({ place }: { place: Place }) {
    const path = `${place.api}/options`;
    return (
        <Show of={useFirewall<object>(path)}>
            {(options) => (
                <Settings
                    label={t('Options')}
                    fields={FIELDS[place.kind]()}
                    text={(name) => asValues(options)[name] ?? ''}
                    guard={(seen) => unchanged(() => call(`GET ${path}`), seen)}
                    save={(values) => change(`PUT ${path}`, values)}
                />
            )}
        </Show>
    );
}
