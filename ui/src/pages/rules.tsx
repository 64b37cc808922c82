import { useEffect, useState } from 'preact/hooks';
import { call } from '../api/call.ts';
import { nodesOf, parseFields, ruleText, separationOf, type RuleEntry } from '../core/rule.ts';
import { few } from '../core/text.ts';
import { ha, nodeNames, sidText } from '../live/store.ts';
import { Button, confirm } from '../parts/dialog.tsx';
import { asValues, openForm, unchanged, type Field, type Values } from '../parts/form.tsx';
import { Card, Show, useLoad } from '../parts/page.tsx';
import { Preflight } from '../parts/preflight.tsx';
import { State } from '../parts/status.tsx';
import { ACTIONS_COLUMN, Table } from '../parts/table.tsx';
import { t } from '../words/words.ts';

interface Rule {
    rule: string;
    type: string;
    resources?: string;
    nodes?: string;
    strict?: number;
    affinity?: string;
    scope?: string;
    disable?: number;
    comment?: string;
    errors?: unknown;
    digest?: string;
}

function complaints(errors: unknown): string[] {
    if (!errors) return [];
    if (typeof errors === 'string') return [errors];
    return Object.values(errors as object).flatMap((one) => complaints(one));
}

/** While a rule is written: what it would move, or which others it contradicts. */
function Preview({ values }: { values: Values }) {
    const text = ruleText(values as unknown as RuleEntry);
    const rule = text !== undefined && values.disable === '1' ? `${text} disable=1` : text;
    const [settled, setSettled] = useState(rule);
    useEffect(() => {
        const timer = setTimeout(() => setSettled(rule), 300);
        return () => clearTimeout(timer);
    }, [rule]);
    if (settled === undefined)
        return <p class="note">{t('What the rule would do is shown here as soon as it is complete.')}</p>;
    return <Preflight action="rule" id={settled} moves />;
}

function editRule(type: 'node-affinity' | 'resource-affinity', rule?: Rule): void {
    const services = ha.value
        .filter((row) => row.type === 'service')
        .map((row) => ({ value: row.sid!, text: sidText(row.sid!) }));
    const isNode = type === 'node-affinity';
    const fields: Field[] = [
        { name: 'rule', label: t('Name'), needed: true, fixed: !!rule },
        { name: 'resources', label: t('Resources'), kind: 'many', options: services, needed: true },
        ...(isNode
            ? [
                  {
                      name: 'affinity',
                      label: t('Affinity'),
                      kind: 'select' as const,
                      needed: true,
                      options: [
                          { value: 'positive', text: t('Prefer Nodes') },
                          { value: 'negative', text: t('Avoid Nodes') },
                      ],
                  },
                  {
                      name: 'avoided',
                      label: t('Nodes to avoid'),
                      kind: 'many' as const,
                      options: nodeNames.value,
                      needed: true,
                      when: (values: Values) => values.affinity === 'negative',
                  },
                  ...nodeNames.value.map((node): Field => ({
                      name: `node:${node}`,
                      label: t('Priority of {node}', { node }),
                      kind: 'select',
                      options: ['0', '1', '2', '3', '10', '50', '100', '1000'],
                      placeholder: t('not listed'),
                      small: true,
                      when: (values: Values) => values.affinity !== 'negative',
                  })),
                  {
                      name: 'strict',
                      label: t('Strict'),
                      kind: 'check' as const,
                      help: t('Never on an unlisted or avoided node. Otherwise such nodes are the last resort.'),
                  },
              ]
            : [
                  {
                      name: 'affinity',
                      label: t('Affinity'),
                      kind: 'select' as const,
                      needed: true,
                      options: [
                          { value: 'positive', text: t('Keep Together') },
                          { value: 'negative', text: t('Keep Separate') },
                      ],
                  },
                  {
                      name: 'domains',
                      label: t('Also by failure domain'),
                      kind: 'check' as const,
                      help: t('The VMs prefer different failure domains, above priority and load.'),
                      when: (values: Values) => values.affinity === 'negative',
                  },
                  {
                      name: 'strict',
                      label: t('Strict'),
                      kind: 'check' as const,
                      help: t('Never on the same node. Otherwise they share one if no other is left.'),
                      when: (values: Values) => values.affinity === 'negative',
                  },
              ]),
        { name: 'comment', label: t('Comment') },
        { name: 'disable', label: t('Disabled'), kind: 'check' },
    ];
    const shown = (one: Rule | undefined) => ({
        ...(isNode ? { affinity: 'positive' } : { strict: '1' }),
        ...asValues(one),
        order: '', // only the list has it, so it would look like another user's change
        ...(isNode && one?.affinity === 'negative'
            ? { avoided: (one.nodes ?? '').replace(/:0/g, '') }
            : parseFields(one?.nodes)),
        ...(one?.scope === 'domain' && { domains: '1' }),
    });
    const read = async () => shown((await call('GET /cluster/ha/rules/{rule}', { rule: rule!.rule })) as Rule);
    const digest = unchanged(read, shown(rule));
    openForm({
        title: rule
            ? t('Rule {name}', { name: rule.rule })
            : isNode
              ? t('New node affinity rule')
              : t('New resource affinity rule'),
        wide: true,
        fields,
        values: { type, affinity: 'negative', ...shown(rule) },
        preview: (values) => <Preview values={values} />,
        submit: async (values) => {
            const common = {
                type,
                rule: values.rule!,
                resources: values.resources,
                comment: values.comment || undefined,
                disable: values.disable === '1' || undefined,
            };
            const entry = values as unknown as RuleEntry;
            const separation = isNode ? {} : separationOf(entry);
            // A node that is not upgraded yet refuses the option, so it is sent only if it matters.
            const affinity = values.affinity === 'negative' || rule?.affinity ? values.affinity : undefined;
            const own = isNode
                ? { nodes: nodesOf(entry), strict: values.strict === '1', affinity: affinity as 'positive' | undefined }
                : { affinity: values.affinity as 'positive', ...separation };
            if (!rule) return call('POST /cluster/ha/rules', { ...common, ...own });
            const gone = [
                !values.comment && rule.comment && 'comment',
                values.disable !== '1' && rule.disable && 'disable',
                rule.scope && !separation.scope && 'scope',
                !isNode && rule.strict === 0 && separation.strict === undefined && 'strict',
            ]
                .filter(Boolean)
                .join(',');
            return call('PUT /cluster/ha/rules/{rule}', {
                ...common,
                ...own,
                delete: gone || undefined,
                digest: await digest({ ...values, nodes: nodesOf(entry) }),
            });
        },
    });
}

export function RuleList({ resource }: { resource?: string }) {
    const list = useLoad(
        () => call('GET /cluster/ha/rules', { resource }) as unknown as Promise<Rule[]>,
        [resource, ha.value.length],
        5000,
    );
    const remove = (rule: Rule) =>
        confirm({
            title: t('Remove rule {name}', { name: rule.rule }),
            text: t('VMs stay where they are until something else moves them.'),
            action: t('Remove'),
            danger: true,
            run: () => call('DELETE /cluster/ha/rules/{rule}', { rule: rule.rule }).then(list.reload),
        });
    const what = (rule: Rule) =>
        rule.type === 'node-affinity'
            ? `${rule.affinity === 'negative' ? t('not on') : t('on')} ${rule.nodes}${rule.strict ? ` (${t('strict')})` : ''}`
            : rule.affinity === 'positive'
              ? t('Keep Together')
              : [
                    t('Keep Separate'),
                    rule.scope === 'domain' && t('by failure domain'),
                    rule.strict === 0 && t('if possible'),
                ]
                    .filter(Boolean)
                    .join(', ');
    return (
        <Show of={list}>
            {(rows) => (
                <Table
                    label={t('HA affinity rules')}
                    rows={rows}
                    id={(row) => row.rule}
                    sort="state"
                    onOpen={(row) => editRule(row.type as 'node-affinity', row)}
                    empty={<p>{t('No rules: VMs go where there is room.')}</p>}
                    columns={[
                        {
                            key: 'state',
                            title: t('State'),
                            width: '9rem',
                            value: (row) => (complaints(row.errors).length > 0 ? 0 : row.disable ? 2 : 1),
                            cell: (row) => (
                                <State
                                    of={complaints(row.errors).length > 0 ? 'error' : row.disable ? 'disabled' : 'ok'}
                                    text={complaints(row.errors).length > 0 ? t('ignored') : undefined}
                                />
                            ),
                        },
                        { key: 'rule', title: t('Name'), width: '10rem', value: (row) => row.rule },
                        { key: 'what', title: t('Rule'), value: what },
                        {
                            key: 'resources',
                            title: t('Resources'),
                            value: (row) => row.resources,
                            cell: (row) => (
                                <>
                                    {few((row.resources ?? '').split(',').map(sidText))}
                                    {complaints(row.errors).map((text) => (
                                        <small key={text} class="wrong">
                                            {text}
                                        </small>
                                    ))}
                                </>
                            ),
                        },
                        { key: 'comment', title: t('Comment'), wide: true, value: (row) => row.comment ?? '' },
                        {
                            ...ACTIONS_COLUMN,
                            width: '6rem',
                            cell: (row) => (
                                <span class="row-actions">
                                    <Button
                                        kind="quiet"
                                        icon="edit"
                                        writes
                                        label={t('Edit {key}', { key: row.rule })}
                                        onClick={() => editRule(row.type as 'node-affinity', row)}
                                    />
                                    <Button
                                        kind="quiet"
                                        icon="trash"
                                        writes
                                        label={t('Remove {key}', { key: row.rule })}
                                        onClick={() => remove(row)}
                                    />
                                </span>
                            ),
                        },
                    ]}
                />
            )}
        </Show>
    );
}

export const HaRules = () => (
    <Card
        title={t('Affinity Rules')}
        icon="tag"
        actions={
            <>
                <Button icon="plus" writes onClick={() => editRule('node-affinity')}>
                    {t('Node rule')}
                </Button>
                <Button icon="plus" writes onClick={() => editRule('resource-affinity')}>
                    {t('Resource rule')}
                </Button>
            </>
        }
    >
        <RuleList />
    </Card>
);
