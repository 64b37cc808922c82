import type { JSX } from 'preact';
import { attempt, call } from '../api/call.ts';
import { bytes } from '../core/text.ts';
import { onlineNodes } from '../live/store.ts';
import { Button, confirm, Dialog, openDialog, openProblem } from '../parts/dialog.tsx';
import { entered, openForm, type Field, type Values } from '../parts/form.tsx';
import { openMenu } from '../parts/menu.tsx';
import { Card, Facts, Show, useLoad } from '../parts/page.tsx';
import { fieldsOf, schemasOf } from '../parts/schema-form.ts';
import { State } from '../parts/status.tsx';
import { ACTIONS_COLUMN, Table } from '../parts/table.tsx';
import { followThen } from '../parts/task.tsx';
import { t } from '../words/words.ts';
import { rootOnly } from './fence-devices.tsx';

type Kind = 'zfs' | 'lvm' | 'lvmthin' | 'directory';
interface Pool {
    kind: Kind;
    name: string;
    size?: number;
    free?: number;
    health?: string;
}
interface Vdev {
    name: string;
    state?: string;
    read?: number;
    write?: number;
    cksum?: number;
    children?: Vdev[];
}

const kindNames = (): Record<Kind, string> => ({
    zfs: t('ZFS pool'),
    lvm: t('Volume group'),
    lvmthin: t('Thin pool'),
    directory: t('Directory'),
});

function Health({ of: health }: { of?: string }) {
    if (health === undefined) return <>–</>;
    if (/^unknown$/i.test(health)) return <State of="unknown" text={t('unknown')} />;
    const shape = /^(PASSED|OK|ONLINE|AVAIL)$/.test(health) ? 'ok' : health === 'DEGRADED' ? 'warn' : 'error';
    return <State of={shape} text={health} />;
}

/* ------------------------------------------------------------------ creating */

async function deviceFields(node: string): Promise<Field[]> {
    const unused = await attempt('GET /nodes/{node}/disks/list', { node, type: 'unused', 'include-partitions': true, skipsmart: true });
    const options = (unused ?? []).map(({ devpath, size, model }) => ({ value: devpath, text: `${devpath} (${bytes(size)}, ${model})` }));
    const label = t('Disks of {node}', { node });
    const shown = (paths: boolean) => (values: Values) =>
        (values.nodes ?? '').split(',').includes(node) && (values.paths === '1') === paths;
    return [
        { name: `disks:${node}`, label, kind: 'many', options, when: shown(false) },
        { name: `paths:${node}`, label, placeholder: '/dev/mapper/a, /dev/mapper/b', when: shown(true) },
    ];
}

async function create(here: string, type: Kind, done: () => void): Promise<void> {
    const nodes = onlineNodes.value;
    const [schemas, devices] = await Promise.all([schemasOf(`POST /nodes/{node}/disks/${type}`), Promise.all(nodes.map(deviceFields))]);
    const options = fieldsOf(schemas, {
        name: { label: t('Name'), needed: true, help: undefined },
        raidlevel: { label: t('RAID level'), needed: true, help: undefined },
        compression: { label: t('Compression'), help: undefined },
        ashift: 'ashift',
        filesystem: { label: t('File system'), help: undefined },
        add_storage: { label: t('Add it as a storage'), help: undefined },
    });
    openForm({
        title: t('Create: {type}', { type: kindNames()[type] }),
        action: t('Create'),
        intro: type === 'zfs' ? t('Replication needs a pool of the same name on each node.') : undefined,
        wide: true,
        values: { nodes: here, add_storage: '1', raidlevel: 'single' },
        fields: [
            ...options,
            { name: 'nodes', label: t('Nodes'), kind: 'many', options: nodes },
            ...devices.flat(),
            { name: 'paths', label: t('Enter device paths'), kind: 'check' },
        ],
        submit: async (values) => {
            const entries = nodes
                .filter((node) => values.nodes?.split(',').includes(node))
                .map((node) => {
                    const paths = values[`${values.paths === '1' ? 'paths' : 'disks'}:${node}`]?.match(/[^ ,]+/g);
                    if (!paths) throw new Error(t('Select a disk of {node}.', { node }));
                    return `${node}=${paths.join()}`;
                });
            if (entries.length === 0) throw new Error(t('Select at least one node.'));
            const given = entered(values, options) as { name: string };
            followThen(await call('POST /cluster/disks', { ...given, type, devices: entries }), done);
        },
    });
}

/* ------------------------------------------------------------------ health */

function Smart({ node, disk }: { node: string; disk: string }) {
    const data = useLoad(() => call('GET /nodes/{node}/disks/smart', { node, disk }));
    return (
        <Dialog title={`S.M.A.R.T. ${disk}`} wide>
            <Show of={data}>
                {({ health, text, attributes = [] }) => (
                    <>
                        <Facts of={[[t('Health'), <Health of={health} />], ...attributes.map((row): [string, string] => [String(row.name), String(row.raw)])]} />
                        {text && <pre class="log" tabIndex={0}>{text}</pre>}
                    </>
                )}
            </Show>
        </Dialog>
    );
}

const flatten = (vdevs: Vdev[], depth = 0): (Vdev & { depth: number })[] =>
    vdevs.flatMap((vdev) => [{ ...vdev, depth }, ...flatten(vdev.children ?? [], depth + 1)]);

function PoolStatus({ node, name }: { node: string; name: string }) {
    const data = useLoad(() => call('GET /nodes/{node}/disks/zfs/{name}', { node, name }), [], 5000);
    return (
        <Dialog title={`${t('ZFS pool')} ${name}`} wide>
            <Show of={data}>
                {({ state, status, action, scan, errors, children }) => (
                    <>
                        <Facts of={[[t('Health'), <Health of={state} />], [t('Status'), status], [t('Remedy'), action], [t('Last scan'), scan], [t('Errors'), errors]]} />
                        <Table
                            label={t('Disks')}
                            rows={flatten(children as Vdev[])}
                            id={(row) => `${row.depth} ${row.name}`}
                            columns={[
                                { key: 'name', title: t('Device'), value: (row) => row.name, cell: (row) => <span class="wrap" style={{ paddingLeft: `${row.depth}em` }}>{row.name}</span> },
                                { key: 'state', title: t('Health'), value: (row) => row.state, cell: (row) => <Health of={row.state} /> },
                                { key: 'errors', title: t('Errors'), value: (row) => (row.read ?? 0) + (row.write ?? 0) + (row.cksum ?? 0) },
                            ]}
                        />
                    </>
                )}
            </Show>
        </Dialog>
    );
}

/* ------------------------------------------------------------------ the page */

async function poolsOf(node: string, kind: Kind): Promise<Pool[]> {
    if (kind === 'zfs') return (await call('GET /nodes/{node}/disks/zfs', { node })).map((row) => ({ ...row, kind }));
    if (kind === 'lvm')
        return ((await call('GET /nodes/{node}/disks/lvm', { node })).children as Pool[]).map((row) => ({ ...row, kind }));
    if (kind === 'lvmthin')
        return (await call('GET /nodes/{node}/disks/lvmthin', { node })).map(({ vg, lv, lv_size, used }) => ({ kind, name: `${vg}/${lv}`, size: lv_size, free: lv_size - used }));
    return (await call('GET /nodes/{node}/disks/directory', { node })).map(({ path }) => ({ kind, name: path }));
}

/** A kind that cannot be listed, because its tools are missing for example, does not hide the others. */
async function allPools(node: string): Promise<{ pools: Pool[]; failures: string[] }> {
    const failures: string[] = [];
    const lists = await Promise.all(
        Object.entries(kindNames()).map(([kind, title]) =>
            poolsOf(node, kind as Kind).catch((error: Error) => {
                failures.push(`${title}: ${error.message}`);
                return [];
            }),
        ),
    );
    return { pools: lists.flat(), failures };
}

function Pools({ node, done }: { node: string; done: () => void }) {
    const list = useLoad(() => allPools(node), [node], 30_000);
    const reload = () => {
        list.reload();
        done();
    };
    const additions = Object.entries(kindNames()).map(([kind, text]) => ({ text, run: () => void create(node, kind as Kind, reload).catch(openProblem) }));
    const health = ({ kind, name, health: state }: Pool) => (
        <span class="link-end">
            <Health of={state} />{' '}
            {kind === 'zfs' && <Button kind="quiet" icon="list" label={t('Details of {name}', { name })} onClick={() => openDialog(() => <PoolStatus node={node} name={name} />)} />}
        </span>
    );
    return (
        <Card title={t('Pools and volume groups')} icon="storage" actions={<Button icon="plus" writes onClick={(event) => openMenu(event, additions)}>{t('Create')}</Button>}>
            <Show of={list}>
                {({ pools, failures }) => (
                    <>
                        <Table
                            label={t('Pools and volume groups')}
                            rows={pools}
                            id={(row) => `${row.kind} ${row.name}`}
                            columns={[
                                { key: 'name', title: t('Name'), value: (row) => row.name },
                                { key: 'kind', title: t('Type'), value: (row) => kindNames()[row.kind] },
                                { key: 'health', title: t('Health'), value: (row) => row.health, cell: health },
                                { key: 'size', title: t('Size'), wide: true, numeric: true, value: (row) => row.size, cell: (row) => bytes(row.size) },
                                { key: 'free', title: t('Free'), wide: true, numeric: true, value: (row) => row.free, cell: (row) => bytes(row.free) },
                            ]}
                        />
                        {failures.map((text) => <p key={text} class="muted wrap">{text}</p>)}
                    </>
                )}
            </Show>
        </Card>
    );
}

export function NodeDisks({ node }: { node: string }): JSX.Element {
    const list = useLoad(() => call('GET /nodes/{node}/disks/list', { node, 'include-partitions': true }), [node]);
    const wipe = (disk: string) =>
        confirm({
            title: t('Wipe {disk} of {node}', { disk, node }),
            text: t('All data on it is lost. A disk that is in use is refused.'),
            action: t('Wipe'),
            danger: true,
            typed: disk,
            run: async () => followThen(await call('PUT /nodes/{node}/disks/wipedisk', { node, disk }), list.reload),
        });
    const actions = (disk: string, parent?: string) => [
        { text: 'S.M.A.R.T.', run: () => openDialog(() => <Smart node={node} disk={parent ?? disk} />) },
        { text: t('Wipe'), danger: true, off: rootOnly(), run: () => wipe(disk) },
    ];
    return (
        <>
            <Card title={t('Disks')} icon="disk">
                <Show of={list}>
                    {(rows) => (
                        <Table
                            label={t('Disks')}
                            rows={rows}
                            id={(row) => row.devpath}
                            sort="device"
                            empty={<p>{t('This node shows no disks.')}</p>}
                            columns={[
                                { key: 'device', title: t('Device'), value: (row) => row.devpath },
                                { key: 'health', title: t('Health'), value: (row) => row.health, cell: (row) => <Health of={row.parent ? undefined : row.health} /> },
                                { key: 'size', title: t('Size'), wide: true, numeric: true, value: (row) => row.size, cell: (row) => bytes(row.size) },
                                { key: 'used', title: t('Used for'), wide: true, value: (row) => row.used },
                                { key: 'life', title: t('Life left'), wide: true, value: (row) => (typeof row.wearout === 'number' ? `${row.wearout} %` : undefined) },
                                { key: 'model', title: t('Model'), wide: true, value: (row) => row.model },
                                { key: 'serial', title: t('Serial number'), wide: true, value: (row) => row.serial },
                                { ...ACTIONS_COLUMN, width: '4rem', cell: (row) => <Button kind="quiet" icon="more" label={t('More about {key}', { key: row.devpath })} onClick={(event) => openMenu(event, actions(row.devpath, row.parent))} /> },
                            ]}
                        />
                    )}
                </Show>
            </Card>
            <Pools node={node} done={list.reload} />
        </>
    );
}
