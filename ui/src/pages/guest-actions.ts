import { call, session } from '../api/call.ts';
import type { Resource } from '../core/resource.ts';
import { confirm, openProblem } from '../parts/dialog.tsx';
import type { Action } from '../parts/menu.tsx';
import { follow, watch } from '../parts/task.tsx';
import { openForm } from '../parts/form.tsx';
import { t } from '../words/words.ts';
import { openMigrate } from './migrate.tsx';
import { openClone } from './clone.tsx';

type Power = 'start' | 'shutdown' | 'stop' | 'reboot' | 'reset' | 'suspend' | 'resume';

export const power = (guest: Resource, what: Power, more: Record<string, unknown> = {}) =>
    call(`POST /nodes/{node}/qemu/{vmid}/status/${what}`, { node: guest.node!, vmid: guest.vmid!, ...more });

export function openConsole(
    guest: Pick<Resource, 'vmid' | 'node'> | undefined,
    kind: 'kvm' | 'serial' | 'shell',
    node = guest?.node,
): void {
    const query = new URLSearchParams({
        console: kind,
        node: node ?? '',
        ...(guest?.vmid ? { vmid: String(guest.vmid) } : {}),
    });
    window.open(`/?${query}`, `console-${kind}-${guest?.vmid ?? node}`, 'width=1024,height=768');
}

const titleOf = (guest: Resource) => `${guest.vmid} (${guest.name ?? ''})`;

function ask(guest: Resource, what: Power, title: string, text: string): void {
    confirm({
        title: `${title} ${titleOf(guest)}`,
        text,
        action: title,
        danger: what === 'stop' || what === 'reset',
        run: () => power(guest, what).then(watch),
    });
}

export function destroy(guest: Resource): void {
    openForm({
        title: t('Destroy {name}', { name: titleOf(guest) }),
        intro: t('The VM, its disks and its snapshots are permanently deleted.'),
        action: t('Destroy'),
        fields: [
            { name: 'typed', label: t('Type {name} to confirm', { name: String(guest.vmid) }), needed: true },
            { name: 'purge', label: t('Also from HA, replication and rules'), kind: 'check' },
        ],
        values: { purge: '1' },
        submit: async (values) => {
            if (values.typed !== String(guest.vmid))
                throw new Error(t('Type {name} to confirm', { name: String(guest.vmid) }));
            follow(
                await call('DELETE /nodes/{node}/qemu/{vmid}', {
                    node: guest.node!,
                    vmid: guest.vmid!,
                    purge: values.purge === '1',
                }),
            );
        },
    });
}

/** The other locks record a state of the VM, which ends by itself or with its next start. */
export const mayBeUnlocked = (guest: Resource): boolean =>
    !!guest.lock && !['suspended', 'live-restore', 'rehearsal'].includes(guest.lock);

export const unlockRefusal = (guest: Resource): string | undefined =>
    session.value?.username === 'root@pam'
        ? undefined
        : t('Only root@pam may do that, or run on {node}: qm unlock {vmid}', { node: guest.node, vmid: guest.vmid });

export function unlock(guest: Resource): void {
    confirm({
        title: `${t('Unlock')} ${titleOf(guest)}`,
        text: t(
            'The lock "{lock}" was left by an operation that did not finish. Remove it only if no program works on the VM.',
            { lock: guest.lock },
        ),
        action: t('Unlock'),
        danger: true,
        run: async () => {
            const vm = { node: guest.node!, vmid: guest.vmid! };
            const { lock, digest } = await call('GET /nodes/{node}/qemu/{vmid}/config', vm);
            if (lock !== guest.lock) throw new Error(t('The lock has changed meanwhile.'));
            await call('PUT /nodes/{node}/qemu/{vmid}/config', { ...vm, delete: 'lock', skiplock: true, digest });
        },
    });
}

/** What can be done with a guest; what cannot be done now says why. */
export function guestActions(guest: Resource): Action[] {
    const running = guest.status === 'running';
    const off = running ? undefined : t('The VM is stopped');
    const locked = guest.lock ? t('The VM is locked: {lock}', { lock: guest.lock }) : undefined;
    const held =
        guest.lock === 'live-restore' || guest.lock === 'rehearsal' ? undefined : locked; /* these let it run */
    const asleep = guest.lock === 'suspended'; /* to disk: a start wakes it */
    const template = guest.template ? t('A template cannot run') : undefined;
    return [
        {
            text: t('Start'),
            icon: 'running',
            off: template ?? (running ? t('It is already running') : asleep ? undefined : held),
            run: () => void power(guest, 'start').then(watch, openProblem),
        },
        {
            text: t('Shutdown'),
            icon: 'power',
            off,
            run: () => ask(guest, 'shutdown', t('Shutdown'), t('The guest OS is asked to shut down.')),
        },
        {
            text: t('Reboot'),
            icon: 'busy',
            off,
            run: () =>
                ask(
                    guest,
                    'reboot',
                    t('Reboot'),
                    t('The VM shuts down and starts again; pending changes take effect.'),
                ),
        },
        {
            text: t('Pause'),
            icon: 'paused',
            off: off ?? held,
            run: () =>
                ask(guest, 'suspend', t('Pause'), t('The VM is paused and does not respond until it is resumed.')),
        },
        {
            text: t('Hibernate'),
            icon: 'download',
            off: off ?? locked,
            run: () =>
                confirm({
                    title: `${t('Hibernate')} ${titleOf(guest)}`,
                    text: t(
                        'The memory of the VM is saved to a storage, and the VM stops. The next start continues from there.',
                    ),
                    action: t('Hibernate'),
                    run: () => power(guest, 'suspend', { todisk: true }).then(watch),
                }),
        },
        {
            text: t('Resume'),
            icon: 'running',
            off: asleep ? undefined : (off ?? held),
            run: () => void power(guest, 'resume').then(watch, openProblem),
        },
        {
            text: t('Stop'),
            icon: 'stopped',
            danger: true,
            off,
            run: () =>
                ask(guest, 'stop', t('Stop'), t('Like a power cut: data that the VM has not written yet is lost.')),
        },
        {
            text: t('Reset'),
            icon: 'fenced',
            danger: true,
            off,
            run: () =>
                ask(
                    guest,
                    'reset',
                    t('Reset'),
                    t('Like the reset button: data that the VM has not written yet is lost.'),
                ),
        },
        { text: t('Console'), icon: 'console', off, run: () => openConsole(guest, 'kvm') },
        { text: t('Migrate'), icon: 'migrate', off: locked, run: () => openMigrate(guest) },
        { text: t('Clone'), icon: 'copy', off: locked, run: () => openClone(guest) },
        {
            text: t('Convert to template'),
            icon: 'template',
            off: guest.template ? t('It is already a template') : running ? t('Stop it first') : locked,
            run: () =>
                confirm({
                    title: `${t('Convert to template')} ${titleOf(guest)}`,
                    text: t('A template can be cloned, but never started again. This cannot be undone.'),
                    action: t('Convert to template'),
                    danger: true,
                    run: () =>
                        call('POST /nodes/{node}/qemu/{vmid}/template', { node: guest.node!, vmid: guest.vmid! }).then(
                            watch,
                        ),
                }),
        },
        {
            text: t('Destroy'),
            icon: 'trash',
            danger: true,
            off: running ? t('Stop it first') : held,
            run: () => destroy(guest),
        },
    ];
}
