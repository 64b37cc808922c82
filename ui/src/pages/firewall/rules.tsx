import { useRef } from 'preact/hooks';
import { attempt, call } from '../../api/call.ts';
import { bytes } from '../../core/text.ts';
import { Button, openProblem } from '../../parts/dialog.tsx';
import { asValues, changes, entered, openForm, type Field, type Values } from '../../parts/form.tsx';
import { Icon } from '../../parts/icon.tsx';
import { Show, useLoad } from '../../parts/page.tsx';
import { ACTIONS_COLUMN, Table, type Column } from '../../parts/table.tsx';
import { t } from '../../words/words.ts';
import {
    change,
    CLUSTER,
    confirmRemoval,
    LOG_LEVELS,
    Remark,
    revision,
    RowActions,
    useFirewall,
    type Errors,
    type Place,
} from './place.tsx';

interface Rule {
    pos: number;
    enable: number;
    type: string;
    action: string;
    macro?: string;
    iface?: string;
    source?: string;
    dest?: string;
    proto?: string;
    dport?: string;
    sport?: string;
    'icmp-type'?: string;
    log?: string;
    comment?: string;
    packets?: number;
    bytes?: number;
    /** of a broken rule */
    text?: string;
    errors?: Errors;
    digest: string;
}

const COUNTERS_EVERY_MS = 10_000;

const service = (rule: Rule) =>
    [rule.macro, rule.proto, rule['icmp-type'], rule.dport, rule.sport && t('from port {port}', { port: rule.sport })]
        .filter(Boolean)
        .join(' ');

const matchColumns = <Row extends Rule>(): Column<Row>[] => [
    { key: 'type', title: t('Direction'), width: '4rem', value: (rule) => rule.type.toUpperCase() },
    { key: 'action', title: t('Action'), width: '5rem', value: (rule) => rule.action },
    { key: 'service', title: t('Service'), value: (rule) => service(rule) || undefined },
    { key: 'source', title: t('Source'), value: (rule) => rule.source },
    { key: 'dest', title: t('Destination'), wide: true, value: (rule) => rule.dest },
    { key: 'iface', title: t('Interface'), width: '4rem', wide: true, value: (rule) => rule.iface },
    {
        key: 'comment',
        title: t('Comment'),
        wide: true,
        value: (rule) => rule.comment,
        cell: (rule) => <Remark of={rule} />,
    },
];

const interfaceField = (place: Place): Field => ({
    name: 'iface',
    label: t('Interface'),
    placeholder: t('any'),
    help: place.kind === 'vm' ? 'net0' : 'vmbr0',
});

const commonFields = (): Field[] => [
    { name: 'enable', label: t('Enabled'), kind: 'check' },
    { name: 'comment', label: t('Comment') },
];

async function groupFields(place: Place): Promise<Field[]> {
    const options = (await call('GET /cluster/firewall/groups')).map((row) => row.group);
    return [
        { name: 'action', label: t('Security group'), kind: 'select', needed: true, options },
        interfaceField(place),
        ...commonFields(),
    ];
}

const NAMES_SHOWN = 8;

async function ruleFields(place: Place, inGroup: boolean): Promise<Field[]> {
    const [macros, refs] = await Promise.all([
        call('GET /cluster/firewall/macros'),
        attempt(`GET ${place.kind === 'vm' ? place.api : CLUSTER}/refs`) as Promise<{ ref: string }[] | undefined>,
    ]);
    const names = (refs ?? []).slice(0, NAMES_SHOWN).map(({ ref }) => ref);
    const address = { placeholder: t('any'), help: ['192.0.2.0/24', ...names].join(' · ') };
    const isIcmp = (values: Values) => /icmp|^(1|58)$/i.test(values.proto ?? '');
    return [
        {
            name: 'type',
            label: t('Direction'),
            kind: 'select',
            needed: true,
            options: ['in', 'out', ...(place.kind === 'vm' ? [] : ['forward'])],
        },
        { name: 'action', label: t('Action'), kind: 'select', needed: true, options: ['ACCEPT', 'DROP', 'REJECT'] },
        {
            name: 'macro',
            label: t('Macro'),
            kind: 'select',
            placeholder: t('none'),
            options: macros.map(({ macro, descr }) => ({ value: macro, text: `${macro}: ${descr}` })),
        },
        { name: 'proto', label: t('Protocol'), placeholder: t('any'), help: 'tcp · udp · icmp · icmpv6' },
        { name: 'dport', label: t('Destination port'), placeholder: t('any'), help: '80,443,6660:6669' },
        {
            name: 'icmp-type',
            label: t('ICMP type'),
            placeholder: t('any'),
            help: 'echo-request',
            when: (values) => isIcmp(values) || !!values['icmp-type'],
        },
        { name: 'source', label: t('Source'), ...address },
        { name: 'sport', label: t('Source port'), placeholder: t('any') },
        { name: 'dest', label: t('Destination'), ...address },
        ...(inGroup ? [] : [interfaceField(place)]),
        { name: 'log', label: t('Log level'), kind: 'select', options: LOG_LEVELS, placeholder: 'nolog' },
        ...commonFields(),
    ];
}

/** @group: the security group whose rules are shown instead of the place's own. */
export function Rules({ place, group }: { place: Place; group?: string }) {
    const path = group ? `${CLUSTER}/groups/${group}` : `${place.api}/rules`;
    /* Counters come from every node, so the rules do not wait for them. */
    const list = useFirewall<Rule[]>(path);
    const counted = useFirewall<Rule[]>(path, { counters: 1 }, COUNTERS_EVERY_MS).data;
    const dragged = useRef<Rule | undefined>(undefined);

    const open = async (type: string, rule?: Rule) => {
        const fields = type === 'group' ? await groupFields(place) : await ruleFields(place, !!group);
        const { digest, pos } = rule ?? {};
        openForm({
            title: rule ? t('Rule {n}', { n: pos }) : type === 'group' ? t('Insert a security group') : t('New rule'),
            action: rule ? undefined : t('Add'),
            intro: rule?.text && <code class="wrap">{rule.text}</code>,
            fields,
            values: rule ? asValues(rule) : { type, action: type === 'group' ? '' : 'ACCEPT', enable: '1' },
            submit: (values, initial) => {
                const all = { type, ...entered(values, fields) };
                return rule
                    ? change(`PUT ${path}/${pos}`, { ...changes(values, initial), ...all, digest })
                    : change(`POST ${path}`, all);
            },
        });
    };
    const edit = (rule: Rule) => void open(rule.type, rule).catch(openProblem);
    const update = (rule: Rule, params: Record<string, number>) =>
        void change(`PUT ${path}/${rule.pos}`, { ...params, digest: rule.digest }).catch(openProblem);
    const move = (rule: Rule, to: number) => update(rule, { moveto: to > rule.pos ? to + 1 : to });
    const remove = (rule: Rule) =>
        confirmRemoval(
            t('Rule {n}', { n: rule.pos }),
            rule.text ?? [rule.type.toUpperCase(), rule.action, service(rule), rule.source].filter(Boolean).join(' '),
            `${path}/${rule.pos}`,
            { digest: rule.digest },
        );
    const drop = (event: DragEvent) => {
        const target = (event.target as HTMLElement).closest('tr')?.querySelector<HTMLElement>('[data-pos]');
        const to = Number(target?.dataset.pos);
        event.preventDefault();
        if (dragged.current && target && to !== dragged.current.pos) move(dragged.current, to);
    };
    const counters = (rule: Rule) => (counted?.[rule.pos]?.digest === rule.digest ? counted[rule.pos] : undefined);

    const columns = (count: number): Column<Rule>[] => [
        {
            key: 'pos',
            title: '#',
            width: '7rem',
            value: (rule) => rule.pos,
            cell: (rule) => (
                <span class="rule-order">
                    <span
                        draggable
                        data-pos={rule.pos}
                        title={t('Drag to reorder')}
                        onDragStart={() => (dragged.current = rule)}
                        onDragEnd={() => (dragged.current = undefined)}
                    >
                        <Icon name="menu" /> {rule.pos}
                    </span>
                    <Button
                        kind="quiet"
                        icon="down"
                        class="upward"
                        writes
                        off={rule.pos === 0 && t('These are the first')}
                        label={t('Move rule {n} up', { n: rule.pos })}
                        onClick={() => move(rule, rule.pos - 1)}
                    />
                    <Button
                        kind="quiet"
                        icon="down"
                        writes
                        off={rule.pos === count - 1 && t('These are the last')}
                        label={t('Move rule {n} down', { n: rule.pos })}
                        onClick={() => move(rule, rule.pos + 1)}
                    />
                </span>
            ),
        },
        {
            key: 'enable',
            title: t('On'),
            width: '2rem',
            value: (rule) => rule.enable,
            cell: (rule) => (
                <input
                    type="checkbox"
                    aria-label={t('Rule {n} is enabled', { n: rule.pos })}
                    checked={rule.enable === 1}
                    onClick={(event) => {
                        event.preventDefault(); /* it shows what is saved */
                        update(rule, { enable: 1 - rule.enable });
                    }}
                />
            ),
        },
        ...matchColumns(),
        { key: 'log', title: t('Log'), width: '3rem', wide: true, value: (rule) => rule.log },
        {
            key: 'packets',
            title: t('Packets'),
            width: '4rem',
            numeric: true,
            value: (rule) => counters(rule)?.packets,
            cell: (rule) => <span title={bytes(counters(rule)?.bytes)}>{counters(rule)?.packets ?? '–'}</span>,
        },
        {
            ...ACTIONS_COLUMN,
            width: '6rem',
            cell: (rule) => (
                <RowActions name={t('Rule {n}', { n: rule.pos })} edit={() => edit(rule)} remove={() => remove(rule)} />
            ),
        },
    ];
    return (
        <>
            <div class="toolbar">
                <Button icon="plus" writes onClick={() => void open('in').catch(openProblem)}>
                    {t('Add rule')}
                </Button>
                {!group && (
                    <Button icon="list" writes onClick={() => void open('group').catch(openProblem)}>
                        {t('Insert a security group')}
                    </Button>
                )}
                <span class="muted">{t('The first rule that matches decides.')}</span>
            </div>
            <Show of={list}>
                {(rules) => (
                    <div onDragOver={(event) => dragged.current && event.preventDefault()} onDrop={drop}>
                        <Table
                            label={t('Rules')}
                            rows={rules}
                            id={(rule) => String(rule.pos)}
                            onOpen={edit}
                            empty={<p>{t('No rules.')}</p>}
                            columns={columns(rules.length)}
                        />
                    </div>
                )}
            </Show>
        </>
    );
}

interface EffectiveRule extends Rule {
    from: string;
}

/** The enabled rules of @path, each group replaced by its rules if the user may read them. */
async function flattened(path: string, from: string): Promise<EffectiveRule[]> {
    const enabled = (rules: Rule[]) => rules.filter((rule) => rule.enable === 1);
    const expand = async (rule: Rule): Promise<EffectiveRule[]> => {
        const isGroup = rule.type === 'group' && !rule.errors;
        const inner: Rule[] | undefined = isGroup ? await attempt(`GET ${CLUSTER}/groups/${rule.action}`) : undefined;
        if (!inner) return [{ ...rule, from }];
        const group = t('group {name}', { name: rule.action });
        return enabled(inner).map((one) => ({ ...one, iface: rule.iface, from: `${from}, ${group}` }));
    };
    return (await Promise.all(enabled(await call(`GET ${path}/rules`)).map(expand))).flat();
}

/** The rules that judge the packets of a node or a VM, in their order. */
export function EffectiveRules({ place }: { place: Place }) {
    const list = useLoad(async () => {
        const own = await flattened(place.api, place.kind === 'vm' ? `VM ${place.vmid}` : place.node!);
        const rules = place.kind === 'vm' ? own : [...own, ...(await flattened(CLUSTER, t('Datacenter')))];
        return rules
            .filter((rule) => place.kind !== 'vm' || rule.type !== 'forward')
            .map((rule, pos) => ({ ...rule, pos }));
    }, [place.api, revision.value]);
    return (
        <Show of={list}>
            {(rules) => (
                <>
                    <p class="note">{t('A packet that none of these rules matches gets the policy in the options.')}</p>
                    <Table
                        label={t('Effective rules')}
                        rows={rules}
                        id={(rule) => String(rule.pos)}
                        empty={<p>{t('No rules.')}</p>}
                        columns={[
                            { key: 'from', title: t('Defined in'), value: (rule) => rule.from },
                            ...matchColumns<EffectiveRule>(),
                        ]}
                    />
                </>
            )}
        </Show>
    );
}
