import { call } from '../api/call.ts';
import { joinProperties, splitProperties, type Schema, type Schemas } from '../core/schema.ts';
import { t } from '../words/words.ts';
import type { Field, Values } from './form.tsx';

/* Forms from the API's schemas: types, choices, limits, defaults and help come from the cluster. A page adds labels. */

interface Operation {
    requestBody?: { content: Record<string, { schema: { properties: Schemas } }> };
}
const loaded = new Map<string, Schemas>();

/** The parameters of a POST or PUT method: schemasOf('PUT /cluster/options'). */
export async function schemasOf(method: string): Promise<Schemas> {
    if (!loaded.has(method)) {
        const [verb = '', path = ''] = method.split(' ');
        const paths = (await call('GET /openapi', { path })).paths as Record<string, Record<string, Operation>>;
        const body = Object.values(paths[path]?.[verb.toLowerCase()]?.requestBody?.content ?? {})[0];
        loaded.set(method, body?.schema.properties ?? {});
    }
    return loaded.get(method)!;
}

/** A label, or whatever else differs from the schema. */
export type Hint = string | Partial<Field>;
export type Hints = Record<string, Hint>;

function kindOf(schema: Schema): Partial<Field> {
    if (schema['x-boolean'] && schema['x-default'] !== undefined)
        return { kind: 'check', on: schema['x-default'] === '1' };
    if (schema['x-boolean'])
        return {
            kind: 'select',
            options: [
                { value: '1', text: t('Yes') },
                { value: '0', text: t('No') },
            ],
        };
    if (schema.enum) return { kind: 'select', options: schema.enum };
    if (schema.type !== 'integer' && schema.type !== 'number') return {};
    return { kind: 'number', min: schema.minimum, max: schema.maximum, fraction: schema.type === 'number' };
}

export function fieldOf(name: string, schema: Schema, hint: Hint = name): Field {
    const standard = schema['x-default'];
    return {
        name,
        label: name,
        help: schema.description,
        placeholder: standard && schema.enum ? t('Default ({value})', { value: standard }) : standard,
        ...kindOf(schema),
        ...(typeof hint === 'string' ? { label: hint } : hint),
    };
}

/** Fields for the parameters in @hints, in that order; one that this cluster does not know is left out. */
export const fieldsOf = (schemas: Schemas, hints: Hints): Field[] =>
    Object.entries(hints).flatMap(([name, hint]) => (schemas[name] ? [fieldOf(name, schemas[name], hint)] : []));

/** Several fields that make up the value of one parameter. */
export interface Compound {
    fields: Field[];
    values: Values;
    join: (values: Values) => string;
}

export interface Parts {
    /** the keys that are shown first; the others are behind "More options" */
    hints: Hints;
    /** keys without a field: they keep their values */
    hidden?: readonly string[];
    /** every key is shown at once */
    all?: boolean;
    /** the default key is written with its name */
    named?: boolean;
}

/** A property string as one field for each key. The fields are named "@name.KEY". */
export function compoundOf(name: string, schema: Schema, text: string, parts: Parts): Compound {
    const properties = schema['x-properties'] ?? [];
    const now = splitProperties(properties, text);
    const more = `${name}:more`;
    const build = (key: string): Field[] =>
        properties
            .filter((one) => one.name === key && !parts.hidden?.includes(key))
            .map((one) => ({ ...fieldOf(key, one, parts.hints[key]), name: `${name}.${key}` }));
    const first = Object.keys(parts.hints).flatMap(build);
    const rest = properties.flatMap((one) => (one.name in parts.hints ? [] : build(one.name)));
    const keyOf = (field: Field) => field.name.slice(name.length + 1);
    const initial = (field: Field) => now[keyOf(field)] ?? (field.kind === 'check' ? String(Number(!!field.on)) : '');
    const all = [...first, ...rest];
    const folded: Field[] = [
        { name: more, label: t('More options'), kind: 'check' },
        ...rest.map((field) => ({ ...field, when: (values: Values) => values[more] === '1' })),
    ];
    return {
        fields: parts.all || rest.length === 0 ? all : [...first, ...folded],
        values: {
            ...Object.fromEntries(all.map((field) => [field.name, initial(field)])),
            [more]: String(Number(rest.some((field) => keyOf(field) in now))),
        },
        join: (values) => {
            const changed: Values = {};
            for (const field of all) {
                const value = (field.when?.(values) ?? true) ? (values[field.name] ?? initial(field)).trim() : '';
                if (value.includes(','))
                    throw new Error(t('{field} must not contain a comma.', { field: field.label }));
                if (value !== initial(field)) changed[keyOf(field)] = value;
            }
            if (Object.keys(changed).length === 0) return text;
            for (const { name: key, required, 'x-default': standard } of properties)
                if (required && standard !== undefined && !(key in now)) changed[key] ??= standard;
            return joinProperties(properties, text, changed, parts.named);
        },
    };
}

/** "Label: value" for each key of a property string. */
export function summaryOf(schema: Schema, text: string, { hints }: Parts): string {
    const properties = schema['x-properties'] ?? [];
    return Object.entries(splitProperties(properties, text))
        .map(([key, value]) => {
            const property = properties.find((one) => one.name === key) ?? {};
            const shown = (property as Schema)['x-boolean'] ? (value === '1' ? t('Yes') : t('No')) : value;
            return `${fieldOf(key, property, hints[key]).label}: ${shown}`;
        })
        .join(' · ');
}
