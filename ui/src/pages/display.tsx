import { useEffect, useRef, useState } from 'preact/hooks';
import type { Screen } from '../console/socket.ts';
import type { Resource } from '../core/resource.ts';
import { Button, openProblem, Problem } from '../parts/dialog.tsx';
import { watch } from '../parts/task.tsx';
import { t } from '../words/words.ts';
import { openConsole, power } from './guest-actions.ts';

const RETRY_MS = 2000;

/** The guest's display within the page; it follows the guest to another node. */
function Display({ guest }: { guest: Resource }) {
    const box = useRef<HTMLDivElement>(null);
    const [screen, setScreen] = useState<Screen>();
    const [error, setError] = useState<unknown>();
    useEffect(() => {
        let gone = false;
        let open: Screen | undefined;
        let timer: ReturnType<typeof setTimeout>;
        const fail = (why: unknown) => {
            if (gone) return;
            setScreen(undefined);
            setError(why);
            timer = setTimeout(connect, RETRY_MS);
        };
        const connect = async () => {
            try {
                const { open: begin } = await import('../console/screen.ts');
                open = await begin({ kind: 'kvm', node: guest.node!, vmid: guest.vmid }, box.current!, fail);
                if (gone) return open.close();
                setError(undefined);
                setScreen(open);
            } catch (cause) {
                fail(cause);
            }
            return undefined;
        };
        void connect();
        return () => {
            gone = true;
            clearTimeout(timer);
            open?.close();
        };
    }, [guest.node, guest.vmid]);
    return (
        <div class="fill">
            <div class="toolbar">
                <Button icon="console" onClick={() => openConsole(guest, 'kvm')}>
                    {t('In its own window')}
                </Button>
                <Button icon="console" onClick={() => openConsole(guest, 'serial')}>
                    {t('Serial console')}
                </Button>
                {screen?.buttons.map(({ text, run, isOn }) => (
                    <Button
                        key={text}
                        kind="quiet"
                        pressed={isOn?.()}
                        onClick={() => {
                            run();
                            setScreen({ ...screen });
                        }}
                    >
                        {text}
                    </Button>
                ))}
            </div>
            <Problem error={error} />
            <div
                ref={box}
                class="display"
                aria-label={t('Console of {name}', { name: guest.name ?? guest.vmid })}
                role="application"
            />
        </div>
    );
}

export const ConsoleTab = ({ guest }: { guest: Resource }) =>
    guest.status === 'running' ? (
        <Display guest={guest} />
    ) : (
        <div class="empty">
            <p>{t('The VM is stopped.')}</p>
            <Button
                kind="primary"
                icon="running"
                writes
                onClick={() => void power(guest, 'start').then(watch, openProblem)}
            >
                {t('Start')}
            </Button>
        </div>
    );
