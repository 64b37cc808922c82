import { useState } from 'preact/hooks';
import { ApiError, call } from '../api/call.ts';
import type { Resource } from '../core/resource.ts';
import { bytes, duration } from '../core/text.ts';
import { compare } from '../core/text.ts';
import { nodes } from '../live/store.ts';
import { Button, closeDialog, closerOfThis, Dialog, openDialog, Problem } from '../parts/dialog.tsx';
import { Fields, type Values } from '../parts/form.tsx';
import { Show, useLoad } from '../parts/page.tsx';
import { Meter, State } from '../parts/status.tsx';
import { follow } from '../parts/task.tsx';
import { t } from '../words/words.ts';

export interface Place {
    node: string;
    possible: boolean;
    reasons: string[];
    bytes?: number;
    seconds?: number;
    'comigrated-resources'?: string[];
}

interface Conditions {
    allowed_nodes?: string[];
    not_allowed_nodes?: Record<string, { reasons?: string[] }>;
}

/** Every node at once: may it go there, why not, and what it costs. */
async function places(guest: Resource): Promise<Place[]> {
    const where = { node: guest.node!, vmid: guest.vmid! };
    const answer = await call('GET /nodes/{node}/qemu/{vmid}/placement', where).catch((error: unknown) => {
        if (error instanceof ApiError && error.isMissing) return undefined;
        throw error;
    });
    if (Array.isArray(answer))
        return answer.map((row) => ({
            ...row,
            possible: !!row.allowed,
            reasons: row.reasons ?? [],
        }));
    const plain = (await call('GET /nodes/{node}/qemu/{vmid}/migrate', where)) as Conditions;
    return [
        ...(plain.allowed_nodes ?? []).map((node) => ({ node, possible: true, reasons: [] })),
        ...Object.entries(plain.not_allowed_nodes ?? {}).map(([node, why]) => ({
            node,
            possible: false,
            reasons: why.reasons ?? [t('not possible')],
        })),
    ];
}

function Target({ place, chosen, choose }: { place: Place; chosen: boolean; choose: () => void }) {
    const row = nodes.value.find((node) => node.node === place.node);
    const along = place['comigrated-resources'];
    return (
        <div class={`target ${place.possible ? '' : 'blocked'}`}>
            <label>
                <input
                    type="radio"
                    name="target"
                    value={place.node}
                    checked={chosen}
                    disabled={!place.possible}
                    onChange={choose}
                />
                <span>
                    <b>{place.node}</b> {!place.possible && <State of="error" text={t('not possible')} />}
                    {place.reasons.map((reason) => (
                        <small key={reason}>{reason}</small>
                    ))}
                    {place.possible && along && (
                        <small>{t('Goes along, by a rule: {guests}', { guests: along.join(', ') })}</small>
                    )}
                    {place.possible && place.bytes !== undefined && (
                        <small>
                            {place.seconds === undefined
                                ? t('{size} to copy', { size: bytes(place.bytes) })
                                : t('{size} to copy, about {time}', {
                                      size: bytes(place.bytes),
                                      time: duration(place.seconds),
                                  })}
                        </small>
                    )}
                </span>
                {row?.maxmem && (
                    <Meter
                        label={t('Memory of {node}', { node: place.node })}
                        share={(row.mem ?? 0) / row.maxmem}
                        text={t('{size} free', { size: bytes(row.maxmem - (row.mem ?? 0)) })}
                    />
                )}
            </label>
        </div>
    );
}

function Migrate({ guest }: { guest: Resource }) {
    const list = useLoad(() => places(guest));
    const [target, setTarget] = useState('');
    const [values, setValues] = useState<Values>({});
    const [error, setError] = useState<unknown>();
    const running = guest.status === 'running';
    const possible = (list.data ?? []).filter((place) => place.possible);
    const chosen = target || possible[0]?.node;
    const submit = async (event: Event) => {
        event.preventDefault();
        const close = closerOfThis();
        try {
            const answer = await call('POST /nodes/{node}/qemu/{vmid}/migrate', {
                node: guest.node!,
                vmid: guest.vmid!,
                target: chosen!,
                online: running || undefined,
                'with-local-disks': values.disks === '1' || undefined,
                bwlimit: values.bwlimit ? Number(values.bwlimit) * 1024 : undefined,
                targetstorage: values.targetstorage || undefined,
            });
            close();
            follow(answer);
        } catch (cause) {
            setError(cause);
        }
    };
    return (
        <Dialog title={t('Migrate {name}', { name: `${guest.vmid} (${guest.name ?? ''})` })}>
            <form onSubmit={submit}>
                <p class="text">
                    {running
                        ? t('The guest goes on running while it moves.')
                        : t('The guest is off: only its configuration and local disks move.')}
                </p>
                <Show of={list}>
                    {(rows) => (
                        <div class="targets" role="radiogroup" aria-label={t('Target')}>
                            {[...rows]
                                .sort((a, b) => Number(b.possible) - Number(a.possible) || compare(a.node, b.node))
                                .map((place) => (
                                    <Target
                                        key={place.node}
                                        place={place}
                                        chosen={place.node === chosen}
                                        choose={() => setTarget(place.node)}
                                    />
                                ))}
                            {rows.length === 0 && <div class="muted">{t('There is no other node.')}</div>}
                        </div>
                    )}
                </Show>
                <details>
                    <summary>{t('More settings')}</summary>
                    <Fields
                        values={values}
                        set={(name, value) => setValues((old) => ({ ...old, [name]: value }))}
                        fields={[
                            { name: 'disks', label: t('Copy local disks'), kind: 'check' },
                            {
                                name: 'targetstorage',
                                label: t('Storage for copied disks'),
                                placeholder: t('the same name'),
                            },
                            {
                                name: 'bwlimit',
                                label: t('Limit (MiB/s)'),
                                kind: 'number',
                                min: 1,
                                placeholder: t('none'),
                            },
                        ]}
                    />
                </details>
                <Problem error={error} />
                <div class="actions">
                    <Button onClick={closeDialog}>{t('Cancel')}</Button>
                    <Button
                        type="submit"
                        kind="primary"
                        icon="migrate"
                        writes
                        off={!chosen && t('There is nowhere to go')}
                    >
                        {chosen ? t('Migrate to {node}', { node: chosen }) : t('Migrate')}
                    </Button>
                </div>
            </form>
        </Dialog>
    );
}

export const openMigrate = (guest: Resource) => openDialog(() => <Migrate guest={guest} />);
