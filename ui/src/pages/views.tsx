import { session } from '../api/call.ts';
import { setQuery } from '../live/route.ts';
import { Button } from '../parts/dialog.tsx';
import { openForm } from '../parts/form.tsx';
import { openMenu, type Action } from '../parts/menu.tsx';
import { t } from '../words/words.ts';

/** Filters of guests under a name; this browser keeps them, for each user. */
type View = [name: string, filter: string];

const key = () => `quorate-views ${session.value?.username}`;
const read = (): View[] => [...new URLSearchParams(localStorage.getItem(key()) ?? '')];
const write = (views: View[]) => localStorage.setItem(key(), String(new URLSearchParams(views.sort())));
const without = (name: string) => read().filter(([other]) => other !== name);

const save = (filter: string) =>
    openForm({
        title: t('Save this view'),
        intro: <code>{filter}</code>,
        fields: [{ name: 'name', label: t('Name'), needed: true, help: t('Kept in this browser') }],
        submit: async ({ name = '' }) => write([...without(name), [name, filter]]),
    });

function actions(filter: string): Action[] {
    const [shown] = read().find(([, saved]) => saved === filter) ?? [];
    return [
        ...read().map(([name, saved]): Action => ({ text: name, icon: 'list', run: () => setQuery('q', saved) })),
        shown === undefined
            ? {
                  text: t('Save this view'),
                  icon: 'plus',
                  off: filter === '' && t('Type a filter first'),
                  run: () => save(filter),
              }
            : { text: t('Remove {key}', { key: shown }), icon: 'trash', run: () => write(without(shown)) },
    ];
}

export const Views = ({ filter }: { filter: string }) => (
    <Button icon="list" onClick={(event) => openMenu(event, actions(filter))}>
        {t('Views')}
    </Button>
);
