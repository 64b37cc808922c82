import { computed } from '@preact/signals';
import { useMemo, useState } from 'preact/hooks';
import { call } from '../api/call.ts';
import { guestState, isMissing, isStuck, parseFilter, searchKey, tagsOf, type Resource } from '../core/resource.ts';
import { bytes, duration, percent } from '../core/text.ts';
import { go, query, setQuery } from '../live/route.ts';
import { guestOf, guests, onlineNodes } from '../live/store.ts';
import { Button, openDialog } from '../parts/dialog.tsx';
import { download } from '../parts/download.ts';
import { openForm } from '../parts/form.tsx';
import { openMenu } from '../parts/menu.tsx';
import { State, Tag } from '../parts/status.tsx';
import { Table, type Column } from '../parts/table.tsx';
import { t } from '../words/words.ts';
import { BulkRun } from './bulk-run.tsx';
import { openCreate } from './create.tsx';
import { guestActions } from './guest-actions.ts';
import { Views } from './views.tsx';

const columns = computed((): Column<Resource>[] => [
    {
        key: 'state',
        title: t('State'),
        width: '7rem',
        value: (row) => `${isMissing(row) || isStuck(row) ? 0 : 1} ${guestState(row)}`,
        cell: (row) => <State of={guestState(row)} />,
    },
    {
        key: 'vmid',
        title: t('ID'),
        width: '4rem',
        value: (row) => row.vmid,
        cell: (row) => (
            <a class="mono" href={`#/guest/${row.vmid}`}>
                {row.vmid}
            </a>
        ),
    },
    {
        key: 'name',
        title: t('Name'),
        value: (row) => row.name,
        cell: (row) => <a href={`#/guest/${row.vmid}`}>{row.name ?? '–'}</a>,
    },
    {
        key: 'node',
        title: t('Node'),
        width: '5rem',
        value: (row) => row.node,
        cell: (row) => <a href={`#/node/${row.node}`}>{row.node}</a>,
    },
    {
        key: 'ha',
        title: t('HA'),
        width: '6rem',
        wide: true,
        value: (row) => row.hastate ?? '',
        cell: (row) => (row.hastate ? <State of={row.hastate} /> : <span class="muted">–</span>),
    },
    {
        key: 'cpu',
        title: t('Processor'),
        width: '6rem',
        numeric: true,
        wide: true,
        value: (row) => row.cpu,
        cell: (row) => (row.status === 'running' ? percent(row.cpu) : '–'),
    },
    {
        key: 'mem',
        title: t('Memory'),
        width: '9rem',
        numeric: true,
        wide: true,
        value: (row) => row.maxmem,
        cell: (row) =>
            row.status === 'running' && row.mem ? `${bytes(row.mem)} / ${bytes(row.maxmem)}` : bytes(row.maxmem),
    },
    {
        key: 'uptime',
        title: t('Uptime'),
        width: '5rem',
        numeric: true,
        wide: true,
        value: (row) => row.uptime,
        cell: (row) => (row.uptime ? duration(row.uptime) : '–'),
    },
    {
        key: 'tags',
        title: t('Tags'),
        width: '6rem',
        wide: true,
        value: (row) => row.tags,
        cell: (row) => tagsOf(row).map((tag) => <Tag key={tag} name={tag} />),
    },
]);

/* ------------------------------------------------------------------ many at once */

type BulkAction = 'start' | 'shutdown' | 'migrate' | 'protect' | 'replicate';

export function bulk(what: BulkAction, chosen: Resource[], clear?: () => void): void {
    const action = what === 'replicate' ? 'protect' : what;
    const start = async (title: string, fitting: Resource[], params: Record<string, unknown> = {}) => {
        if (fitting.length === 0) return; /* an empty list would mean all VMs */
        const vms = fitting.map((guest) => String(guest.vmid));
        const upid = String(await call(`POST /cluster/bulk-action/guest/${action}`, { vms, ...params }));
        clear?.();
        openDialog(() => <BulkRun title={title} chosen={fitting} upid={upid} />);
    };
    const running = chosen.filter((guest) => guest.status === 'running');
    const others = (fitting: Resource[]) =>
        fitting.length < chosen.length
            ? ` ${t('{n} of the selected VMs are skipped: there is nothing to do.', { n: chosen.length - fitting.length })}`
            : '';
    if (what === 'migrate') {
        openForm({
            title: t('Migrate {n} {n:VM|VMs}', { n: chosen.length }),
            intro: t('VMs keep running during the migration; local disks are copied.'),
            action: t('Migrate'),
            fields: [{ name: 'target', label: t('Target'), kind: 'select', needed: true, options: onlineNodes.value }],
            submit: async (values) =>
                start(
                    t('Migrate'),
                    chosen.filter((guest) => guest.node !== values.target),
                    { target: values.target, 'with-local-disks': true, 'max-workers': 4 },
                ),
        });
        return;
    }
    const fitting =
        what === 'start'
            ? chosen.filter((guest) => guest.status !== 'running' && !guest.template)
            : what === 'shutdown'
              ? running
              : chosen.filter((guest) => (what === 'replicate' || !guest.hastate) && !guest.template);
    const texts = {
        start: [t('Start'), t('Starts {n} {n:VM|VMs}.', { n: fitting.length })],
        shutdown: [t('Shutdown'), t('Shuts {n} {n:VM|VMs} down.', { n: fitting.length })],
        protect: [
            t('Protect by HA'),
            t('Puts {n} {n:VM|VMs} under HA, and replicates local disks.', { n: fitting.length }),
        ],
        replicate: [t('Replicate'), t('Replicates the local disks of {n} {n:VM|VMs}.', { n: fitting.length })],
    }[what];
    const options = what === 'start' ? {} : what === 'shutdown' ? { 'force-stop': false } : { replicate: true };
    openForm({
        title: texts[0]!,
        intro: texts[1] + others(fitting),
        action: texts[0],
        fields: [],
        submit: () => start(texts[0]!, fitting, options),
    });
}

/* ------------------------------------------------------------------ the page */

function saveAsCsv(rows: readonly Resource[]): void {
    const quote = (value: unknown) => `"${String(value ?? '').replaceAll('"', '""')}"`;
    const names = [
        'vmid',
        'name',
        'node',
        'status',
        'hastate',
        'maxcpu',
        'maxmem',
        'maxdisk',
        'uptime',
        'tags',
        'pool',
    ] as const;
    const text = [names.join(','), ...rows.map((row) => names.map((name) => quote(row[name])).join(','))].join('\r\n');
    download('guests.csv', 'text/csv', text);
}

export function Guests({ node }: { node?: string }) {
    const filter = query.value.get('q') ?? '';
    const [selected, select] = useState<ReadonlySet<string>>(new Set());
    const rows = useMemo(() => {
        const matches = parseFilter(filter);
        return guests.value.filter((row) => (node === undefined || row.node === node) && matches(row, searchKey(row)));
    }, [guests.value, filter, node]);
    const chosen = guests.value.filter((row) => selected.has(row.id));
    const clear = () => select(new Set());
    return (
        <div class="fill">
            <div class="toolbar">
                <input
                    type="search"
                    value={filter}
                    placeholder={t('Filter: words, tag:web node:node1 status:running ha:error')}
                    aria-label={t('Filter VMs')}
                    onInput={(event) => setQuery('q', event.currentTarget.value)}
                />
                <span class="muted" role="status">
                    {t('{n} {n:VM|VMs}', { n: rows.length })}
                </span>
                {chosen.length > 0 && (
                    <span class="bulk">
                        <strong>{t('{n} selected', { n: chosen.length })}</strong>
                        <Button icon="running" writes onClick={() => bulk('start', chosen, clear)}>
                            {t('Start')}
                        </Button>
                        <Button icon="power" writes onClick={() => bulk('shutdown', chosen, clear)}>
                            {t('Shutdown')}
                        </Button>
                        <Button icon="migrate" writes onClick={() => bulk('migrate', chosen, clear)}>
                            {t('Migrate')}
                        </Button>
                        <Button icon="shield" writes onClick={() => bulk('protect', chosen, clear)}>
                            {t('Protect')}
                        </Button>
                    </span>
                )}
                <span class="space" />
                <Views filter={filter} />
                <Button icon="download" onClick={() => saveAsCsv(rows)}>
                    CSV
                </Button>
            </div>
            <Table
                label={t('VMs')}
                long
                layout="uncut"
                columns={columns.value}
                rows={rows}
                id={(row) => row.id}
                sort="state"
                selected={selected}
                onSelect={select}
                onOpen={(row) => go(`/guest/${row.vmid}`)}
                onMenu={(row, event) => openMenu(event, guestActions(guestOf(row.vmid!) ?? row))}
                tone={(row) => (isMissing(row) || isStuck(row) ? 'bad-row' : undefined)}
                empty={
                    guests.value.length > 0 ? (
                        <p>{t('No VM matches the filter.')}</p>
                    ) : (
                        <>
                            <p>{t('There are no VMs yet.')}</p>
                            <p>
                                {t(
                                    'To import one, upload its disk image to a storage first: the step Disks offers it.',
                                )}
                            </p>
                            <Button kind="primary" icon="plus" writes onClick={() => openCreate()}>
                                {t('Create VM')}
                            </Button>
                        </>
                    )
                }
            />
        </div>
    );
}
