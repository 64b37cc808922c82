import { FitAddon } from '@xterm/addon-fit';
import { Terminal } from '@xterm/xterm';
import { call } from '../api/call.ts';
import { t } from '../words/words.ts';
import { socketUrl, type Lost, type Screen, type Where } from './socket.ts';

const KEEP_ALIVE_MS = 30_000;
const ENDED = 1000; /* codes of a closed websocket */

/** A serial port of the guest, or a shell on the node. `0:LENGTH:BYTES` out, `1:COLS:ROWS:` on a new size, raw bytes in. */
export async function open({ node, vmid }: Where, box: HTMLElement, lost: Lost): Promise<Screen> {
    const path = vmid ? `/nodes/${node}/qemu/${vmid}` : `/nodes/${node}`;
    const proxy = (await call(`POST ${path}/termproxy`, {})) as { port: string; ticket: string; user: string };
    const socket = new WebSocket(socketUrl(path, String(proxy.port), proxy.ticket), 'binary');
    const terminal = new Terminal({
        fontFamily: 'ui-monospace, monospace',
        fontSize: 14,
        lineHeight: 1.15,
        cursorBlink: true,
        scrollback: 10_000,
    });
    const fit = new FitAddon();
    const encoder = new TextEncoder();
    let answered = false;

    socket.binaryType = 'arraybuffer';
    terminal.loadAddon(fit);
    terminal.open(box);
    const send = (text: string) => {
        if (socket.readyState === WebSocket.OPEN) socket.send(encoder.encode(text));
    };
    const type = (text: string) => send(`0:${encoder.encode(text).length}:${text}`);
    const resize = () => {
        fit.fit();
        if (answered) send(`1:${terminal.cols}:${terminal.rows}:`);
    };
    await new Promise<void>((resolve, reject) => {
        socket.onopen = () => send(`${proxy.user}:${proxy.ticket}\n`);
        socket.onclose = () => reject(new Error(t('The console did not respond.')));
        socket.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => {
            let bytes = new Uint8Array(data);
            if (!answered) {
                if (bytes[0] !== 79 || bytes[1] !== 75)
                    return reject(new Error(t('The console refused the password.')));
                answered = true;
                bytes = bytes.slice(2);
                resolve();
            }
            return terminal.write(bytes);
        };
    });
    terminal.onData(type);
    const alive = setInterval(() => send('2'), KEEP_ALIVE_MS);
    const observer = new ResizeObserver(resize);
    observer.observe(box);
    socket.onclose = ({ code, reason }) => {
        clearInterval(alive);
        observer.disconnect();
        terminal.dispose();
        /* A guest's port comes back with the guest; who has left a shell wants no other. */
        if (code === ENDED && !vmid) lost(t('The shell has ended.'), true);
        else lost(reason || t('The connection was closed. Reconnecting.'));
    };
    resize();
    terminal.focus();
    return {
        close: () => socket.close(),
        buttons: [
            { text: t('Paste'), run: () => void navigator.clipboard.readText().then(type) },
            { text: t('Full screen'), run: () => void document.documentElement.requestFullscreen() },
        ],
    };
}
