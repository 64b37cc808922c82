import { useEffect, useMemo, useState } from 'preact/hooks';
import { ApiError, call } from '../api/call.ts';
import { bytes, compare, dateTime } from '../core/text.ts';
import { Button, Dialog, openDialog, Problem } from '../parts/dialog.tsx';
import { Icon } from '../parts/icon.tsx';
import { useLoad } from '../parts/page.tsx';
import { ACTIONS_COLUMN, Table, type Column } from '../parts/table.tsx';
import { t } from '../words/words.ts';

interface Backup {
    node: string;
    storage: string;
    volume: string;
}

interface Entry {
    filepath: string;
    text: string;
    type: string;
    leaf: boolean | number;
    size?: number;
    mtime?: number;
    target?: string;
    filesystem?: string;
}

const RETRY_MS = 1000;

/** The node responds with 503 while it opens the backup. Closing the dialog ends the retries. */
async function loadEntries(backup: Backup, filepath: string, signal: AbortSignal): Promise<Entry[]> {
    for (;;) {
        try {
            return await call('GET /nodes/{node}/storage/{storage}/file-restore/list', { ...backup, filepath }, signal);
        } catch (error) {
            if (!(error instanceof ApiError) || error.status !== 503) throw error;
            await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
        }
    }
}

/**
 * A link, so that the browser streams the file to disk. It opens a tab, which shows the node's error if there is one.
 * With the attribute `download`, Chromium would ignore the user's exception for the cluster's certificate.
 */
function DownloadLink({ backup, entry, tar }: { backup: Backup; entry: Entry; tar: boolean }) {
    const { node, storage, volume } = backup;
    const query = new URLSearchParams({ volume, filepath: entry.filepath, tar: tar ? '1' : '0' });
    const label = t('Download {name}', { name: entry.text });
    return (
        <a
            class="button quiet"
            href={`/api2/json/nodes/${node}/storage/${storage}/file-restore/download?${query}`}
            target="_blank"
            title={label}
            aria-label={label}
        >
            <Icon name="download" />
        </a>
    );
}

function kindOf({ type, filesystem }: Entry): string {
    if (filesystem === 'crypto_LUKS' || filesystem === 'BitLocker') return t('encrypted, cannot be read');
    if (filesystem === 'unknown') return t('no known file system');
    const kinds: Record<string, string> = { d: t('Directory'), f: t('File'), l: t('Symbolic link') };
    return filesystem ?? kinds[type] ?? t('Special file');
}

const columns = (backup: Backup, tar: boolean, open: (entry: Entry) => void): Column<Entry>[] => [
    {
        key: 'name',
        title: t('Name'),
        value: (row) => row.text,
        cell: (row) => (
            <span class="with-icon wrap" title={row.text}>
                <Icon name={row.type === 'v' ? 'disk' : row.leaf ? 'template' : 'folder'} />
                {row.leaf ? (
                    <span>
                        <bdi>{row.text}</bdi>
                        {row.target !== undefined && <span class="muted"> → {row.target}</span>}
                    </span>
                ) : (
                    <button type="button" class="link wrap" onClick={() => open(row)}>
                        {row.text}
                    </button>
                )}
            </span>
        ),
    },
    { key: 'type', title: t('Type'), width: '13rem', wide: true, value: kindOf },
    {
        key: 'size',
        title: t('Size'),
        width: '6rem',
        numeric: true,
        value: (row) => row.size,
        cell: (row) => (row.size === undefined ? '' : bytes(row.size)),
    },
    {
        key: 'mtime',
        title: t('Modified'),
        width: '11rem',
        wide: true,
        value: (row) => row.mtime,
        cell: (row) => (row.mtime === undefined ? '' : dateTime(row.mtime)),
    },
    {
        ...ACTIONS_COLUMN,
        width: '3.5rem',
        cell: (row) => (row.type === 'f' || !row.leaf) && <DownloadLink backup={backup} entry={row} tar={tar} />,
    },
];

interface ListingProps {
    backup: Backup;
    directory: Entry | undefined;
    open: (entry: Entry) => void;
    tar: boolean;
    setTar: (tar: boolean) => void;
}

function Listing({ backup, directory, open, tar, setTar }: ListingProps) {
    const [filter, setFilter] = useState('');
    const [shown] = useState(() => new AbortController());
    useEffect(() => () => shown.abort(), [shown]);
    const { data, error, reload } = useLoad(() => loadEntries(backup, directory?.filepath ?? '/', shown.signal));
    const rows = useMemo(
        () =>
            (data ?? [])
                .filter((row) => row.text.toLowerCase().includes(filter.toLowerCase()))
                .sort((a, b) => Number(a.leaf) - Number(b.leaf) || compare(a.text, b.text)),
        [data, filter],
    );

    if (error !== undefined) return <Problem error={error} retry={reload} />;
    if (data === undefined) {
        return (
            <p class="loading" role="status">
                {directory ? t('Loading…') : t('Opening the backup. That can take a minute.')}
            </p>
        );
    }
    return (
        <>
            <div class="toolbar">
                <input
                    type="search"
                    value={filter}
                    placeholder={t('Filter')}
                    aria-label={t('Filter')}
                    onInput={(event) => setFilter(event.currentTarget.value)}
                />
                <label class="with-icon">
                    {t('Download directories as')}
                    <select
                        value={tar ? 'tar' : 'zip'}
                        onChange={(event) => setTar(event.currentTarget.value === 'tar')}
                    >
                        <option value="zip">zip</option>
                        <option value="tar">tar.zst</option>
                    </select>
                </label>
            </div>
            <Table
                label={t('Files')}
                rows={rows}
                id={(row) => row.filepath}
                columns={columns(backup, tar, open)}
                empty={t('Nothing here.')}
            />
        </>
    );
}

function Files({ backup, time }: { backup: Backup; time: string }) {
    const [trail, setTrail] = useState<Entry[]>([]);
    const [tar, setTar] = useState(false);
    const directory = trail.at(-1);
    return (
        <Dialog title={t('Files in the backup of {time}', { time })} wide>
            <nav class="toolbar" aria-label={t('Path')}>
                {[t('File systems'), ...trail.map(({ text }) => text)].map((text, depth) => (
                    <Button
                        key={depth}
                        kind="quiet"
                        icon={depth === 0 ? 'disk' : 'right'}
                        onClick={() => setTrail(trail.slice(0, depth))}
                    >
                        {text}
                    </Button>
                ))}
            </nav>
            <Listing
                key={directory?.filepath ?? '/'}
                backup={backup}
                directory={directory}
                open={(entry) => setTrail([...trail, entry])}
                tar={tar}
                setTar={setTar}
            />
        </Dialog>
    );
}

export const openFiles = (backup: Backup, ctime?: number) =>
    openDialog(() => <Files backup={backup} time={dateTime(ctime)} />);
