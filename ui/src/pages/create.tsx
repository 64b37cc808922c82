import { useEffect, useState } from 'preact/hooks';
import { ApiError, attempt, call } from '../api/call.ts';
import { formatNet, formatProperties, newEfiDisk, newTpmState, toStored } from '../core/properties.ts';
import { bytes, few } from '../core/text.ts';
import { nodeNames, nodes, onlineNodes } from '../live/store.ts';
import { Button, closeDialog, closerOfThis, Dialog, openDialog, Problem } from '../parts/dialog.tsx';
import { Fields, type Field, type Values } from '../parts/form.tsx';
import { Facts, useLoad } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { follow } from '../parts/task.tsx';
import { t } from '../words/words.ts';
import {
    bridges,
    diskImages,
    formatField,
    formatOf,
    imageStorages,
    isoImages,
    snapshotFormat,
    type Choice,
} from './choices.ts';
import { commonCpuModel, commonCpuText } from './cpu-baseline.tsx';

const START: Values = {
    ostype: 'l26',
    bios: 'seabios',
    scsihw: 'virtio-scsi-single',
    size: '32',
    bus: 'scsi',
    discard: 'on',
    sockets: '1',
    cores: '2',
    cpu: 'x86-64-v2-AES',
    memory: '2048',
    model: 'virtio',
    cloudinit: '1',
    ip: 'dhcp',
    start: '1',
    ha: '1',
};

/** What Windows 11 requires. Choosing it fills in these fields, which can still be changed. */
const WINDOWS_11: Values = { bios: 'ovmf', machine: 'q35', tpm: '1', memory: '4096', size: '64' };
const isWindows = (values: Values) => /^win/.test(values.ostype ?? '');

const imports = (values: Values) => !!values.storage && !!values.import;
const usesCloudInit = (values: Values) => imports(values) && values.cloudinit === '1';
const hasStaticAddress = ({ ip }: Values) => !!ip && ip !== 'dhcp';

interface Choices {
    storages: Choice[];
    images: Choice[];
    imports: Choice[];
    bridges: Choice[];
}

const canReplicate = (choices: Choices, values: Values) =>
    nodes.value.length > 1 && choices.storages.some((one) => one.value === values.storage && !one.shared);

/** The node that gets copies; what a later choice has made senseless is not meant. */
const replicaOf = (choices: Choices, values: Values) =>
    canReplicate(choices, values) && values.replica !== values.node ? values.replica : undefined;

const steps = (
    choices: Choices,
    node?: string,
    commonCpu?: string,
): { id: string; title: string; fields: Field[] }[] => [
    {
        id: 'general',
        title: t('General'),
        fields: [
            { name: 'node', label: t('Node'), kind: 'select', needed: true, options: onlineNodes.value },
            { name: 'vmid', label: t('VM ID'), kind: 'number', min: 100, max: 999999999, needed: true },
            { name: 'name', label: t('Name'), placeholder: t('none') },
            { name: 'tags', label: t('Tags'), placeholder: t('none'), help: t('Separated by semicolons') },
            { name: 'onboot', label: t('Start at boot'), kind: 'check' },
        ],
    },
    {
        id: 'os',
        title: t('OS'),
        fields: [
            {
                name: 'iso',
                label: t('ISO image'),
                kind: 'select',
                options: choices.images,
                placeholder: t('No medium'),
            },
            {
                name: 'ostype',
                label: t('OS Type'),
                kind: 'select',
                needed: true,
                options: [
                    { value: 'l26', text: 'Linux' },
                    { value: 'win11', text: 'Windows 11/2022/2025' },
                    { value: 'win10', text: 'Windows 10/2016/2019' },
                    { value: 'other', text: t('Other') },
                ],
            },
            {
                name: 'drivers',
                label: t('Second CD/DVD for drivers'),
                kind: 'select',
                options: choices.images,
                placeholder: t('none'),
                help: t('Windows needs the VirtIO drivers to find a SCSI or VirtIO disk.'),
                when: isWindows,
            },
        ],
    },
    {
        id: 'system',
        title: t('System'),
        fields: [
            {
                name: 'bios',
                label: 'BIOS',
                kind: 'select',
                needed: true,
                options: [
                    { value: 'seabios', text: 'SeaBIOS' },
                    { value: 'ovmf', text: 'OVMF (UEFI)' },
                ],
            },
            {
                name: 'machine',
                label: t('Machine'),
                kind: 'select',
                options: ['q35'],
                placeholder: t('Default (i440fx)'),
            },
            { name: 'tpm', label: 'TPM 2.0', kind: 'check' },
            {
                name: 'firmware-storage',
                label: t('Location of EFI disk and TPM'),
                kind: 'select',
                options: choices.storages,
                placeholder: t('with the disk'),
                when: (values) => values.bios === 'ovmf' || values.tpm === '1',
            },
            {
                name: 'scsihw',
                label: t('SCSI controller'),
                kind: 'select',
                needed: true,
                options: ['virtio-scsi-single', 'virtio-scsi-pci', 'lsi'],
            },
            {
                name: 'agent',
                label: t('QEMU Guest Agent'),
                kind: 'check',
                help: t('If the agent is installed in the guest'),
            },
        ],
    },
    {
        id: 'disks',
        title: t('Disks'),
        fields: [
            {
                name: 'storage',
                label: t('Storage'),
                kind: 'select',
                options: choices.storages,
                placeholder: t('No disk'),
                help: t('HA needs a storage that other nodes reach, too, or replication.'),
            },
            {
                name: 'import',
                label: t('Import from'),
                kind: 'select',
                options: choices.imports,
                placeholder: t('Nothing: an empty disk'),
                help: t('A cloud image or another disk image that was uploaded for import.'),
                when: (values) => !!values.storage,
            },
            {
                name: 'size',
                label: t('Size (GiB)'),
                kind: 'number',
                min: 1,
                needed: true,
                when: (values) => !!values.storage && !values.import,
            },
            formatField(choices.storages),
            {
                name: 'bus',
                label: t('Bus'),
                kind: 'select',
                needed: true,
                options: ['scsi', 'virtio', 'sata', 'ide'],
                when: (values) => !!values.storage,
            },
            {
                name: 'discard',
                label: t('Discard'),
                kind: 'select',
                options: [{ value: 'on', text: t('Pass discards to the storage') }],
                placeholder: t('Ignore discards'),
                when: (values) => !!values.storage,
            },
            {
                name: 'cache',
                label: t('Cache'),
                kind: 'select',
                options: ['writethrough', 'writeback', 'directsync', 'unsafe'],
                placeholder: t('Default ({value})', { value: 'none' }),
                when: (values) => !!values.storage,
            },
            {
                name: 'ssd',
                label: t('SSD emulation'),
                kind: 'check',
                when: (values) => !!values.storage && values.bus !== 'virtio',
            },
            {
                name: 'replica',
                label: t('Replicate to'),
                kind: 'select',
                options: nodeNames.value.filter((name) => name !== node),
                placeholder: t('a node with room, if it is protected'),
                when: (values) => canReplicate(choices, values),
            },
            {
                name: 'schedule',
                label: t('Schedule'),
                placeholder: t('every 15 minutes'),
                help: '*/15, 2:30, mon..fri 22:00',
                when: (values) => !!replicaOf(choices, values),
            },
        ],
    },
    {
        id: 'cpu',
        title: t('CPU'),
        fields: [
            { name: 'sockets', label: t('Sockets'), kind: 'number', min: 1, max: 4, needed: true },
            { name: 'cores', label: t('Cores'), kind: 'number', min: 1, max: 128, needed: true },
            {
                name: 'cpu',
                label: t('CPU type'),
                kind: 'select',
                options: [
                    ...new Set(['x86-64-v2-AES', 'x86-64-v3', 'x86-64-v4', commonCpu ?? 'host', 'host', 'kvm64']),
                ],
                help: commonCpuText(commonCpu),
                placeholder: 'kvm64',
            },
        ],
    },
    {
        id: 'memory',
        title: t('Memory'),
        fields: [
            { name: 'memory', label: t('Memory (MiB)'), kind: 'number', min: 16, needed: true },
            {
                name: 'balloon',
                label: t('Minimum memory (MiB)'),
                kind: 'number',
                min: 0,
                placeholder: t('same as memory'),
            },
        ],
    },
    {
        id: 'network',
        title: t('Network'),
        fields: [
            {
                name: 'bridge',
                label: t('Bridge'),
                kind: choices.bridges.length > 0 ? 'select' : 'text',
                options: choices.bridges,
                placeholder: t('No network device'),
            },
            {
                name: 'model',
                label: t('Model'),
                kind: 'select',
                needed: true,
                options: ['virtio', 'e1000', 'rtl8139', 'vmxnet3'],
                when: (values) => !!values.bridge,
            },
            {
                name: 'tag',
                label: t('VLAN tag'),
                kind: 'number',
                min: 1,
                max: 4094,
                placeholder: t('none'),
                when: (values) => !!values.bridge,
            },
        ],
    },
    {
        id: 'cloud-init',
        title: t('Cloud-Init'),
        fields: [
            {
                name: 'cloudinit',
                label: t('Cloud-Init drive'),
                kind: 'check',
                help: t('A cloud image takes its user and address from this drive.'),
            },
            { name: 'ciuser', label: t('User'), placeholder: t('image default'), when: usesCloudInit },
            { name: 'cipassword', label: t('Password'), kind: 'password', placeholder: t('none'), when: usesCloudInit },
            { name: 'sshkeys', label: t('SSH public keys'), kind: 'area', rows: 3, when: usesCloudInit },
            { name: 'ip', label: 'IPv4/CIDR', suggestions: ['dhcp'], when: usesCloudInit },
            {
                name: 'gw',
                label: t('Gateway (IPv4)'),
                when: (values) => usesCloudInit(values) && hasStaticAddress(values),
            },
        ],
    },
    {
        id: 'confirm',
        title: t('Confirm'),
        fields: [
            { name: 'start', label: t('Start after creation'), kind: 'check' },
            {
                name: 'ha',
                label: t('Protect by HA'),
                kind: 'check',
                when: () => nodes.value.length > 1,
                help: t('If its node fails, it is restarted on another one.'),
            },
        ],
    },
];

/** The EFI disk and the TPM state are stored with the disk, unless another storage is chosen. */
function firmwareDisks(values: Values, choices: Choices): Record<string, string | undefined> {
    const storage = values['firmware-storage'] || values.storage || choices.storages.find((one) => !one.off)?.value;
    if (!storage) return {};
    const format = snapshotFormat(choices.storages, storage);
    return {
        efidisk0: values.bios === 'ovmf' ? newEfiDisk(storage, values.ostype === 'win11', format) : undefined,
        tpmstate0: values.tpm === '1' ? newTpmState(storage, format) : undefined,
    };
}

/** Cloud images expect a serial port. Their kernels may lack an IDE driver, so the drive is on the SCSI bus. */
function cloudInit(values: Values): Record<string, string | undefined> {
    const { storage, ciuser, cipassword, sshkeys, ip, gw, bridge } = values;
    if (!usesCloudInit(values)) return {};
    return {
        scsi1: `${storage}:cloudinit`,
        serial0: 'socket',
        ciuser: ciuser || undefined,
        cipassword: cipassword || undefined,
        sshkeys: sshkeys ? toStored('sshkeys', sshkeys) : undefined,
        ipconfig0: bridge && ip ? formatProperties({ ip, gw: hasStaticAddress(values) ? gw : undefined }) : undefined,
    };
}

function config(values: Values, choices: Choices): any {
    const { bus = 'scsi', storage, size, discard, iso, bridge, model, tag, balloon, agent, onboot } = values;
    const disk = values.import
        ? { file: `${storage}:0`, 'import-from': values.import }
        : { file: `${storage}:${size}` };
    const plain = Object.fromEntries(
        [
            'node',
            'vmid',
            'name',
            'tags',
            'ostype',
            'bios',
            'machine',
            'scsihw',
            'sockets',
            'cores',
            'cpu',
            'memory',
        ].map((name) => [name, values[name] || undefined]),
    );
    return {
        ...plain,
        balloon: balloon || undefined,
        onboot: onboot === '1' || undefined,
        agent: agent === '1' ? '1' : undefined,
        ...(storage
            ? {
                  [`${bus}0`]: formatProperties(
                      {
                          ...disk,
                          format: formatOf(choices.storages, values),
                          discard,
                          cache: values.cache,
                          ssd: values.ssd === '1' && bus !== 'virtio' ? '1' : undefined,
                      },
                      'file',
                  ),
              }
            : {}),
        ...(iso ? { ide2: `${iso},media=cdrom` } : {}),
        ...(values.drivers && isWindows(values)
            ? { [bus === 'ide' ? 'ide3' : 'ide0']: `${values.drivers},media=cdrom` }
            : {}),
        ...firmwareDisks(values, choices),
        ...cloudInit(values),
        ...(bridge ? { net0: formatNet({ model, bridge, tag: tag || undefined }) } : {}),
        boot: storage || iso ? `order=${[storage && `${bus}0`, iso && 'ide2'].filter(Boolean).join(';')}` : undefined,
    };
}

/** "Fits; survives the loss of a node", from what is known of memory, and where its disk is. */
function Fit({ values, choices }: { values: Values; choices: Choices }) {
    const needs = Number(values.memory) * 1024 * 1024;
    const free = (name: string) => {
        const row = nodes.value.find((node) => node.node === name);
        return (row?.maxmem ?? NaN) - (row?.mem ?? NaN);
    };
    const here = free(values.node ?? '');
    const known = onlineNodes.value.filter((name) => name !== values.node && Number.isFinite(free(name)));
    const isLocal = canReplicate(choices, values);
    const replica = replicaOf(choices, values);
    const getsReplica = (name: string) => (replica ? name === replica : values.ha === '1');
    const others = known.filter((name) => free(name) >= needs && (!isLocal || getsReplica(name)));
    if (!Number.isFinite(here)) return null;
    return (
        <ul class="fit">
            <li>
                <State
                    of={here >= needs ? 'ok' : 'warn'}
                    text={
                        here >= needs
                            ? t('Fits on {node}: {size} are free.', { node: values.node, size: bytes(here) })
                            : t('{node} has only {size} free.', { node: values.node, size: bytes(here) })
                    }
                />
            </li>
            {known.length > 0 && (
                <li>
                    <State
                        of={others.length > 0 ? 'ok' : 'warn'}
                        text={
                            others.length > 0
                                ? t('If {node} fails, it fits on {nodes}.', {
                                      node: values.node,
                                      nodes: few(others),
                                  })
                                : isLocal && !replica && values.ha !== '1'
                                  ? t('If {node} fails, it stays down: its disk is only on that node.', {
                                        node: values.node,
                                    })
                                  : t('No other node has room for it.')
                        }
                    />
                </li>
            )}
        </ul>
    );
}

/** The parameters that make the same task start, replicate and protect the new VM. */
const followUp = ({ schedule, ha, start }: Values, replica?: string) => ({
    start: start === '1',
    'ha-protect': ha === '1' && nodes.value.length > 1,
    'replicate-to': replica || undefined,
    'replicate-schedule': (replica && schedule) || undefined,
});

function Create() {
    const [values, setValues] = useState<Values>({ ...START, node: onlineNodes.value[0] ?? '' });
    const [at, setAt] = useState(0);
    const [choices, setChoices] = useState<Choices>({ storages: [], images: [], imports: [], bridges: [] });
    const [error, setError] = useState<unknown>();
    const [busy, setBusy] = useState(false);
    const set = (name: string, value: string) =>
        setValues((old) => {
            const presets = Object.entries(name === 'ostype' && value === 'win11' ? WINDOWS_11 : {});
            return { ...old, ...Object.fromEntries(presets.filter(([key]) => old[key] === START[key])), [name]: value };
        });
    const commonCpu = useLoad(commonCpuModel).data;
    const all = steps(choices, values.node, commonCpu).filter(({ id }) => id !== 'cloud-init' || imports(values));
    const step = all[at]!;
    const replica = replicaOf(choices, values);
    const errors = error instanceof ApiError ? error.errors : {};

    useEffect(() => {
        void attempt('GET /cluster/nextid').then((id) =>
            setValues((old) => ({ ...old, vmid: old.vmid || String(id ?? '') })),
        );
    }, []);
    useEffect(() => {
        const node = values.node!;
        void Promise.all([imageStorages(node), isoImages(node), diskImages(node), bridges(node)]).then(
            ([storages, images, imports, found]) => {
                setChoices({ storages, images, imports, bridges: found });
                /* Shared storage first: only there can another node take over. */
                const best = storages.find((one) => !one.off && one.shared) ?? storages.find((one) => !one.off);
                setValues((old) => ({
                    ...old,
                    storage: old.storage ?? best?.value ?? '',
                    bridge: old.bridge ?? found[0]?.value ?? '',
                }));
            },
        );
    }, [values.node]);

    const submit = async (event: Event) => {
        event.preventDefault();
        if (at < all.length - 1) return setAt(at + 1);
        setBusy(true);
        setError(undefined);
        const close = closerOfThis();
        try {
            const { schedule } = values;
            /* Refused now, it can be mended in the form. */
            if (replica && schedule) await call('GET /cluster/jobs/schedule-analyze', { schedule });
            const upid = String(
                await call('POST /nodes/{node}/qemu', { ...config(values, choices), ...followUp(values, replica) }),
            );
            close();
            follow(upid);
        } catch (cause) {
            setError(cause);
            const wrong =
                cause instanceof ApiError
                    ? all.findIndex((one) => one.fields.some((field) => field.name in cause.errors))
                    : -1;
            if (wrong >= 0) setAt(wrong);
            const next = String(cause).includes('already exists') && (await attempt('GET /cluster/nextid'));
            if (next) {
                set('vmid', String(next));
                setError(
                    new Error(
                        t('The ID {vmid} has been taken meanwhile, so it is now {next}. Create the VM again.', {
                            vmid: values.vmid,
                            next,
                        }),
                    ),
                );
            }
            requestAnimationFrame(() => document.querySelector<HTMLElement>('dialog [aria-invalid]')?.focus());
        }
        setBusy(false);
        return undefined;
    };
    return (
        <Dialog title={t('Create VM')} wide>
            <form onSubmit={submit} class="wizard">
                <ol class="wizard-steps">
                    {all.map((one, n) => (
                        <li key={one.id}>
                            <button type="button" aria-current={n === at ? 'step' : undefined} onClick={() => setAt(n)}>
                                {one.title}
                            </button>
                        </li>
                    ))}
                </ol>
                <div class="wizard-body">
                    <Fields fields={step.fields} values={values} set={set} errors={errors} />
                    {(step.id === 'memory' || step.id === 'confirm') && <Fit values={values} choices={choices} />}
                    {step.id === 'confirm' && (
                        <Facts
                            of={Object.entries({
                                ...config(values, choices),
                                [t('Replicate to')]: replica || undefined,
                            })
                                .filter(([, value]) => value !== undefined)
                                .map(([name, value]) => [
                                    name,
                                    <span class="mono wrap">{name === 'cipassword' ? '••••••' : String(value)}</span>,
                                ])}
                        />
                    )}
                    <Problem error={error} />
                </div>
                <div class="actions">
                    <Button onClick={closeDialog}>{t('Cancel')}</Button>
                    <span class="space" />
                    {at > 0 && <Button onClick={() => setAt(at - 1)}>{t('Back')}</Button>}
                    {at < all.length - 1 && (
                        <Button onClick={() => setAt(all.length - 1)}>{t('Skip to the end')}</Button>
                    )}
                    <Button type="submit" kind="primary" writes={at === all.length - 1} off={busy && t('In progress')}>
                        {at < all.length - 1 ? t('Next') : t('Create')}
                    </Button>
                </div>
            </form>
        </Dialog>
    );
}

export const openCreate = () => openDialog(() => <Create />);
