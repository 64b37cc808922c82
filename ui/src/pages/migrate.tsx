import { useState } from 'preact/hooks';
import { call } from '../api/call.ts';
import type { Resource } from '../core/resource.ts';
import { bytes, compare, duration } from '../core/text.ts';
import { nodes, storages } from '../live/store.ts';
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
    'cannot-start'?: string;
    bytes?: number;
    seconds?: number;
    'comigrated-resources'?: string[];
    failback?: { node: string; rules: string[]; separates?: string };
}

/** Every node at once: may it go there, why not, and what it costs. */
async function places(guest: Pick<Resource, 'node' | 'vmid'>, targetstorage: string | undefined): Promise<Place[]> {
    const rows = await call('GET /nodes/{node}/qemu/{vmid}/placement', {
        node: guest.node!,
        vmid: guest.vmid!,
        targetstorage,
    });
    return rows.map((row) => ({ ...row, possible: !!row.allowed, failback: row.failback as Place['failback'] }));
}

const diskStorages = () => [
    ...new Set(storages.value.filter((row) => row.content?.includes('images')).map((row) => row.storage!)),
];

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
                    {place['cannot-start'] && (
                        <small>{t('It could not start there: {why}', { why: place['cannot-start'] })}</small>
                    )}
                    {place.possible && along && (
                        <small>{t('Also migrated, by a rule: {guests}', { guests: along.join(', ') })}</small>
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

function FailbackWarning({ place }: { place?: Place }) {
    if (!place?.failback) return null;
    const { node, rules, separates } = place.failback;
    if (separates)
        return (
            <p class="banner warn" role="status">
                {t('HA will then migrate {sid} to {node}, because the rule {rules} prefers to keep its VMs separate.', {
                    sid: separates,
                    node,
                    rules: rules.join(', '),
                })}
            </p>
        );
    return (
        <p class="banner warn" role="status">
            {t(
                'HA will migrate the VM straight back to {node}, which the rule {rules} prefers. To keep it on {target}, set failback to 0 for this resource, put {node} into maintenance, or change the priorities in the rule.',
                { node, rules: rules.join(', '), target: place.node },
            )}
        </p>
    );
}

/** The same warning for a dialog that has not loaded the placement. The forecast is advice: an error is not shown. */
export function FailbackForecast({ vmid, from, target }: { vmid: number; from: string; target?: string }) {
    const list = useLoad(() => places({ node: from, vmid }, undefined), [vmid, from]);
    return <FailbackWarning place={list.data?.find((place) => place.node === target)} />;
}

function Migrate({ guest }: { guest: Resource }) {
    const [target, setTarget] = useState('');
    const [values, setValues] = useState<Values>({});
    const targetstorage = values.targetstorage || undefined;
    const list = useLoad(() => places(guest, targetstorage), [targetstorage]);
    const [error, setError] = useState<unknown>();
    const running = guest.status === 'running';
    const possible = (list.data ?? []).filter((place) => place.possible);
    const place = possible.find((it) => it.node === target) ?? possible.find((it) => !it.failback) ?? possible[0];
    const chosen = place?.node;
    const submit = async (event: Event) => {
        event.preventDefault();
        const close = closerOfThis();
        try {
            const answer = await call('POST /nodes/{node}/qemu/{vmid}/migrate', {
                node: guest.node!,
                vmid: guest.vmid!,
                target: chosen!,
                online: running || undefined,
                'with-local-disks': true,
                bwlimit: values.bwlimit ? Number(values.bwlimit) * 1024 : undefined,
                targetstorage,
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
                        ? t('The VM keeps running during the migration; local disks are copied.')
                        : t('The VM is stopped: only its configuration and local disks are migrated.')}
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
                <FailbackWarning place={place} />
                <details>
                    <summary>{t('More settings')}</summary>
                    <Fields
                        values={values}
                        set={(name, value) => setValues((old) => ({ ...old, [name]: value }))}
                        fields={[
                            {
                                name: 'targetstorage',
                                label: t('Storage for copied disks'),
                                kind: 'select',
                                options: diskStorages(),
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
                        off={!chosen && t('No node is available')}
                    >
                        {chosen ? t('Migrate to {node}', { node: chosen }) : t('Migrate')}
                    </Button>
                </div>
            </form>
        </Dialog>
    );
}

export const openMigrate = (guest: Resource) => openDialog(() => <Migrate guest={guest} />);
