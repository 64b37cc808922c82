import { attempt, call, clusterTime } from '../api/call.ts';
import { dateTime, joinCommand, linksOf, tokenCommand, versionText } from '../core/text.ts';
import { cluster, nodeNames, status } from '../live/store.ts';
import { Button, confirm, Dialog, openDialog } from '../parts/dialog.tsx';
import { entered, openForm, type Field } from '../parts/form.tsx';
import { Icon } from '../parts/icon.tsx';
import { Card, Facts, Show, useLoad } from '../parts/page.tsx';
import { Preflight } from '../parts/preflight.tsx';
import { State } from '../parts/status.tsx';
import { ACTIONS_COLUMN, Table } from '../parts/table.tsx';
import { follow, followThen } from '../parts/task.tsx';
import { t } from '../words/words.ts';
import { dryRunField, MemberActions } from './cluster-members.tsx';
import { CpuBaseline } from './cpu-baseline.tsx';
import { rootOnly } from './fence-devices.tsx';
import { LinkState } from './links.tsx';

interface Member {
    name: string;
    nodeid: string;
    quorum_votes: string;
    [ring: `ring${number}_addr`]: string;
}
interface Join {
    preferred_node: string;
    nodelist: (Member & { pve_addr: string; pve_fp: string })[];
    totem: Record<string, unknown>;
}

const create = () =>
    openForm({
        title: t('Create a cluster'),
        action: t('Create'),
        intro: t('This node becomes its first member; others join it.'),
        fields: [
            { name: 'clustername', label: t('Name'), needed: true },
            { name: 'link0', label: t('Address of link 0'), placeholder: t('address of this node') },
            {
                name: 'link1',
                label: t('Address of link 1'),
                placeholder: t('none'),
                help: t('A second network keeps the nodes connected when the first fails.'),
            },
        ],
        submit: async (values) => follow(await call('POST /cluster/config', entered(values))),
    });

const join = () =>
    openForm({
        title: t('Join a cluster'),
        action: t('Join'),
        intro: t(
            'This node takes over the configuration of the cluster. It must not have VMs of its own. The page reloads when the certificate changes.',
        ),
        fields: [
            { name: 'hostname', label: t('Address of a member'), needed: true },
            {
                name: 'fingerprint',
                label: t('Fingerprint'),
                needed: true,
                help: t('Shown at the member under Cluster'),
            },
            { name: 'password', label: t('Root password of the member'), kind: 'password', needed: true },
            { name: 'link0', label: t('Address of link 0'), placeholder: t('address of this node') },
            { name: 'link1', label: t('Address of link 1'), placeholder: t('none') },
            { name: 'replace', label: t('Replace the dead member of the same name'), kind: 'check' },
            dryRunField(),
        ],
        preview: () => <Preflight action="join" />,
        submit: async (values) => follow(await call('POST /cluster/config/join', entered(values))),
    });

const TOKEN_S = 600;

async function showToken(links: number[], replaced?: string): Promise<void> {
    const until = dateTime(clusterTime() + TOKEN_S);
    const token = await call('POST /cluster/config/join-token', { ttl: TOKEN_S });
    const command = tokenCommand(token, links) + (replaced ? ' --replace 1' : '');
    openDialog(() => (
        <Dialog title={replaced ? t('Replace {node}', { node: replaced }) : t('Join without a password')} wide>
            {replaced && <p>{t('Install the new host under the same name, and import its pools first.')}</p>}
            <p>{t('On the new node, as root. Valid for one node, until {time}.', { time: until })}</p>
            <pre class="command" tabIndex={0}>
                {command}
            </pre>
            <Button icon="copy" onClick={() => void navigator.clipboard.writeText(command)}>
                {t('Copy')}
            </Button>
        </Dialog>
    ));
}

function JoinInformation() {
    const data = useLoad(() => call('GET /cluster/config/join') as unknown as Promise<Join>, [nodeNames.value.length]);
    return (
        <Card title={t('Join information')} icon="plus">
            <Show of={data}>
                {({ preferred_node, nodelist }) => {
                    const member = nodelist.find((node) => node.name === preferred_node) ?? nodelist[0]!;
                    const links = linksOf(member);
                    const command = joinCommand(member.pve_addr, member.pve_fp, links);
                    return (
                        <>
                            <p>
                                {t('On the new node, as root; it asks for the password of root on {node}:', {
                                    node: member.name,
                                })}
                            </p>
                            <pre class="command" tabIndex={0}>
                                {command}
                            </pre>
                            {links.length > 1 && (
                                <p class="muted">{t('ADDRESS is that of the new node on each link.')}</p>
                            )}
                            <Button icon="copy" onClick={() => void navigator.clipboard.writeText(command)}>
                                {t('Copy')}
                            </Button>{' '}
                            <Button icon="key" writes off={rootOnly()} onClick={() => void showToken(links)}>
                                {t('Join without a password')}
                            </Button>
                            <Facts
                                of={[
                                    [t('Address'), member.pve_addr],
                                    [t('Fingerprint'), <code class="wrap">{member.pve_fp}</code>],
                                ]}
                            />
                        </>
                    );
                }}
            </Show>
        </Card>
    );
}

export async function addLink(done: () => void): Promise<void> {
    const fields = await Promise.all(
        nodeNames.value.map(async (node): Promise<Field> => ({
            name: `node:${node}`,
            label: t('Address of {node}', { node }),
            needed: true,
            suggestions: await attempt('GET /nodes/{node}/addresses', { node }),
        })),
    );
    openForm({
        title: t('Add a link'),
        action: t('Add'),
        intro: t('Every node must be online, and have an address in the new network: add it under Network first.'),
        fields: [
            ...fields,
            {
                name: 'priority',
                label: t('Priority'),
                kind: 'number',
                min: 0,
                max: 255,
                placeholder: '0',
                help: t('Above 0, Corosync uses only the working link with the highest priority, once restarted.'),
            },
        ],
        submit: async (values) => {
            const addresses = fields.map(({ name }) => `${name.replace('node:', '')}=${values[name]}`);
            followThen(
                await call('POST /cluster/config/links', { addresses, priority: Number(values.priority ?? 0) }),
                done,
            );
        },
    });
}

const setUpWitness = (done: () => void) =>
    openForm({
        title: t('Set up a witness'),
        action: t('Set up'),
        intro: t(
            'On a third host, install quorate-witness. Run “quorate-witnessd setup ADDRESS”, which prints the token, and then “systemctl enable --now quorate-witnessd”.',
        ),
        fields: [{ name: 'token', label: t('Token'), needed: true }],
        submit: async ({ token = '' }) =>
            followThen(await call('POST /cluster/config/qdevice', { token: token.trim() }), done),
    });

const removeWitness = (done: () => void) =>
    confirm({
        title: t('Remove the witness'),
        text: t('Half of the nodes can then no longer have quorum.'),
        action: t('Remove'),
        danger: true,
        run: async () => followThen(await call('DELETE /cluster/config/qdevice'), done),
    });

function Witness() {
    const data = useLoad(() => call('GET /cluster/config/qdevice') as Promise<Record<string, string>>, [], 10_000);
    const exists = Object.keys(data.data ?? {}).length > 0;
    const even = nodeNames.value.length % 2 === 0;
    return (
        <Card
            title={t('Quorum device')}
            icon="key"
            actions={
                data.data &&
                (exists || even) && (
                    <Button
                        writes
                        off={rootOnly()}
                        onClick={() => (exists ? removeWitness : setUpWitness)(data.reload)}
                    >
                        {exists ? t('Remove the witness') : t('Set up a witness')}
                    </Button>
                )
            }
        >
            <Show of={data}>
                {(facts) =>
                    Object.keys(facts).length > 0 ? (
                        <Facts of={Object.entries(facts)} />
                    ) : (
                        <p class={even ? 'banner warn' : 'muted'}>
                            {even && <Icon name="warn" />}
                            {even
                                ? t('With an even number of nodes, a witness on a third host should break ties.')
                                : t('None; an odd number of nodes needs none.')}
                        </p>
                    )
                }
            </Show>
        </Card>
    );
}

export function ClusterPage() {
    const alone = cluster.value === undefined;
    const list = useLoad(
        async () => (alone ? [] : ((await call('GET /cluster/config/nodes')) as unknown as Member[])),
        [alone, nodeNames.value.length],
    );
    const versions = useLoad(() => call('GET /cluster/status'), [], 10_000).data;
    const versionOf = ({ name }: Member) => {
        const row = versions?.find((one) => one.id === `node/${name}`);
        return row?.['quorate-version'] ? versionText(row['quorate-version'], row['quorate-commit']) : '';
    };
    if (alone) {
        return (
            <div class="empty">
                <Icon name="cluster" />
                <p>{t('This is a single node. In a cluster of three, VMs survive the loss of any node.')}</p>
                <Button kind="primary" onClick={create}>
                    {t('Create a cluster')}
                </Button>{' '}
                <Button onClick={join}>{t('Join a cluster')}</Button>
            </div>
        );
    }
    return (
        <>
            <Card
                title={t('Members')}
                icon="cluster"
                actions={
                    <Button icon="plus" writes off={rootOnly()} onClick={() => void addLink(list.reload)}>
                        {t('Add a link')}
                    </Button>
                }
            >
                <Show of={list}>
                    {(rows) => (
                        <Table
                            label={t('Members')}
                            rows={rows}
                            id={(row) => row.name}
                            sort="name"
                            columns={[
                                {
                                    key: 'state',
                                    title: t('State'),
                                    width: '8rem',
                                    value: (row) => (status.value.find((one) => one.name === row.name)?.online ? 1 : 0),
                                    cell: (row) => (
                                        <State
                                            of={
                                                status.value.find((one) => one.name === row.name)?.online
                                                    ? 'online'
                                                    : 'offline'
                                            }
                                        />
                                    ),
                                },
                                {
                                    key: 'name',
                                    title: t('Name'),
                                    value: (row) => row.name,
                                    cell: (row) => <a href={`#/node/${row.name}`}>{row.name}</a>,
                                },
                                {
                                    key: 'id',
                                    title: 'ID',
                                    width: '4rem',
                                    numeric: true,
                                    value: (row) => Number(row.nodeid),
                                },
                                {
                                    key: 'votes',
                                    title: t('Votes'),
                                    width: '5rem',
                                    numeric: true,
                                    value: (row) => Number(row.quorum_votes),
                                },
                                { key: 'version', title: t('Version'), wide: true, value: versionOf },
                                ...linksOf(rows[0] ?? {}).map((n) => ({
                                    key: `link${n}`,
                                    title: t('Link {n}', { n }),
                                    wide: true,
                                    value: (row: Member) => row[`ring${n}_addr`],
                                    cell: (row: Member) => (
                                        <span class="link-end">
                                            <span class="mono">{row[`ring${n}_addr`]}</span>{' '}
                                            <LinkState node={row.name} link={n} />
                                        </span>
                                    ),
                                })),
                                {
                                    ...ACTIONS_COLUMN,
                                    width: '6rem',
                                    cell: (row) => (
                                        <MemberActions
                                            node={row.name}
                                            local={versions?.find((one) => one.local)?.name === row.name}
                                            replace={() => void showToken(linksOf(row), row.name)}
                                            removed={list.reload}
                                        />
                                    ),
                                },
                            ]}
                        />
                    )}
                </Show>
            </Card>
            <div class="grid two">
                <JoinInformation />
                <Witness />
            </div>
            <CpuBaseline />
        </>
    );
}
