import type { JSX } from 'preact';
import { call } from '../api/call.ts';
import { dateTime } from '../core/text.ts';
import { now } from '../live/store.ts';
import { Button, confirm, openProblem } from '../parts/dialog.tsx';
import { asValues, entered, openForm, unchanged, type Values } from '../parts/form.tsx';
import { Card, Facts, Show, useLoad } from '../parts/page.tsx';
import { fieldsOf, schemasOf, type Hints } from '../parts/schema-form.ts';
import { State } from '../parts/status.tsx';
import { t } from '../words/words.ts';

const EXPIRY_WARNING_S = 30 * 86_400;
const CUSTOM_FILE = 'pveproxy-ssl.pem';

interface SettingsProps {
    node: string;
    part: 'dns' | 'time';
    title: string;
    hints: Hints;
    facts: (values: Values) => [string, string | undefined][];
}

/** Settings that PUT replaces as a whole. */
function HostSettings({ node, part, title, hints, facts }: SettingsProps) {
    const read = async () => asValues(await call(`GET /nodes/{node}/${part}`, { node }));
    const data = useLoad(read, [node], 10_000);
    const editable = async () => Object.fromEntries(Object.entries(await read()).filter(([name]) => name in hints));
    const edit = async () => {
        const method = `PUT /nodes/{node}/${part}` as const;
        const values = await editable();
        const check = unchanged(editable, values);
        openForm({
            title,
            fields: fieldsOf(await schemasOf(method), hints),
            values,
            submit: async (typed) => {
                await check(typed);
                await call(method, { ...(entered(typed) as { search: string }), node });
                data.reload();
            },
        });
    };
    return (
        <Card
            title={title}
            icon={part === 'dns' ? 'network' : 'clock'}
            actions={
                <Button icon="edit" writes onClick={() => void edit().catch(openProblem)}>
                    {t('Edit')}
                </Button>
            }
        >
            <Show of={data}>{(values) => <Facts of={facts(values)} />}</Show>
        </Card>
    );
}

function Expiry({ at }: { at: number }) {
    const left_s = at - now.value;
    return <State of={left_s < 0 ? 'error' : left_s < EXPIRY_WARNING_S ? 'warn' : 'ok'} text={dateTime(at)} />;
}

function Certificates({ node }: { node: string }) {
    const list = useLoad(() => call('GET /nodes/{node}/certificates/info', { node }), [node]);
    const custom = list.data?.some((row) => row.filename === CUSTOM_FILE);
    const notice = t('{node} changes its certificate at once. Open connections are not interrupted.', { node });
    const upload = () =>
        openForm({
            title: t('Upload a certificate'),
            action: t('Upload'),
            intro: notice,
            wide: true,
            fields: [
                { name: 'certificates', label: t('Certificate chain (PEM)'), kind: 'area', needed: true },
                { name: 'key', label: t('Private key (PEM)'), kind: 'area', needed: !custom },
            ],
            submit: ({ certificates, key }) =>
                call('POST /nodes/{node}/certificates/custom', {
                    node,
                    certificates,
                    key: key || undefined,
                    force: custom,
                }).then(list.reload),
        });
    const remove = () =>
        confirm({
            title: t('Remove the custom certificate'),
            text: notice,
            action: t('Remove'),
            danger: true,
            run: () => call('DELETE /nodes/{node}/certificates/custom', { node }).then(list.reload),
        });
    return (
        <Card
            title={t('Certificates')}
            icon="key"
            actions={
                <>
                    {custom && (
                        <Button icon="trash" writes onClick={remove}>
                            {t('Remove')}
                        </Button>
                    )}
                    <Button icon="upload" writes onClick={upload}>
                        {t('Upload')}
                    </Button>
                </>
            }
        >
            <Show of={list}>
                {(rows) =>
                    rows.map((row) => (
                        <div key={row.filename}>
                            <h3>{row.filename}</h3>
                            <Facts
                                of={[
                                    [t('Issued to'), <span class="wrap">{row.subject}</span>],
                                    [t('Issued by'), <span class="wrap">{row.issuer}</span>],
                                    [t('Valid for'), row.san?.join(', ')],
                                    [t('Valid until'), <Expiry at={row.notafter ?? 0} />],
                                    [t('Fingerprint'), <code class="wrap">{row.fingerprint}</code>],
                                ]}
                            />
                        </div>
                    ))
                }
            </Show>
        </Card>
    );
}

export function NodeSystem({ node }: { node: string }): JSX.Element {
    const server = (n: number) => ({ label: t('DNS server {n}', { n }), help: undefined });
    return (
        <>
            <div class="grid two">
                <HostSettings
                    node={node}
                    part="dns"
                    title="DNS"
                    hints={{
                        search: { label: t('DNS domain'), needed: true, help: undefined },
                        dns1: server(1),
                        dns2: server(2),
                        dns3: server(3),
                    }}
                    facts={({ search, dns1, dns2, dns3 }) => [
                        [t('DNS domain'), search ?? t('none')],
                        [t('DNS servers'), [dns1, dns2, dns3].filter(Boolean).join(', ') || t('none')],
                    ]}
                />
                <HostSettings
                    node={node}
                    part="time"
                    title={t('Time')}
                    hints={{
                        timezone: {
                            label: t('Time zone'),
                            needed: true,
                            suggestions: ['UTC', ...Intl.supportedValuesOf('timeZone')],
                        },
                    }}
                    facts={({ timezone, localtime }) => [
                        [t('Time zone'), timezone],
                        [
                            t('Local time'),
                            new Date(Number(localtime) * 1000).toISOString().slice(0, 16).replace('T', ' '),
                        ],
                    ]}
                />
            </div>
            <Certificates node={node} />
        </>
    );
}
