import { useMemo, useState } from 'preact/hooks';
import { parseFilter, searchKey } from '../core/resource.ts';
import { go } from '../live/route.ts';
import { resources } from '../live/store.ts';
import { closeDialog, Dialog, openDialog } from '../parts/dialog.tsx';
import { Icon, type IconName } from '../parts/icon.tsx';
import { isGuest, guestState } from '../core/resource.ts';
import { State } from '../parts/status.tsx';
import { t } from '../words/words.ts';
import { openCreate } from './create.tsx';
import { guestActions } from './guest-actions.ts';
import { linkOf, nameOf } from './tree.tsx';

interface Entry {
    text: string;
    hint: string;
    icon: IconName;
    state?: string;
    run: () => void;
}
const SHOWN = 30;

const places = (): Entry[] =>
    [
        ['/dc/overview', t('Overview'), 'cluster'],
        ['/dc/guests', t('VMs'), 'guest'],
        ['/dc/nodes', t('Nodes'), 'node'],
        ['/dc/ha/status', t('HA status and resources'), 'shield'],
        ['/dc/ha/rules', t('HA affinity rules'), 'shield'],
        ['/dc/ha/fencing', t('Fencing'), 'fenced'],
        ['/dc/ha/what-if', t('What if a node fails?'), 'unknown'],
        ['/dc/ha/timeline', t('Timeline of failovers'), 'clock'],
        ['/dc/replication', t('Replication'), 'copy'],
        ['/dc/storage', t('Storage'), 'storage'],
        ['/dc/permissions/users', t('Permissions'), 'key'],
        ['/dc/cluster', t('Cluster and join information'), 'cluster'],
        ['/dc/options', t('Options'), 'wrench'],
        ['/dc/tasks', t('Tasks'), 'list'],
        ['/dc/log', t('Cluster log'), 'list'],
    ].map(([to, text, icon]) => ({ text: text!, hint: t('Page'), icon: icon as IconName, run: () => go(to!) }));

/** Objects, pages and actions: "100 migrate" finds what can be done with guest 100. */
function find(text: string): Entry[] {
    const words = text
        .toLowerCase()
        .split(/\s+/)
        .filter((word) => word !== '');
    const has = (entry: Entry) => words.every((word) => entry.text.toLowerCase().includes(word));
    const matches = parseFilter(text);
    const found =
        text === ''
            ? []
            : [...resources.value.values()].filter(
                  (row) => ['qemu', 'lxc', 'node', 'storage'].includes(row.type) && matches(row, searchKey(row)),
              );
    const guest =
        words.length > 0
            ? [...resources.value.values()].find(
                  (row) => isGuest(row) && (String(row.vmid) === words[0] || row.name?.toLowerCase() === words[0]),
              )
            : undefined;
    const doing = guest
        ? guestActions(guest)
              .filter((action) => !action.off)
              .map((action): Entry => ({
                  text: `${action.text} ${guest.vmid} ${guest.name ?? ''}`,
                  hint: t('Action'),
                  icon: action.icon ?? 'right',
                  run: action.run,
              }))
        : [];
    return [
        ...found.map((row): Entry => ({
            text: nameOf(row),
            hint: row.node ?? '',
            icon: row.type === 'node' ? 'node' : 'storage',
            state: isGuest(row) ? guestState(row) : undefined,
            run: () => go(linkOf(row)),
        })),
        ...doing.filter((entry) => words.slice(1).every((word) => entry.text.toLowerCase().includes(word))),
        ...[
            ...places(),
            { text: t('Create VM'), hint: t('Action'), icon: 'plus' as const, run: () => openCreate() },
        ].filter(has),
    ].slice(0, SHOWN);
}

function Palette() {
    const [text, setText] = useState('');
    const [at, setAt] = useState(0);
    const entries = useMemo(() => find(text), [text]);
    const chosen = Math.min(at, entries.length - 1);
    const run = (entry: Entry | undefined) => {
        if (!entry) return;
        closeDialog();
        entry.run();
    };
    const onKey = (event: KeyboardEvent) => {
        const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
        if (step !== undefined) setAt((chosen + step + entries.length) % Math.max(1, entries.length));
        else if (event.key === 'Enter') run(entries[chosen]);
        else return;
        event.preventDefault();
    };
    return (
        <Dialog title={t('Search or do…')}>
            <div class="palette">
                <input
                    type="text"
                    role="combobox"
                    list={undefined}
                    aria-expanded="true"
                    aria-controls="palette"
                    aria-activedescendant={entries.length > 0 ? `palette-${chosen}` : undefined}
                    autofocus
                    aria-label={t('Search or do…')}
                    placeholder={t('VM, node, page or action; tag: node: status: ha:')}
                    value={text}
                    onInput={(event) => {
                        setText(event.currentTarget.value);
                        setAt(0);
                    }}
                    onKeyDown={onKey}
                />
                <ul id="palette" role="listbox" aria-label={t('Found')}>
                    {entries.map((entry, n) => (
                        <li
                            key={`${n} ${entry.text}`}
                            id={`palette-${n}`}
                            role="option"
                            aria-selected={n === chosen}
                            onClick={() => run(entry)}
                            onPointerMove={() => setAt(n)}
                            ref={n === chosen ? (element) => element?.scrollIntoView({ block: 'nearest' }) : undefined}
                        >
                            {entry.state ? <State of={entry.state} bare /> : <Icon name={entry.icon} />}
                            <span>{entry.text}</span>
                            <small>{entry.hint}</small>
                        </li>
                    ))}
                </ul>
                {entries.length === 0 && <p class="muted">{t('Nothing found.')}</p>}
            </div>
        </Dialog>
    );
}

export const openPalette = () => openDialog(() => <Palette />);
