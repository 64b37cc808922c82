import { call } from '../api/call.ts';
import { compare, dateTime, duration, wordFilter } from '../core/text.ts';
import { armed, guestOfSid, guests, ha, safety, verdict, type HaRow, type Safety } from '../live/store.ts';
import { Button, confirm } from '../parts/dialog.tsx';
import { openForm } from '../parts/form.tsx';
import { Icon } from '../parts/icon.tsx';
import { openMenu, type Action } from '../parts/menu.tsx';
import { Card, Filter, typedFilter } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { ACTIONS_COLUMN, Table } from '../parts/table.tsx';
import { said, sentenceOf, t } from '../words/words.ts';
import { Doings } from './doings.tsx';
import { promiseText } from './findings.tsx';
import { addResource, editResource, relocate } from './ha-forms.tsx';
import { protect } from './protect.tsx';
import { openMigrate } from './migrate.tsx';

/** What needs a person comes first. */
const URGENCY = [
    'error',
    'recovery-held',
    'not found',
    'fence',
    'recovery',
    'migrate',
    'relocate',
    'starting',
    'stopping',
    'deleting',
    'clearing error flag',
    'request_start',
    'request_stop',
    'queued',
    'started',
    'stopped',
    'disabled',
    'ignored',
];

function disarm(): void {
    openForm({
        title: t('Disarm high availability'),
        action: t('Disarm'),
        intro: t(
            'For work on the network or on Corosync: watchdogs are released and no node is fenced. Until it is armed again, no VM is restarted elsewhere.',
        ),
        fields: [
            {
                name: 'mode',
                label: t('Meanwhile'),
                kind: 'select',
                needed: true,
                options: [
                    { value: 'freeze', text: t('VMs stay as they are (freeze)') },
                    { value: 'ignore', text: t('VMs can be managed manually (ignore)') },
                ],
            },
            { name: 'typed', label: t('Type {name} to confirm', { name: 'disarm' }), needed: true },
        ],
        values: { mode: 'freeze' },
        submit: (values) => {
            if (values.typed !== 'disarm') throw new Error(t('Type {name} to confirm', { name: 'disarm' }));
            return call('POST /cluster/ha/status/disarm-ha', { 'resource-mode': values.mode as 'freeze' });
        },
    });
}

/** The manager's line has words alone. */
export function conditionOf({ id, type, status, quorate, 'armed-state': arming }: HaRow): string {
    if (type === 'quorum') return quorate ? 'ok' : 'error';
    if (id === 'fencing') return arming === 'armed' ? 'ok' : arming === 'standby' ? 'idle' : 'warn';
    if (/dead\?|lost agent lock|out of HA|unable to read/.test(status)) return 'error';
    if (status.includes('(maintenance')) return 'maintenance';
    if (status.includes('(active')) return 'ok';
    return type === 'note' ? 'warn' : 'idle';
}

export const leaseText = ({ lease, lease_left }: Pick<HaRow, 'lease' | 'lease_left'> = {}) =>
    lease === 'held'
        ? t('held: {time} left unless it is renewed', { time: duration(lease_left) })
        : lease === undefined
          ? t('unknown')
          : lease === 'free'
            ? t('none')
            : t('expired');

function summaryText({ summary, survives, statement, quorate }: Safety): string {
    if (survives) return promiseText(survives);
    if (statement) return sentenceOf(statement);
    return quorate ? summary : t('No VM would restart: the cluster has no quorum');
}

/** The manager's line; the time in it only where it is old. */
export const statusText = ({ status, timestamp }: HaRow) =>
    said(status).replace(
        /, \w{3} \w{3} +\d+ [\d:]{8} \d{4}\)$/,
        status.includes('dead?') ? `, ${dateTime(timestamp)})` : ')',
    );

export const MemberStatus = ({ row }: { row: HaRow }) => (
    <span class="with-icon" title={dateTime(row.timestamp)}>
        <State of={conditionOf(row)} bare />
        {statusText(row)}
    </span>
);

export const Arming = () =>
    armed.value?.startsWith('disarm') ? (
        <Button kind="primary" icon="shield" writes onClick={() => void call('POST /cluster/ha/status/arm-ha')}>
            {t('Arm')}
        </Button>
    ) : (
        <Button writes onClick={disarm}>
            {t('Disarm…')}
        </Button>
    );

/** Of more nodes the worst: the resources below must not be the fortieth row. */
const NODES = 5;
const BARE = 10;

function Members() {
    const isWell = (row: HaRow) => Number(['ok', 'idle'].includes(conditionOf(row)));
    const nodes = ha.value
        .filter((row) => row.type === 'lrm')
        .sort((a, b) => isWell(a) - isWell(b) || compare(a.node, b.node));
    const rows = [...ha.value.filter((row) => !['service', 'lrm'].includes(row.type)), ...nodes.slice(0, NODES)];
    const titles: Record<string, string> = {
        quorum: t('Quorum'),
        master: t('Master'),
        fencing: t('Fencing'),
        admission: t('If a node fails now'),
        lrm: t('Node'),
        note: t('VM'),
    };
    return (
        <Card title={t('Status')} icon="cluster" actions={<Arming />}>
            <Table
                label={t('Status')}
                rows={rows}
                id={(row) => row.id}
                columns={[
                    { key: 'type', title: t('What'), width: '9rem', value: (row) => titles[row.type] ?? row.type },
                    {
                        key: 'status',
                        title: t('Status'),
                        value: (row) => row.status,
                        cell: (row) => <MemberStatus row={row} />,
                    },
                    {
                        key: 'lease',
                        title: t('Lease'),
                        wide: true,
                        value: (row) => (row.type === 'lrm' ? leaseText(row) : ''),
                    },
                ]}
            />
            {nodes.length > NODES && (
                <a class="more" href="#/dc/ha/fencing">
                    {t('{n} more', { n: nodes.length - NODES })}
                </a>
            )}
        </Card>
    );
}

function moves({ sid = '', node }: HaRow): Action[] {
    const guest = guestOfSid(sid);
    const off = !guest && t('VM missing');
    return [
        { text: t('Migrate'), icon: 'migrate', off, run: () => openMigrate(guest!) },
        { text: t('Relocate'), icon: 'busy', off, run: () => relocate(sid, node) },
    ];
}

export function HaStatus() {
    const nameOf = (sid: string) => guestOfSid(sid)?.name ?? '';
    const all = ha.value.filter((row) => row.type === 'service');
    const fits = wordFilter(typedFilter());
    const services = typedFilter()
        ? all.filter((row) => fits(row.sid, nameOf(row.sid!), row.node, row.state, row.comment))
        : all;
    const bare = guests.value.filter((guest) => !guest.hastate && !guest.template);
    const remove = (row: HaRow) =>
        confirm({
            title: t('Remove {sid} from HA', { sid: row.sid }),
            text: t('The VM keeps running, but is not restarted if its node fails. It is also removed from its rules.'),
            action: t('Remove'),
            danger: true,
            run: () => call('DELETE /cluster/ha/resources/{sid}', { sid: row.sid! }),
        });
    const promised = safety.value?.one.ok === 1 && !safety.value.one.overcommitted.length;
    return (
        <>
            {safety.value && (
                <p class={`banner ${!promised ? 'warn' : verdict.value.level === 'bad' ? 'info' : 'ok'}`}>
                    <Icon name={promised ? 'shield' : 'warn'} />
                    {summaryText(safety.value)}
                </p>
            )}
            <Doings />
            <Members />
            <Card
                title={t('Resources')}
                icon="shield"
                actions={
                    <>
                        <Filter label={t('Filter HA resources')} />
                        <Button icon="plus" kind="primary" writes onClick={addResource}>
                            {t('Add')}
                        </Button>
                    </>
                }
            >
                <Table
                    label={t('Resources')}
                    rows={services}
                    id={(row) => row.id}
                    sort="state"
                    onOpen={(row) => void editResource(row.sid!)}
                    empty={<p>{all.length > 0 ? t('No VM matches the filter.') : t('No VM is protected yet.')}</p>}
                    columns={[
                        {
                            key: 'state',
                            title: t('State'),
                            width: '9rem',
                            value: (row) => URGENCY.indexOf(row.state ?? ''),
                            cell: (row) => (
                                <span title={row['pause-cause']}>
                                    <State of={(row.state === 'started' ? row.qmpstatus : undefined) ?? row.state} />
                                </span>
                            ),
                        },
                        {
                            key: 'sid',
                            title: t('Resource'),
                            value: (row) => row.sid,
                            cell: (row) => (
                                <a href={`#/guest/${row.sid!.replace(/^\w+:/, '')}/ha`}>
                                    <span class="mono">{row.sid}</span> {nameOf(row.sid!)}
                                </a>
                            ),
                        },
                        { key: 'node', title: t('Node'), width: '8rem', value: (row) => row.node },
                        {
                            key: 'request',
                            title: t('Request State'),
                            width: '9rem',
                            wide: true,
                            value: (row) => row.request_state && t(row.request_state),
                        },
                        { key: 'comment', title: t('Comment'), wide: true, value: (row) => row.comment ?? '' },
                        {
                            ...ACTIONS_COLUMN,
                            width: '8rem',
                            cell: (row) => (
                                <span class="row-actions">
                                    <Button
                                        kind="quiet"
                                        icon="migrate"
                                        writes
                                        label={t('Move {sid}', { sid: row.sid })}
                                        onClick={(event) => openMenu(event, moves(row))}
                                    />
                                    <Button
                                        kind="quiet"
                                        icon="edit"
                                        writes
                                        label={t('Edit {key}', { key: row.sid })}
                                        onClick={() => void editResource(row.sid!)}
                                    />
                                    <Button
                                        kind="quiet"
                                        icon="trash"
                                        writes
                                        label={t('Remove {key}', { key: row.sid })}
                                        onClick={() => remove(row)}
                                    />
                                </span>
                            ),
                        },
                    ]}
                />
            </Card>
            {bare.length > 0 && (
                <Card title={t('Not protected')} icon="shieldOff">
                    <ul class="rows">
                        {bare.slice(0, BARE).map((guest) => (
                            <li key={guest.id}>
                                <a href={`#/guest/${guest.vmid}`}>
                                    {guest.vmid} {guest.name}
                                </a>
                                <Button writes onClick={() => protect(guest)}>
                                    {t('Protect')}
                                </Button>
                            </li>
                        ))}
                    </ul>
                    {bare.length > BARE && (
                        <a class="more" href="#/dc/guests?q=ha:none">
                            {t('{n} more', { n: bare.length - BARE })}
                        </a>
                    )}
                </Card>
            )}
        </>
    );
}
