import { attempt } from '../api/call.ts';
import { guests } from '../live/store.ts';
import { Card, useLoad } from '../parts/page.tsx';
import { Ago, State } from '../parts/status.tsx';
import { Table, type Column } from '../parts/table.tsx';
import { t } from '../words/words.ts';

interface Age {
    vmid: number;
    name: string;
    last: number | undefined;
    overdueJob: string | undefined;
}

function Verdict({ age }: { age: Age }) {
    if (age.overdueJob) return <State of="error" text={t('Overdue for job {id}', { id: age.overdueJob })} />;
    return age.last ? <State of="ok" /> : <State of="idle" text={t('No backup')} />;
}

const columns = (): Column<Age>[] => [
    {
        key: 'vm',
        title: t('VM'),
        value: (age) => age.vmid,
        cell: (age) => (
            <a href={`#/guest/${age.vmid}/backups`}>
                {age.vmid} {age.name}
            </a>
        ),
    },
    { key: 'state', title: t('State'), value: (age) => age.overdueJob, cell: (age) => <Verdict age={age} /> },
    { key: 'last', title: t('Last backup'), value: (age) => age.last ?? 0, cell: (age) => <Ago at={age.last} /> },
];

/** `jobs` changes when a run begins or makes progress. Overdue VMs come first. */
export function LastBackups({ jobs }: { jobs: string | undefined }) {
    const rows = useLoad(() => attempt('GET /cluster/backup-info/last-backups'), [jobs], 30_000).data;
    if (!rows?.length) return null;
    const names = new Map(guests.value.map((guest) => [guest.vmid, guest.name]));
    const ages = rows
        .map((row) => ({
            vmid: row.vmid,
            name: names.get(row.vmid) ?? '',
            last: row['last-backup'],
            overdueJob: row.job,
        }))
        .sort((a, b) => Number(!a.overdueJob) - Number(!b.overdueJob));
    const title = t('Last backup of each VM');
    return (
        <Card title={title}>
            <Table label={title} rows={ages} id={(age) => String(age.vmid)} columns={columns()} />
        </Card>
    );
}
