import { attempt, keepSession, resume, session } from '../api/call.ts';
import { preferredLanguage, setLanguage, t } from '../words/words.ts';
import type { Control, Where } from './socket.ts';

/** A document of its own: the terminal styles itself, which the other pages forbid. */

const query = new URLSearchParams(location.search);
const bar = document.getElementById('bar')!;
const box = document.getElementById('screen')!;
const RETRY_MS = 1500;

function buttonOf({ text, run, isOn }: Control): HTMLButtonElement {
    const button = Object.assign(document.createElement('button'), { textContent: text });
    const show = () => (button.ariaPressed = isOn ? String(isOn()) : null);
    button.onclick = () => {
        run();
        show();
    };
    show();
    return button;
}

function say(text: string, ...buttons: Control[]): void {
    bar.replaceChildren(Object.assign(document.createElement('span'), { textContent: text }), ...buttons.map(buttonOf));
}

/** Where the guest is now: it may have moved since. */
async function find(where: Where): Promise<Where & { running: boolean }> {
    const rows = where.vmid === undefined ? undefined : await attempt('GET /cluster/resources', { type: 'vm' });
    if (rows === undefined) return { ...where, running: true };
    const guest = rows.find((row: { vmid?: number }) => row.vmid === where.vmid);
    if (!guest)
        throw new Error(t('VM {vmid} does not exist, or you have no permission to see it.', { vmid: where.vmid }));
    document.title = `${guest.vmid} ${guest.name ?? ''}`;
    return { ...where, node: guest.node ?? where.node, running: guest.status === 'running' };
}

/** Connects, and again with a fresh ticket when the guest has moved or was restarted. */
async function connect(wanted: Where): Promise<void> {
    const again = (why: string) => {
        say(why, { text: t('Connect now'), run: () => location.reload() });
        setTimeout(() => void connect(wanted), RETRY_MS);
    };
    try {
        const where = await find(wanted);
        if (!where.running) return again(t('The VM is stopped. The console connects when it starts.'));
        say(t('Connecting…'));
        const { open } = where.kind === 'kvm' ? await import('./screen.ts') : await import('./terminal.ts');
        const name = where.vmid ? document.title : where.node;
        const screen = await open(where, box, (why, ended) => {
            box.replaceChildren();
            if (ended) say(why, { text: t('Reconnect'), run: () => location.reload() });
            else again(why);
        });
        say(`${name} ${t('on {node}', { node: where.node })}`, ...screen.buttons);
    } catch (error) {
        again(error instanceof Error ? error.message : String(error));
    }
    return undefined;
}

keepSession();
await setLanguage(preferredLanguage());
if (!(await resume()) || !session.value)
    say(t('Log in first.'), {
        text: t('Log in'),
        run: () => {
            location.href = '/';
        },
    });
else
    await connect({
        kind: query.get('console') ?? 'kvm',
        node: query.get('node') ?? 'localhost',
        vmid: Number(query.get('vmid')) || undefined,
    });
