import { call } from '../api/call.ts';
import type { Resource } from '../core/resource.ts';
import { onlineNodes } from '../live/store.ts';
import { openForm, type Values } from '../parts/form.tsx';
import { Show, useLoad } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { follow } from '../parts/task.tsx';
import { said, t } from '../words/words.ts';

interface Plan {
    problems: string[];
    warnings: string[];
    unknown: string[];
    steps: string[];
    outcome?: string;
    'offers-relocate'?: number;
    'backup-warning'?: string;
}

const request = (guest: Resource, { sync, target, relocate }: Values) => ({
    node: String(guest.node),
    vmid: Number(guest.vmid),
    sync: sync === '1',
    target: target || undefined,
    'storage-loss': relocate === '1' ? ('relocate' as const) : undefined,
});

function Lines({ of, title, lines }: { of: string; title: string; lines: string[] }) {
    return lines.length === 0 ? null : (
        <div>
            <State of={of} text={title} />
            <ul class="reasons">
                {lines.map((line) => (
                    <li key={line}>{said(line)}</li>
                ))}
            </ul>
        </div>
    );
}

function Preview({ guest, values }: { guest: Resource; values: Values }) {
    const plan = useLoad(
        async () => (await call('GET /nodes/{node}/qemu/{vmid}/protect', request(guest, values))) as unknown as Plan,
    );
    return (
        <Show of={plan}>
            {({ problems, warnings, unknown, steps, outcome, 'offers-relocate': offersRelocate, ...more }) => (
                <div class="fit" role="status">
                    <Lines of="error" title={t('It cannot be protected')} lines={problems} />
                    <Lines of="queued" title={t('Planned changes')} lines={steps} />
                    <Lines of="warn" title={t('Limits of the protection')} lines={[...warnings, ...unknown]} />
                    {offersRelocate && problems.length === 0 ? (
                        <p>{t('If its local storage fails while the node keeps running, the VM stays there.')}</p>
                    ) : null}
                    {more['backup-warning'] && (
                        <a class="underlined" href={`#/guest/${guest.vmid}/backups`}>
                            <State
                                of="warn"
                                text={t('It has no recent backup. HA does not protect against deleted data.')}
                            />
                        </a>
                    )}
                    <Lines of="ok" title={t('Expected result')} lines={outcome ? [outcome] : []} />
                </div>
            )}
        </Show>
    );
}

/** The task of `ha-manager protect`, with its plan shown first. @isManaged: the VM is under HA, and lacks a replica */
export function protect(guest: Resource, isManaged = false): void {
    const name = `${guest.vmid} (${guest.name ?? ''})`;
    openForm({
        title: isManaged ? t('Replicate {name}', { name }) : t('Protect {name} by HA', { name }),
        action: isManaged ? t('Replicate') : t('Protect'),
        intro: isManaged
            ? t('Replicates its local disks, so that HA can restart it on another node.')
            : t('Replicates its local disks, if it has any, and adds it to HA. The VM is neither started nor stopped.'),
        fields: [
            {
                name: 'target',
                label: t('Replicate to'),
                kind: 'select',
                options: onlineNodes.value.filter((name) => name !== guest.node),
                placeholder: t('a node with room'),
            },
            {
                name: 'sync',
                label: t('Synchronous'),
                kind: 'check',
                help: t('A failover loses no completed write, but each write waits for the other node.'),
            },
            {
                name: 'relocate',
                label: t('Recover from a failed storage'),
                kind: 'check',
                help: t('If a storage of its disks is lost for 30 s, HA kills the VM and starts it on another node.'),
            },
        ],
        preview: (values) => <Preview key={JSON.stringify(values)} guest={guest} values={values} />,
        submit: async (values) => {
            follow(await call('POST /nodes/{node}/qemu/{vmid}/protect', request(guest, values)));
        },
    });
}
