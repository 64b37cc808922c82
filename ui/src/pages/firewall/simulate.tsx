import { useState } from 'preact/hooks';
import { ApiError, call } from '../../api/call.ts';
import { nodes } from '../../live/store.ts';
import { Button, Problem } from '../../parts/dialog.tsx';
import { entered, Fields, type Field, type Values } from '../../parts/form.tsx';
import { Card } from '../../parts/page.tsx';
import { State } from '../../parts/status.tsx';
import { Table } from '../../parts/table.tsx';
import { t } from '../../words/words.ts';
import type { Place } from './place.tsx';

interface Decision {
    action: string;
    reason: string;
    via?: string;
    rule?: string;
}

interface Result extends Decision {
    steps: (Decision & { where: string; direction: string })[];
}

const Verdict = ({ of }: { of: Decision }) => <State of={of.action === 'ACCEPT' ? 'ok' : 'error'} text={of.action} />;
const because = ({ reason, via, rule }: Decision) =>
    [reason, via && t('via {place}', { place: via }), rule].filter(Boolean).join(' ');

function fieldsOf(place: Place): Field[] {
    const end = 'host · outside · vm100 · vm100i1 · vmbr1/eth1';
    const hasPorts = (values: Values) => values.protocol !== 'icmp';
    const options = nodes.value.filter((row) => row.status === 'online').map((row) => row.node!);
    return [
        { name: 'node', label: t('Node'), kind: 'select', needed: true, options, when: () => place.kind === 'cluster' },
        { name: 'from', label: t('Sender'), needed: true, help: end },
        { name: 'to', label: t('Receiver'), needed: true, help: end },
        { name: 'protocol', label: t('Protocol'), kind: 'select', needed: true, options: ['tcp', 'udp', 'icmp'] },
        { name: 'source', label: t('Source address') },
        { name: 'dest', label: t('Destination address') },
        { name: 'dport', label: t('Destination port'), kind: 'number', min: 0, max: 65535, when: hasPorts },
        {
            name: 'sport',
            label: t('Source port'),
            kind: 'number',
            min: 0,
            max: 65535,
            placeholder: '40000',
            when: hasPorts,
        },
    ];
}

/** Would this packet pass, and which rule decides? */
export function Simulate({ place }: { place: Place }) {
    const [values, setValues] = useState<Values>({
        node: place.node ?? nodes.value.find((row) => row.status === 'online')?.node ?? '',
        from: 'outside',
        to: place.kind === 'vm' ? `vm${place.vmid}` : 'host',
        protocol: 'tcp',
        dport: '22',
    });
    const [{ result, error }, setOutcome] = useState<{ result?: Result; error?: unknown }>({});
    const fields = fieldsOf(place);
    const errors = error instanceof ApiError ? error.errors : {};
    const submit = (event: Event) => {
        event.preventDefault();
        call(`GET /nodes/${values.node}/firewall/simulate`, entered(values, fields)).then(
            (data: Result) => setOutcome({ result: data }),
            (cause: unknown) => setOutcome({ error: cause }),
        );
    };
    const set = (name: string, value: string) => {
        setValues((old) => ({ ...old, [name]: value }));
        setOutcome({}); /* it was about another packet */
    };
    return (
        <div class="firewall-simulate">
            <Card title={t('Would this packet pass?')} icon="search">
                <form onSubmit={submit}>
                    <Fields fields={fields} values={values} set={set} errors={errors} />
                    {Object.keys(errors).length === 0 && <Problem error={error} />}
                    <Button type="submit" kind="primary">
                        {t('Check packet')}
                    </Button>
                </form>
            </Card>
            {result && (
                <Card title={t('Result')} icon="shield">
                    <p role="status" class="wrap">
                        <Verdict of={result} /> {t('decided by {reason}', { reason: because(result) })}
                    </p>
                    <Table
                        label={t('Filters on the way')}
                        rows={result.steps}
                        id={(step) => `${step.where} ${step.direction}`}
                        columns={[
                            {
                                key: 'where',
                                title: t('Filter'),
                                width: '8rem',
                                value: (step) => `${step.where} ${step.direction}`,
                            },
                            {
                                key: 'action',
                                title: t('Action'),
                                width: '7rem',
                                value: (step) => step.action,
                                cell: (step) => <Verdict of={step} />,
                            },
                            {
                                key: 'reason',
                                title: t('Reason'),
                                value: because,
                                cell: (step) => <span class="wrap">{because(step)}</span>,
                            },
                        ]}
                    />
                </Card>
            )}
        </div>
    );
}
