import RFB from '@novnc/novnc';
import { call } from '../api/call.ts';
import { t } from '../words/words.ts';
import { socketUrl, type Lost, type Screen, type Where } from './socket.ts';

/** The guest's display. */
export async function open({ node, vmid }: Where, box: HTMLElement, lost: Lost): Promise<Screen> {
    const path = `/nodes/${node}/qemu/${vmid}`;
    const proxy = (await call(`POST ${path}/vncproxy`, { websocket: 1, 'generate-password': 1 })) as {
        port: string;
        ticket: string;
        password?: string;
    };
    const rfb = new RFB(box, socketUrl(path, String(proxy.port), proxy.ticket), {
        credentials: { password: proxy.password ?? proxy.ticket },
        wsProtocols: ['binary'],
    });
    rfb.scaleViewport = true;
    rfb.background = '#000';
    await new Promise<void>((resolve, reject) => {
        rfb.addEventListener('connect', () => resolve());
        rfb.addEventListener('disconnect', () => reject(new Error(t('The console did not respond.'))));
        rfb.addEventListener('securityfailure', () => reject(new Error(t('The console refused the password.'))));
    });
    rfb.addEventListener('disconnect', () => lost(t('The connection was closed. Reconnecting.')));
    rfb.addEventListener(
        'clipboard',
        (event) =>
            void navigator.clipboard
                ?.writeText((event as CustomEvent<{ text: string }>).detail.text)
                .catch(() => undefined),
    );
    rfb.focus();
    return {
        close: () => rfb.disconnect(),
        buttons: [
            { text: 'Ctrl+Alt+Del', run: () => rfb.sendCtrlAltDel() },
            {
                text: t('Paste'),
                run: () => void navigator.clipboard.readText().then((text) => rfb.clipboardPasteFrom(text)),
            },
            {
                text: t('Actual size'),
                isOn: () => !rfb.scaleViewport,
                run: () => {
                    rfb.scaleViewport = !rfb.scaleViewport;
                },
            },
            {
                text: t('View only'),
                isOn: () => rfb.viewOnly,
                run: () => {
                    rfb.viewOnly = !rfb.viewOnly;
                },
            },
            { text: t('Full screen'), run: () => void document.documentElement.requestFullscreen() },
        ],
    };
}
