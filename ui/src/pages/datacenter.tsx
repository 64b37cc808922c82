import { call } from '../api/call.ts';
import { consentText, storedConsent } from '../core/login.ts';
import { namingRemovedKeys } from '../core/properties.ts';
import { nodeState } from '../core/resource.ts';
import { bytes, duration, percent } from '../core/text.ts';
import { cluster, guests, ha, nodes, status } from '../live/store.ts';
import { Button } from '../parts/dialog.tsx';
import { changes, openForm, unchanged, type Values } from '../parts/form.tsx';
import { lazy } from '../parts/lazy.tsx';
import { Card, Page, Show, Tabs, useLoad } from '../parts/page.tsx';
import { schemasOf, type Hints, type Parts } from '../parts/schema-form.ts';
import { State } from '../parts/status.tsx';
import { Table } from '../parts/table.tsx';
import { LANGUAGES, t } from '../words/words.ts';
import { ClusterPage } from './cluster.tsx';
import { Fencing } from './fencing.tsx';
import { firewallTab } from './firewall/tab.tsx';
import { Guests } from './guests.tsx';
import { HaStatus, statusText } from './ha.tsx';
import { Settings } from './options.tsx';
import { Overview } from './overview.tsx';
import { Permissions } from './permissions.tsx';
import { Pools } from './pools.tsx';
import { Replication } from './replication.tsx';
import { HaRules } from './rules.tsx';
import { StorageConfig } from './storage-config.tsx';
import { ClusterLogPage, ClusterTasks } from './tasks.tsx';
import { Timeline } from './timeline.tsx';
import { WhatIf } from './what-if.tsx';

const Events = lazy(async () => (await import('./activity.tsx')).Events);
const Summary = lazy(async () => (await import('./activity.tsx')).Summary);
const BackupJobs = lazy(async () => (await import('./backup-jobs.tsx')).BackupJobs);
const ConfigHistory = lazy(async () => (await import('./config-history.tsx')).ConfigHistory);
const Notifications = lazy(async () => (await import('./notifications.tsx')).Notifications);
const ResourceMappings = lazy(async () => (await import('./mappings.tsx')).ResourceMappings);
const Updates = lazy(async () => (await import('./updates.tsx')).Updates);
const Shutdown = lazy(async () => (await import('./shutdown.tsx')).Shutdown);
const SdnPage = lazy(async () => (await import('./sdn.tsx')).SdnPage);

const Nodes = () => (
    <Table
        label={t('Nodes')}
        rows={nodes.value}
        id={(row) => row.id}
        sort="node"
        columns={[
            {
                key: 'status',
                title: t('State'),
                width: '9rem',
                value: (row) => row.status,
                cell: (row) => <State of={nodeState(row)} />,
            },
            {
                key: 'node',
                title: t('Name'),
                value: (row) => row.node,
                cell: (row) => <a href={`#/node/${row.node}`}>{row.node}</a>,
            },
            {
                key: 'ip',
                title: t('Address'),
                wide: true,
                value: (row) => status.value.find((one) => one.name === row.node)?.ip,
            },
            {
                key: 'cpu',
                title: t('Processor'),
                width: '8rem',
                numeric: true,
                value: (row) => row.cpu,
                cell: (row) =>
                    row.cpu === undefined ? '–' : t('{share} of {n}', { share: percent(row.cpu), n: row.maxcpu }),
            },
            {
                key: 'mem',
                title: t('Memory'),
                width: '12rem',
                numeric: true,
                value: (row) => row.mem,
                cell: (row) => `${bytes(row.mem)} / ${bytes(row.maxmem)}`,
            },
            {
                key: 'guests',
                title: t('VMs'),
                width: '6rem',
                numeric: true,
                value: (row) => guests.value.filter((guest) => guest.node === row.node).length,
            },
            {
                key: 'uptime',
                title: t('Uptime'),
                width: '8rem',
                numeric: true,
                wide: true,
                value: (row) => row.uptime,
                cell: (row) => duration(row.uptime),
            },
            {
                key: 'lrm',
                title: t('HA'),
                wide: true,
                value: (row) => {
                    const lrm = ha.value.find((one) => one.id === `lrm:${row.node}`);
                    return lrm && statusText(lrm);
                },
            },
        ]}
    />
);

function Options() {
    const read = () => call('GET /cluster/options') as Promise<Record<string, unknown>>;
    const data = useLoad(() => Promise.all([read(), schemasOf('PUT /cluster/options')]));
    const all = (hints: Hints): Parts => ({ hints, all: true, named: true });
    const text = (name: string, options = data.data?.[0]) => {
        const value = options?.[name];
        if (name === 'consent-text') return consentText(String(value ?? ''));
        return value === undefined || value === null
            ? ''
            : Array.isArray(value)
              ? value.join(';')
              : typeof value === 'object'
                ? Object.entries(value)
                      .map(([key, one]) => `${key}=${String(one)}`)
                      .join(',')
                : String(value);
    };
    const save = (values: Record<string, string>) =>
        call('PUT /cluster/options', {
            ...namingRemovedKeys(values, data.data?.[0] ?? {}),
            'consent-text': values['consent-text'] && storedConsent(values['consent-text']),
        }).then(data.reload);
    /* The method takes no digest, so the option is read again and compared. */
    const guard = (seen: Values) =>
        unchanged(async () => {
            const now = await read();
            return Object.fromEntries(Object.keys(seen).map((name) => [name, text(name, now)]));
        }, seen);
    const notes = () => {
        const shown = { description: text('description') };
        const check = guard(shown);
        openForm({
            title: t('Notes'),
            fields: [{ name: 'description', label: t('Text'), kind: 'area' }],
            values: shown,
            submit: (values, initial) => check(values, initial).then(() => save(changes(values, initial))),
        });
    };
    return (
        <Show of={data}>
            {([, schemas]) => (
                <>
                    <Settings
                        label={t('Options')}
                        text={text}
                        save={save}
                        guard={guard}
                        schemas={schemas}
                        fields={[
                            {
                                name: 'ha',
                                label: t('HA settings'),
                                parts: all({
                                    shutdown_policy: t('Shutdown policy'),
                                    reboot_wait: t('Wait for a rebooting node (s)'),
                                    profile: t('Timing profile'),
                                    tolerance: t('Tolerance without quorum'),
                                    grace: t('Grace period (s)'),
                                    overcommit: t('Overcommit memory in a failover'),
                                }),
                            },
                            {
                                name: 'crs',
                                label: t('Cluster resource scheduling'),
                                parts: {
                                    hints: {
                                        ha: t('Scheduler'),
                                        'ha-rebalance-on-start': t('Rebalance on start'),
                                        'ha-auto-rebalance': t('Rebalance automatically'),
                                    },
                                },
                            },
                            {
                                name: 'fencing',
                                label: t('Fencing'),
                                kind: 'select',
                                options: ['watchdog', 'hardware', 'both'],
                                placeholder: 'both',
                            },
                            {
                                name: 'migration',
                                label: t('Migration settings'),
                                parts: all({ type: t('Type'), network: t('Network'), postcopy: t('Post-copy') }),
                            },
                            {
                                name: 'migration_max_downtime',
                                label: t('Maximum downtime of a migration (s)'),
                                placeholder: '1',
                            },
                            {
                                name: 'replication',
                                label: t('Replication settings'),
                                parts: all({ type: t('Type'), network: t('Network') }),
                            },
                            {
                                name: 'bwlimit',
                                label: t('Bandwidth limits'),
                                parts: all({
                                    default: t('Default'),
                                    migration: t('Migrate'),
                                    move: t('Move disk'),
                                    clone: t('Clone'),
                                    restore: t('Restore'),
                                }),
                            },
                            {
                                name: 'next-id',
                                label: t('Range of new VM IDs'),
                                parts: all({ lower: t('Lowest ID'), upper: t('Upper bound') }),
                            },
                            { name: 'max_workers', label: t('Parallel tasks in bulk actions'), kind: 'number', min: 1 },
                            { name: 'mac_prefix', label: t('MAC address prefix') },
                            { name: 'keyboard', label: t('Keyboard layout'), placeholder: t('browser default') },
                            {
                                name: 'language',
                                label: t('Language'),
                                kind: 'select',
                                options: Object.entries(LANGUAGES).map(([value, text]) => ({ value, text })),
                                placeholder: t('browser default'),
                            },
                            {
                                name: 'http_proxy',
                                label: t('Proxy for downloads'),
                                help: 'http://proxy.example.org:3128',
                                placeholder: t('none'),
                            },
                            { name: 'email_from', label: t('Email sender address') },
                            {
                                name: 'summary-schedule',
                                label: t('Schedule of the summary'),
                                help: 'mon..fri 07:00',
                                placeholder: t('none'),
                            },
                            { name: 'registered-tags', label: t('Registered tags') },
                            {
                                name: 'consent-text',
                                label: t('Consent text at login'),
                                kind: 'area',
                                placeholder: t('none'),
                            },
                        ]}
                    />
                    <Card
                        title={t('Notes')}
                        icon="edit"
                        actions={
                            <Button icon="edit" writes onClick={notes}>
                                {t('Edit')}
                            </Button>
                        }
                    >
                        <p class="notes">{text('description') || <span class="muted">{t('none')}</span>}</p>
                    </Card>
                </>
            )}
        </Show>
    );
}

function HighAvailability({ part }: { part: string | undefined }) {
    const tabs = [
        { id: 'status', title: t('Resources'), render: () => <HaStatus /> },
        { id: 'rules', title: t('Affinity Rules'), render: () => <HaRules /> },
        { id: 'fencing', title: t('Fencing'), render: () => <Fencing /> },
        { id: 'what-if', title: t('What if…'), render: () => <WhatIf /> },
        { id: 'timeline', title: t('Timeline'), render: () => <Timeline /> },
    ];
    const shown = tabs.find((tab) => tab.id === part) ?? tabs[0]!;
    return (
        <>
            <Tabs minor tabs={tabs} base="/dc/ha" shown={shown} />
            <div key={shown.id}>{shown.render()}</div>
        </>
    );
}

const menu = (part: string | undefined) => [
    {
        title: t('Inventory'),
        tabs: [
            { id: 'overview', title: t('Overview'), render: () => <Overview /> },
            { id: 'guests', title: t('VMs'), render: () => <Guests /> },
            { id: 'nodes', title: t('Nodes'), render: () => <Nodes /> },
            { id: 'pools', title: t('Pools'), render: () => <Pools /> },
        ],
    },
    {
        title: t('Availability'),
        tabs: [
            { id: 'ha', title: t('HA'), render: () => <HighAvailability part={part} /> },
            { id: 'replication', title: t('Replication'), render: () => <Replication /> },
            { id: 'backup', title: t('Backup'), render: () => <BackupJobs /> },
        ],
    },
    {
        title: t('Infrastructure'),
        tabs: [
            { id: 'storage', title: t('Storage'), render: () => <StorageConfig /> },
            { id: 'sdn', title: 'SDN', render: () => <SdnPage part={part} /> },
            firewallTab(),
            { id: 'mappings', title: t('Resource Mappings'), render: () => <ResourceMappings /> },
        ],
    },
    {
        title: t('Administration'),
        tabs: [
            { id: 'cluster', title: t('Cluster'), render: () => <ClusterPage /> },
            { id: 'permissions', title: t('Permissions'), render: () => <Permissions part={part} /> },
            { id: 'notifications', title: t('Notifications'), render: () => <Notifications part={part} /> },
            { id: 'options', title: t('Options'), render: () => <Options /> },
            { id: 'updates', title: t('Updates'), render: () => <Updates /> },
            { id: 'shutdown', title: t('Cluster shutdown'), render: () => <Shutdown /> },
        ],
    },
    {
        title: t('Activity'),
        tabs: [
            { id: 'summary', title: t('Summary'), render: () => <Summary /> },
            { id: 'events', title: t('Events'), render: () => <Events /> },
            { id: 'tasks', title: t('Tasks'), render: () => <ClusterTasks /> },
            { id: 'changes', title: t('Change History'), render: () => <ConfigHistory /> },
            { id: 'log', title: t('Cluster log'), render: () => <ClusterLogPage /> },
        ],
    },
];

export const Datacenter = ({ tab, part }: { tab: string | undefined; part: string | undefined }) => (
    <Page
        icon="cluster"
        title={<b>{cluster.value?.name ?? t('Datacenter')}</b>}
        base="/dc"
        tab={tab}
        tabs={{ groups: menu(part) }}
    />
);
