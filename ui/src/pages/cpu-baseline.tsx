import { attempt, call } from '../api/call.ts';
import { Card, Show, useLoad } from '../parts/page.tsx';
import { Table } from '../parts/table.tsx';
import { t } from '../words/words.ts';

interface NodeCpu {
    node: string;
    counted: number;
    vendor?: string;
    model?: string;
    lacking?: string;
}

/** The best CPU model that all nodes can run; undefined while it is unknown. */
export const commonCpuModel = async (): Promise<string | undefined> =>
    (await attempt('GET /cluster/qemu/cpu-baseline'))?.model;

export const commonCpuText = (model?: string): string | undefined =>
    model && t('The best CPU model that all nodes can run is {model}.', { model });

function remark(row: NodeCpu): string {
    if (row.counted) return row.lacking ?? '';
    return row.vendor ? t('Not counted: no KVM') : t('Not counted: offline, or its CPU is unknown');
}

export function CpuBaseline() {
    const baseline = useLoad(() => call('GET /cluster/qemu/cpu-baseline'), [], 60_000);
    return (
        <Card title={t('CPU models')} icon="cpu">
            <Show of={baseline}>
                {({ model, nodes }) => (
                    <>
                        <p>{commonCpuText(model)}</p>
                        <Table
                            label={t('CPU models')}
                            rows={nodes as unknown as NodeCpu[]}
                            id={(row) => row.node}
                            sort="node"
                            columns={[
                                { key: 'node', title: t('Node'), value: (row) => row.node },
                                { key: 'vendor', title: t('Vendor'), value: (row) => row.vendor ?? '' },
                                { key: 'model', title: t('Best model'), value: (row) => row.model ?? '' },
                                { key: 'lacking', title: t('Missing features'), wide: true, value: remark },
                            ]}
                        />
                    </>
                )}
            </Show>
        </Card>
    );
}
