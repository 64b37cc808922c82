import { ask } from '../api/call.ts';
import { dhcpRanges, sdnObject, type Listed, type SdnObject } from '../core/sdn.ts';
import { nodeNames, status } from '../live/store.ts';
import { confirm } from '../parts/dialog.tsx';
import { changes, entered, openForm, unchanged, type Field, type Values } from '../parts/form.tsx';
import { t } from '../words/words.ts';

export type Kind = 'zone' | 'vnet' | 'subnet' | 'controller';
export type Sdn = Record<Kind, SdnObject[]>;

const PATHS: Record<Kind, string> = {
    zone: '/cluster/sdn/zones',
    vnet: '/cluster/sdn/vnets',
    subnet: '/cluster/sdn/vnets/{vnet}/subnets',
    controller: '/cluster/sdn/controllers',
};

const remaining = (objects: SdnObject[]) => objects.filter((one) => one.state !== 'deleted').map((one) => one.values);
const namesOf = (sdn: Sdn, kind: Kind) => remaining(sdn[kind]).map((values) => values[kind]!);
const ofType =
    (...types: string[]) =>
    (values: Values) =>
        types.includes(values.type ?? '');
const nodeAddresses = () => status.value.flatMap((row) => (row.ip ? [row.ip] : [])).join(',');

function zoneFields(sdn: Sdn, fixed: boolean): Field[] {
    const evpn = ofType('evpn');
    const vlans = ofType('vlan', 'qinq');
    const controllers = remaining(sdn.controller).filter(ofType('evpn'));
    return [
        { name: 'zone', label: t('Name'), needed: true, fixed, help: t('2 to 8 letters and digits.') },
        {
            name: 'type',
            label: t('Type'),
            kind: 'select',
            needed: true,
            fixed,
            options: ['simple', 'vxlan', 'vlan', 'qinq', 'evpn'],
        },
        { name: 'bridge', label: t('Bridge'), needed: true, when: vlans },
        { name: 'tag', label: t('Outer VLAN'), kind: 'number', min: 1, max: 4094, needed: true, when: ofType('qinq') },
        {
            name: 'vlan-protocol',
            label: t('VLAN protocol'),
            kind: 'select',
            options: ['802.1q', '802.1ad'],
            when: ofType('qinq'),
        },
        {
            name: 'peers',
            label: t('Peer addresses'),
            needed: true,
            help: t('VXLAN is not encrypted: use a trusted network.'),
            when: ofType('vxlan'),
        },
        {
            name: 'controller',
            label: t('SDN controller'),
            kind: 'select',
            needed: true,
            options: controllers.map((one) => one.controller!),
            when: evpn,
        },
        { name: 'vrf-vxlan', label: t('VNI for routing'), kind: 'number', min: 1, needed: true, when: evpn },
        { name: 'exitnodes', label: t('Exit nodes'), kind: 'many', options: nodeNames.value, when: evpn },
        {
            name: 'exitnodes-primary',
            label: t('Primary exit node'),
            kind: 'select',
            options: nodeNames.value,
            placeholder: t('none'),
            when: evpn,
        },
        { name: 'advertise-subnets', label: t('Advertise subnets'), kind: 'check', when: evpn },
        {
            name: 'vxlan-port',
            label: t('UDP port'),
            kind: 'number',
            min: 1,
            max: 65535,
            placeholder: '4789',
            when: ofType('vxlan', 'evpn'),
        },
        {
            name: 'nodes',
            label: t('Nodes'),
            kind: 'many',
            options: nodeNames.value,
            help: t('Without a choice, all nodes.'),
        },
        { name: 'mtu', label: 'MTU', kind: 'number', min: 576, placeholder: t('automatic') },
        { name: 'ipam', label: 'IPAM', kind: 'select', options: ['pve'], placeholder: t('none') },
        {
            name: 'dhcp',
            label: 'DHCP',
            kind: 'select',
            options: ['dnsmasq'],
            placeholder: t('none'),
            when: ofType('simple'),
        },
    ];
}

function vnetFields(sdn: Sdn, fixed: boolean): Field[] {
    const isSimple = (values: Values) =>
        sdn.zone.some((one) => one.values.zone === values.zone && one.values.type === 'simple');
    return [
        { name: 'vnet', label: t('Name'), needed: true, fixed, help: t('2 to 8 letters and digits.') },
        { name: 'zone', label: t('Zone'), kind: 'select', needed: true, options: namesOf(sdn, 'zone') },
        {
            name: 'tag',
            label: t('VLAN or VNI'),
            kind: 'number',
            min: 1,
            when: (values) => !isSimple(values) || !!values.tag,
        },
        { name: 'alias', label: t('Comment') },
        { name: 'vlanaware', label: t('VLAN-aware'), kind: 'check' },
        {
            name: 'isolate-ports',
            label: t('Isolate ports'),
            kind: 'check',
            help: t('VMs on the same node cannot reach each other.'),
        },
    ];
}

const subnetFields = (sdn: Sdn, fixed: boolean): Field[] => [
    { name: 'vnet', label: t('Vnet'), kind: 'select', needed: true, fixed, options: namesOf(sdn, 'vnet') },
    { name: fixed ? 'cidr' : 'subnet', label: t('Subnet'), needed: true, fixed, placeholder: '10.20.0.0/24' },
    { name: 'gateway', label: t('Gateway') },
    { name: 'snat', label: 'SNAT', kind: 'check' },
    { name: 'dhcp-range', label: t('DHCP ranges'), kind: 'area', help: t('One on each line: 10.20.0.50-10.20.0.99') },
    { name: 'dhcp-dns-server', label: t('DNS server for DHCP'), placeholder: t('the gateway') },
];

const controllerFields = (_: Sdn, fixed: boolean): Field[] => [
    { name: 'controller', label: t('Name'), needed: true, fixed },
    { name: 'type', label: t('Type'), kind: 'select', needed: true, fixed, options: ['evpn', 'bgp'] },
    { name: 'node', label: t('Node'), kind: 'select', needed: true, options: nodeNames.value, when: ofType('bgp') },
    { name: 'asn', label: 'ASN', kind: 'number', min: 1, needed: true },
    { name: 'peers', label: t('Peer addresses'), needed: true },
    { name: 'ebgp', label: 'eBGP', kind: 'check', when: ofType('bgp') },
    { name: 'loopback', label: t('Loopback interface'), when: ofType('bgp') },
];

const FIELDS = { zone: zoneFields, vnet: vnetFields, subnet: subnetFields, controller: controllerFields };

const withRanges = (values: Values) => ({
    ...values,
    'dhcp-range': values['dhcp-range'] === undefined ? undefined : dhcpRanges(values['dhcp-range']),
});
const identity = (kind: Kind, { values }: SdnObject) => ({
    [kind]: values[kind],
    ...(kind === 'subnet' ? { vnet: values.vnet } : {}),
});
export const nameOf = (kind: Kind, { values }: SdnObject) => values.cidr ?? values[kind]!;

export function addObject(kind: Kind, sdn: Sdn, done: () => void): void {
    const fields = FIELDS[kind](sdn, false);
    const starts: Record<Kind, [string, Values]> = {
        zone: [t('New zone'), { type: 'simple', ipam: 'pve', peers: nodeAddresses(), bridge: 'vmbr0' }],
        vnet: [t('New vnet'), {}],
        subnet: [t('New subnet'), {}],
        controller: [t('New SDN controller'), { type: 'evpn', asn: '65000', peers: nodeAddresses() }],
    };
    const [title, values] = starts[kind];
    openForm({
        title,
        action: t('Add'),
        fields,
        values,
        submit: (all) => ask(`POST ${PATHS[kind]}`, withRanges(entered(all, fields) as Values)).then(done),
    });
}

export function editObject(kind: Kind, sdn: Sdn, object: SdnObject, done: () => void): void {
    const path = `${PATHS[kind]}/{${kind}}`;
    const read = async () => sdnObject((await ask(`GET ${path}`, identity(kind, object))).data as Listed).values;
    const digest = unchanged(read, object.values);
    openForm({
        title: t('Edit {key}', { key: nameOf(kind, object) }),
        fields: FIELDS[kind](sdn, true),
        values: object.values,
        submit: async (values, initial) =>
            ask(`PUT ${path}`, {
                ...withRanges(changes(values, initial)),
                ...identity(kind, object),
                digest: await digest(values, initial),
            }).then(done),
    });
}

export const removeObject = (kind: Kind, object: SdnObject, done: () => void) =>
    confirm({
        title: t('Remove {key}', { key: nameOf(kind, object) }),
        action: t('Remove'),
        danger: true,
        text: t('It is removed from the nodes at the next apply.'),
        run: () => ask(`DELETE ${PATHS[kind]}/{${kind}}`, identity(kind, object)).then(done),
    });
