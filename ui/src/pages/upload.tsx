import { useEffect, useRef, useState } from 'preact/hooks';
import { call, session } from '../api/call.ts';
import type { Resource } from '../core/resource.ts';
import { bytes, duration } from '../core/text.ts';
import { resources, storages } from '../live/store.ts';
import { Button, closeDialog, Dialog, Problem } from '../parts/dialog.tsx';
import { entered, openForm } from '../parts/form.tsx';
import { Icon } from '../parts/icon.tsx';
import { finished, follow } from '../parts/task.tsx';
import { t } from '../words/words.ts';

const contents = () => [
    { value: 'iso', text: t('ISO image') },
    { value: 'vztmpl', text: t('Container template') },
    { value: 'import', text: t('Disk image to import') },
];

/** Before a byte is sent: that there is no room, and where there is. */
function Room({ node, storage, content, size }: { node: string; storage: string; content: string; size: number }) {
    const free = (row: Resource) => (row.maxdisk ?? NaN) - (row.disk ?? NaN);
    const here = resources.value.get(`storage/${node}/${storage}`);
    if (!here || !(free(here) < size)) return null;
    const others = storages.value
        .filter((row) => row.node === node && row.content?.split(',').includes(content) && free(row) >= size)
        .map((row) => row.storage);
    return (
        <p class="banner warn" role="alert">
            <Icon name="warn" />
            {t('{storage} has only {size} free.', { storage, size: bytes(free(here)) })}{' '}
            {others.length > 0
                ? t('It fits on {storages}.', { storages: others.join(', ') })
                : t('No other storage of this node has room for it.')}
        </p>
    );
}

export function Upload({ node, storage, done }: { node: string; storage: string; done: () => void }) {
    const [progress, setProgress] = useState<{ sent: number; all: number; from: number }>();
    const [error, setError] = useState<unknown>();
    const [chosen, choose] = useState({ content: 'iso', size: 0 });
    const request = useRef<XMLHttpRequest | undefined>(undefined);
    /* Whoever closes the dialog stops it: nothing would show it any more. */
    useEffect(() => () => request.current?.abort(), []);
    const send = (event: Event) => {
        event.preventDefault();
        const form = event.currentTarget as HTMLFormElement;
        const body = new FormData();
        /* What describes the file has to come before it: it is written as it arrives. */
        for (const name of ['content', 'checksum-algorithm', 'checksum']) {
            const value = String(new FormData(form).get(name) ?? '');
            if (value !== '' && (name === 'content' || new FormData(form).get('checksum'))) body.append(name, value);
        }
        body.append('filename', new FormData(form).get('file') as File);
        const from = Date.now();
        const http = new XMLHttpRequest();
        request.current = http;
        http.upload.onprogress = ({ loaded, total }) => setProgress({ sent: loaded, all: total, from });
        http.onload = () => {
            const answer = JSON.parse(http.responseText || '{}');
            if (http.status === 200) {
                closeDialog();
                follow(answer.data);
                /* It is in the list when its task has put it there; that task's dialog tells a failure. */
                void finished(answer.data).then(done, done);
            } else {
                setProgress(undefined);
                setError(new Error(answer.message ?? http.statusText));
            }
        };
        http.onerror = () => {
            setProgress(undefined);
            setError(new Error(t('The connection was lost; nothing was kept.')));
        };
        http.open('POST', `/api2/json/nodes/${node}/storage/${storage}/upload`);
        http.setRequestHeader('CSRFPreventionToken', session.value?.CSRFPreventionToken ?? '');
        http.send(body);
        setError(undefined);
        setProgress({ sent: 0, all: 1, from });
    };
    const speed = progress ? progress.sent / Math.max(0.5, (Date.now() - progress.from) / 1000) : 0;
    return (
        <Dialog title={t('Upload to {storage}', { storage })}>
            <form
                onSubmit={send}
                onChange={({ currentTarget: form }) => {
                    const values = new FormData(form);
                    choose((old) => ({
                        content: String(values.get('content')),
                        size: (values.get('file') as File | null)?.size ?? old.size,
                    }));
                }}
            >
                <div class="fields">
                    <div class="field">
                        <label for="up-content">{t('Content')}</label>
                        <select id="up-content" name="content">
                            {contents().map(({ value, text }) => (
                                <option key={value} value={value}>
                                    {text}
                                </option>
                            ))}
                        </select>
                    </div>
                    <div class="field">
                        <label for="up-file">{t('File')}</label>
                        <input id="up-file" type="file" name="file" required disabled={!!progress} />
                    </div>
                    <div class="field">
                        <label for="up-sum">{t('SHA-256 to check')}</label>
                        <div>
                            <input type="hidden" name="checksum-algorithm" value="sha256" />
                            <input id="up-sum" name="checksum" placeholder={t('not checked')} />
                        </div>
                    </div>
                </div>
                {!progress && <Room node={node} storage={storage} {...chosen} />}
                {progress && (
                    <>
                        <progress class="whole" max={progress.all} value={progress.sent} aria-label={t('Progress')} />
                        <p role="status">
                            {t('{sent} of {all}, {speed}/s, {time} left', {
                                sent: bytes(progress.sent),
                                all: bytes(progress.all),
                                speed: bytes(speed),
                                time: duration((progress.all - progress.sent) / (speed || 1)),
                            })}
                        </p>
                    </>
                )}
                <Problem error={error} />
                <div class="actions">
                    <Button
                        onClick={() => {
                            request.current?.abort();
                            if (progress) setProgress(undefined);
                            else closeDialog();
                        }}
                    >
                        {progress ? t('Stop the upload') : t('Cancel')}
                    </Button>
                    <Button type="submit" kind="primary" icon="upload" writes off={progress && t('In progress')}>
                        {t('Upload')}
                    </Button>
                </div>
            </form>
        </Dialog>
    );
}

export const downloadUrl = (node: string, storage: string, done: () => void) =>
    openForm({
        title: t('Download to {storage}', { storage }),
        action: t('Download'),
        values: { content: 'iso' },
        fields: [
            { name: 'url', label: 'URL', needed: true },
            { name: 'filename', label: t('File name'), needed: true },
            { name: 'content', label: t('Content'), kind: 'select', needed: true, options: contents() },
            { name: 'checksum', label: t('SHA-256 to check'), placeholder: t('not checked') },
        ],
        submit: async (values) => {
            const upid = await call('POST /nodes/{node}/storage/{storage}/download-url', {
                node,
                storage,
                ...entered(values),
                ...(values.checksum ? { 'checksum-algorithm': 'sha256' } : {}),
            });
            follow(upid);
            void finished(upid).then(done, done);
        },
    });
