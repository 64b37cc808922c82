import { ApiError, attempt, call } from '../api/call.ts';
import { few, shortTime } from '../core/text.ts';
import { guests, nodeNames, now, resources, storages } from '../live/store.ts';
import { Button, confirm } from '../parts/dialog.tsx';
import { asValues, changes, openForm, unchanged, type Field, type Values } from '../parts/form.tsx';
import { Card, First, Show, useLoad } from '../parts/page.tsx';
import { Preflight } from '../parts/preflight.tsx';
import { Ago, At, State } from '../parts/status.tsx';
import { ACTIONS_COLUMN, Table, type Column } from '../parts/table.tsx';
import { watch } from '../parts/task.tsx';
import { t } from '../words/words.ts';
import { LastBackups } from './backup-ages.tsx';
import { uncoveredText, useUncovered } from './backup-coverage.tsx';
import { backupDefaults, backupFields } from './backup-options.ts';
import type { Choice } from './choices.ts';
import { rootOnly } from './fence-devices.tsx';
import { resticStorages } from './second-site.ts';

interface Job {
    id: string;
    schedule?: string;
    enabled: number;
    comment?: string;
    node?: string;
    vmid?: string;
    exclude?: string;
    pool?: string;
    storage?: string;
    dumpdir?: string;
    all?: number;
    'config-dir'?: string;
    'config-storage'?: string;
    'prune-backups'?: Record<string, number>;
    'next-run'?: number;
    'last-run'?: number;
    'last-result'?: string;
    pending?: number;
}

const SHOWN = 20;
const KEEP = ['keep-last', 'keep-hourly', 'keep-daily', 'keep-weekly', 'keep-monthly', 'keep-yearly'];

const savesConfig = (job: Job) => !!job['config-dir'] || !!job['config-storage'];
const isConfigOnly = (job: Job) => savesConfig(job) && !job.all && !job.vmid && !job.pool && !job.exclude;

const propertyText = (properties: object | undefined) =>
    Object.entries(properties ?? {})
        .map(([key, value]) => `${key}=${String(value)}`)
        .join(',');

function backupStorages(): Choice[] {
    const rows = storages.value.filter((row) => row.content?.split(',').includes('backup'));
    const byId = new Map(rows.map((row) => [row.storage!, !!row.shared]));
    return [...byId].map(([id, shared]) => ({ value: id, shared, text: shared ? `${id}, ${t('shared')}` : id }));
}

function selectionFields(): Field[] {
    const vms = guests.value
        .filter((row) => row.type === 'qemu')
        .map((row) => ({ value: String(row.vmid), text: `${row.vmid} ${row.name ?? ''}` }));
    const pools = [...resources.value.values()].filter((row) => row.type === 'pool').map((row) => row.pool!);
    const selects = (kind: string) => (values: Values) => values.selection === kind;
    return [
        {
            name: 'selection',
            label: t('Selection'),
            kind: 'select',
            needed: true,
            options: [
                { value: 'all', text: t('All VMs') },
                { value: 'vmid', text: t('Selected VMs') },
                { value: 'pool', text: t('The VMs of a pool') },
                { value: 'none', text: t('Only the configuration') },
            ],
        },
        { name: 'exclude', label: t('Except'), kind: 'many', options: vms, when: selects('all') },
        { name: 'vmid', label: t('VMs'), kind: 'many', options: vms, when: selects('vmid') },
        { name: 'pool', label: t('Pool'), kind: 'select', options: pools, needed: true, when: selects('pool') },
        { name: 'node', label: t('Node'), kind: 'select', options: nodeNames.value, placeholder: t('All nodes') },
    ];
}

function retentionFields(): Field[] {
    const labels = [
        t('Keep last'),
        t('Keep hourly'),
        t('Keep daily'),
        t('Keep weekly'),
        t('Keep monthly'),
        t('Keep yearly'),
    ];
    return KEEP.map((name, n) => ({ name, label: labels[n]!, kind: 'number', min: 0, small: true }));
}

/** What only a storage of the type restic can do. */
function resticFields(): Field[] {
    const ids = resticStorages();
    const when = (values: Values) => ids.includes(values.storage ?? '');
    return [
        { name: 'verify', label: t('Verify after each backup'), kind: 'check', when },
        { name: 'sync-to', label: t('Copy to'), kind: 'select', options: ids, placeholder: t('none'), when },
        {
            name: 'rehearse',
            label: t('Rehearse each backup'),
            kind: 'check',
            help: t('Boots it as a temporary VM without a network. Its guest agent must respond.'),
            when,
        },
        {
            name: 'config-storage',
            label: t('Configuration storage'),
            kind: 'select',
            options: ids,
            placeholder: t('none'),
            help: t('Also saves /etc/pve, with all keys, on this storage. Only root@pam can set it.'),
            fixed: !!rootOnly(),
            when: (values) => ids.length > 0 || !!values['config-storage'],
        },
    ];
}

const jobFields = (job?: Job): Field[] => [
    { name: 'schedule', label: t('Schedule'), needed: true, help: '2:30, sat 22:00, mon..fri 12,18:00' },
    ...selectionFields(),
    ...backupFields(backupStorages()).filter((field) => field.name !== 'storage' || !job?.dumpdir),
    ...resticFields(),
    {
        name: 'config-dir',
        label: t('Configuration directory'),
        help: t('Also saves /etc/pve, with all keys, in this directory. Only root@pam can set it.'),
        fixed: !!rootOnly(),
    },
    ...retentionFields(),
    { name: 'comment', label: t('Comment') },
    { name: 'repeat-missed', label: t('Make up missed runs'), kind: 'check' },
    { name: 'enabled', label: t('Enabled'), kind: 'check' },
];

/** From the form's values to the job's options; '' stands for an option that is not set. */
function optionsOf(values: Values, fields: readonly Field[]): Values {
    const { selection, ...options } = Object.fromEntries(
        fields.map(({ name, when }) => [name, (when?.(values) ?? true) ? (values[name] ?? '') : '']),
    );
    const retention = KEEP.filter((name) => options[name]).map((name) => `${name}=${options[name]!}`);
    return {
        ...Object.fromEntries(Object.entries(options).filter(([name]) => !KEEP.includes(name))),
        all: selection === 'all' ? '1' : '',
        'prune-backups': retention.join(','),
    };
}

function Preview({ values }: { values: Values }) {
    const { schedule = '' } = values;
    const { data, error } = useLoad(
        async () => (schedule ? call('GET /cluster/jobs/schedule-analyze', { schedule, iterations: 3 }) : []),
        [schedule],
    );
    const times = data?.map((run) => shortTime(run.timestamp, now.value)).join(', ');
    return (
        <p class="note" role="status">
            {error instanceof ApiError
                ? (error.errors.schedule ?? error.message)
                : t('Next runs: {times}', { times: times === '' ? t('none') : (times ?? '…') })}
            {values.selection !== 'none' &&
                KEEP.every((name) => !values[name]) &&
                `. ${t('The retention of the storage applies.')}`}
        </p>
    );
}

export function openAdd(reload: () => void, preset: Values = {}): void {
    const fields = jobFields();
    openForm({
        title: t('Add a backup job'),
        action: t('Add'),
        fields,
        values: { ...backupDefaults(backupStorages()), schedule: '2:30', selection: 'all', enabled: '1', ...preset },
        preview: (values) => <Preview values={values} />,
        submit: (values) => call('POST /cluster/backup', changes(optionsOf(values, fields), {})).then(reload),
    });
}

async function openEdit(job: Job, reload: () => void): Promise<void> {
    const defaults = await attempt('GET /nodes/{node}/vzdump/defaults', { node: 'localhost' });
    const { storage = 'local', mode = 'snapshot', compress = '0' } = asValues(defaults);
    const fields = jobFields(job);
    const shown = (one: Job): Values => ({
        storage,
        mode,
        compress,
        ...asValues(one),
        ...asValues(one['prune-backups']),
        selection: one.pool ? 'pool' : one.vmid ? 'vmid' : isConfigOnly(one) ? 'none' : 'all',
    });
    const check = unchanged(
        async () => shown((await call('GET /cluster/backup/{id}', { id: job.id })) as unknown as Job),
        shown(job),
    );
    openForm({
        title: t('Backup job {id}', { id: job.id }),
        fields,
        values: shown(job),
        preview: (values) => <Preview values={values} />,
        submit: async (values, initial) => {
            await check(values, initial); /* the method takes no digest */
            await call('PUT /cluster/backup/{id}', {
                id: job.id,
                ...changes(optionsOf(values, fields), optionsOf(initial, fields)),
            });
            reload();
        },
    });
}

function selectionText(job: Job): string {
    const { pool, vmid, exclude, node } = job;
    const list = (ids: string) => few(ids.split(/[,; ]+/));
    const all = exclude ? t('All except {list}', { list: list(exclude) }) : t('All VMs');
    const vms = pool ? `${t('Pool')} ${pool}` : vmid ? list(vmid) : all;
    const both = savesConfig(job) ? t('{vms} and the configuration', { vms }) : vms;
    const text = isConfigOnly(job) ? t('Only the configuration') : both;
    return node ? `${text} (${node})` : text;
}

function Result({ job }: { job: Job }) {
    const result = job['last-result'];
    if (job.pending) return <State of="busy" text={t('{n} {n:VM is|VMs are} pending', { n: job.pending })} />;
    const last = result === 'OK' ? <State of="ok" /> : result && <State of="error" text={result} />;
    if (job.enabled) return last || <State of="idle" text={t('not run yet')} />;
    return (
        <>
            <State of="disabled" /> {last}
        </>
    );
}

function Actions({ job, reload }: { job: Job; reload: () => void }) {
    const { id } = job;
    const run = () =>
        confirm({
            title: t('Run {id} now', { id }),
            action: t('Run now'),
            text: t('Each node backs up its VMs of this job.'),
            run: () => call('POST /cluster/backup/{id}/run', { id }).then(watch).then(reload),
        });
    const remove = () =>
        confirm({
            title: t('Remove {key}', { key: id }),
            action: t('Remove'),
            danger: true,
            text: (
                <>
                    <p>{t('The backups that it has made are kept.')}</p>
                    <Preflight action="remove-backup" id={id} />
                </>
            ),
            run: () => call('DELETE /cluster/backup/{id}', { id }).then(reload),
        });
    return (
        <span class="row-actions">
            <Button kind="quiet" icon="running" writes label={t('Run {id} now', { id })} onClick={run} />
            <Button
                kind="quiet"
                icon="edit"
                writes
                label={t('Edit {key}', { key: id })}
                onClick={() => void openEdit(job, reload)}
            />
            <Button kind="quiet" icon="trash" writes label={t('Remove {key}', { key: id })} onClick={remove} />
        </span>
    );
}

const columns = (reload: () => void): Column<Job>[] => [
    { key: 'id', title: t('Job'), value: (job) => job.comment ?? job.id },
    { key: 'state', title: t('State'), value: (job) => job['last-result'], cell: (job) => <Result job={job} /> },
    { key: 'selection', title: t('Selection'), wide: true, value: selectionText },
    { key: 'storage', title: t('Storage'), wide: true, value: (job) => job.storage ?? job.dumpdir ?? t('Default') },
    {
        key: 'retention',
        title: t('Retention'),
        wide: true,
        value: (job) => propertyText(job['prune-backups']).replaceAll('keep-', '') || t('as the storage'),
    },
    { key: 'schedule', title: t('Schedule'), wide: true, value: (job) => job.schedule },
    {
        key: 'last',
        title: t('Last run'),
        wide: true,
        value: (job) => job['last-run'],
        cell: (job) => <Ago at={job['last-run']} />,
    },
    {
        key: 'next',
        title: t('Next run'),
        wide: true,
        value: (job) => (job.enabled ? job['next-run'] : undefined),
        cell: (job) => <At at={job.enabled ? job['next-run'] : undefined} />,
    },
    { ...ACTIONS_COLUMN, width: '8rem', cell: (job) => <Actions job={job} reload={reload} /> },
];

function Uncovered({ jobs }: { jobs: readonly Job[] | undefined }) {
    const vms = useUncovered([jobs?.map(selectionText).join()]);
    if (!vms?.length) return null;
    return (
        <Card title={uncoveredText(vms.length)} icon="warn">
            <ul class="rows">
                <First of={vms} n={SHOWN}>
                    {({ vmid, name }) => (
                        <li key={vmid}>
                            <a href={`#/guest/${vmid}/backups`}>
                                {vmid} {name}
                            </a>
                        </li>
                    )}
                </First>
            </ul>
        </Card>
    );
}

export function BackupJobs() {
    const jobs = useLoad(() => call('GET /cluster/backup') as Promise<unknown> as Promise<Job[]>, [], 3000);
    return (
        <>
            <div class="toolbar">
                <Button icon="plus" writes onClick={() => openAdd(jobs.reload)}>
                    {t('Add a backup job')}
                </Button>
            </div>
            <Show of={jobs}>
                {(rows) => (
                    <Table
                        label={t('Backup jobs')}
                        rows={rows}
                        id={(job) => job.id}
                        columns={columns(jobs.reload)}
                        empty={t('There is no backup job. A job backs up its VMs on whichever node they are.')}
                    />
                )}
            </Show>
            <Uncovered jobs={jobs.data} />
            <LastBackups jobs={jobs.data?.map((job) => `${job['last-run']} ${job.pending}`).join()} />
        </>
    );
}
