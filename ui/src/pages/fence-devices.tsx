import type { JSX } from 'preact';
import { call, session } from '../api/call.ts';
import { later } from '../core/text.ts';
import { nodeNames, onlineNodes, status } from '../live/store.ts';
import { Button, confirm, openProblem } from '../parts/dialog.tsx';
import { openForm, type Field, type Values } from '../parts/form.tsx';
import { Card, Show, useLoad } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { rowActions, Table } from '../parts/table.tsx';
import { followThen } from '../parts/task.tsx';
import { t } from '../words/words.ts';

interface Connection {
    node: string;
    plug?: string;
    state: string;
    reason?: string;
}
interface Device {
    name: string;
    agent: string;
    nodes: Connection[];
    options?: Values;
    secrets?: string[];
    digest?: string;
}

const STATES: Record<string, [shape: string, text: string]> = {
    tested: ['ok', later('tested')],
    untested: ['warn', later('not tested, not used')],
    changed: ['warn', later('changed since its test, not used')],
    failed: ['error', later('failed its test: {reason}')],
    faulty: ['error', later('a line in ha/fence.cfg is wrong')],
};

export const rootOnly = (): string | false => session.value?.username !== 'root@pam' && t('Only root@pam can do this');
const ownNode = () => status.value.find((row) => row.local)?.name;

/** The options that most agents share. */
function commonOptions(device?: Device): Field[] {
    const isIpmi = (values: Values) => /ipmi/.test(values.agent ?? '');
    const kept = device?.secrets?.includes('password') ? t('unchanged') : undefined;
    return [
        { name: 'ip', label: t('Address') },
        { name: 'ipport', label: t('Port'), kind: 'number', min: 1, max: 65535 },
        { name: 'username', label: t('User') },
        { name: 'password', label: t('Password'), kind: 'password', placeholder: kept },
        { name: 'lanplus', label: 'IPMI 2.0 (lanplus)', kind: 'check', when: isIpmi },
        { name: 'cipher', label: t('Cipher suite'), kind: 'number', help: t('Usually 3 or 17.'), when: isIpmi },
    ];
}

const connected = (values: Values) => (values.nodes ?? '').split(',').filter((node) => node !== '');

function formValues(device: Device, common: string[]): Values {
    const options = Object.entries(device.options ?? {});
    const others = [
        ...options.filter(([key]) => !common.includes(key)).map((pair) => pair.join('=')),
        ...(device.secrets ?? []).filter((key) => !common.includes(key)),
    ];
    return {
        ...Object.fromEntries(options.filter(([key]) => common.includes(key))),
        ...Object.fromEntries(device.nodes.map(({ node, plug }) => [`plug:${node}`, plug ?? ''])),
        name: device.name,
        agent: device.agent,
        nodes: device.nodes.map(({ node }) => node).join(','),
        others: others.join('\n'),
    };
}

/** A secret is listed by its name alone, which keeps its value. */
function parameters(values: Values, common: Field[], device?: Device) {
    const typed = common.filter(({ name, when }) => values[name] && (when?.(values) ?? true));
    const lines = [...typed.map(({ name }) => `${name}=${values[name]}`), ...(values.others ?? '').split('\n')];
    const kept = lines.filter((line) => line.trim() !== '');
    const keys = kept.map((line) => line.split('=')[0]);
    const before = [...Object.keys(device?.options ?? {}), ...(device?.secrets ?? [])];
    const shown = (key: string) => common.some(({ name, when }) => name === key && (when?.(values) ?? true));
    const stays = (key: string) => key === 'password' || (common.some(({ name }) => name === key) && !shown(key));
    return {
        name: values.name!,
        options: kept.filter((line) => !device?.secrets?.includes(line)),
        nodes: connected(values).map((node) => [node, values[`plug:${node}`]].filter(Boolean).join('=')),
        delete: before.filter((key) => !keys.includes(key) && !stays(key)),
    };
}

async function edit(done: () => void, device?: Device): Promise<void> {
    const agents = device ? [] : await call('GET /nodes/{node}/ha/fence-agents', { node: ownNode() ?? 'localhost' });
    const common = commonOptions(device);
    const names = common.map(({ name }) => name);
    openForm({
        title: device ? t('Edit {key}', { key: device.name }) : t('Add a fence device'),
        action: device ? undefined : t('Add'),
        intro: t('A new or changed device is used only after its test.'),
        values: device ? formValues(device, names) : { agent: 'fence_ipmilan', lanplus: '1' },
        fields: [
            { name: 'name', label: t('Name'), needed: true, fixed: !!device },
            { name: 'agent', label: t('Fence agent'), needed: true, fixed: !!device, suggestions: agents },
            ...common,
            { name: 'nodes', label: t('Powers the nodes'), kind: 'many', options: nodeNames.value },
            ...nodeNames.value.map((node) => ({
                name: `plug:${node}`,
                label: t('Outlet of {node}', { node }),
                placeholder: t('none'),
                when: (values: Values) => connected(values).includes(node),
            })),
            { name: 'others', label: t('Other options of the agent'), kind: 'area', rows: 2, placeholder: 'ssl=1' },
        ],
        submit: async (values) => {
            const { delete: gone, ...given } = parameters(values, common, device);
            if (given.nodes.length === 0) throw new Error(t('Select at least one node.'));
            try {
                await (device
                    ? call('PUT /cluster/ha/fence-devices/{name}', {
                          ...given,
                          delete: gone.join(',') || undefined,
                          digest: device.digest,
                      })
                    : call('POST /cluster/ha/fence-devices', { ...given, agent: values.agent! }));
            } finally {
                done();
            }
        },
    });
}

function test(device: string, target: string, done: () => void): void {
    const node = [ownNode(), ...onlineNodes.value].find((one) => one !== undefined && one !== target) ?? target;
    confirm({
        title: t('Test {device} on {node}', { device, node: target }),
        text: (
            <>
                {t('The test cuts the power of {node} and restores it. No VM may run there.', { node: target })}{' '}
                {target === ownNode() && t('This console is served by that node, and returns after its boot.')}
            </>
        ),
        action: t('Cut the power'),
        danger: true,
        typed: target,
        run: async () => {
            const upid = await call('POST /nodes/{node}/ha/fence-test', { node, target, device: device.split(':')[0] });
            followThen(upid, done);
        },
    });
}

export function FenceDevices(): JSX.Element {
    const list = useLoad(() => call('GET /cluster/ha/fence-devices') as unknown as Promise<Device[]>, [], 10_000);
    const open = (device?: Device) => void edit(list.reload, device).catch(openProblem);
    const remove = ({ name, digest }: Device) =>
        confirm({
            title: t('Remove {key}', { key: name }),
            text: t('Its nodes can then be fenced only by their watchdogs or other devices.'),
            action: t('Remove'),
            danger: true,
            run: () => call('DELETE /cluster/ha/fence-devices/{name}', { name, digest }).finally(list.reload),
        });
    const connections = ({ name, nodes }: Device) =>
        nodes.map(({ node, state, reason }) => (
            <div key={node} class="link-end">
                <State of={STATES[state]?.[0]} text={`${node}: ${t(STATES[state]?.[1] ?? state, { reason })}`} />{' '}
                <Button
                    writes
                    off={rootOnly()}
                    label={t('Test {device} on {node}', { device: name, node })}
                    onClick={() => test(name, node, list.reload)}
                >
                    {t('Test')}
                </Button>
            </div>
        ));
    return (
        <Card
            title={t('Fence devices')}
            icon="power"
            actions={
                <Button icon="plus" writes off={rootOnly()} onClick={() => open()}>
                    {t('Add')}
                </Button>
            }
        >
            <Show of={list}>
                {(rows) => (
                    <Table
                        label={t('Fence devices')}
                        rows={rows}
                        id={(row) => row.name}
                        empty={<p>{t('None. A BMC or a switched outlet makes a failover faster.')}</p>}
                        columns={[
                            { key: 'name', title: t('Name'), value: (row) => row.name },
                            { key: 'agent', title: t('Fence agent'), wide: true, value: (row) => row.agent },
                            { key: 'nodes', title: t('Nodes'), value: (row) => row.nodes[0]?.node, cell: connections },
                            rowActions<Device>((row) => row.name, open, remove, rootOnly()),
                        ]}
                    />
                )}
            </Show>
        </Card>
    );
}
