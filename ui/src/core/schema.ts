import { formatProperties, parseProperties } from './properties.ts';

/** A parameter in GET /openapi. */
export interface Schema {
    type?: string;
    description?: string;
    enum?: string[];
    minimum?: number;
    maximum?: number;
    'x-boolean'?: boolean;
    'x-default'?: string;
    'x-properties'?: Property[];
}
/** A key of a property string. */
export interface Property extends Schema {
    name: string;
    required: boolean;
    'default-key': boolean;
}
export type Schemas = Record<string, Schema>;
type Values = Record<string, string>;

/** The schema of "net3" is listed as "net[n]". */
export const schemaFor = (schemas: Schemas, key: string): Schema =>
    schemas[key] ?? schemas[key.replace(/\d+$/, '[n]')] ?? {};

const defaultKey = (properties: readonly Property[]): string =>
    properties.find((one) => one['default-key'])?.name ?? '';

/** The keys of @text, with booleans as 0 and 1. */
export function splitProperties(properties: readonly Property[], text: string): Values {
    const found = parseProperties(text, defaultKey(properties));
    for (const { name } of properties.filter((one) => one['x-boolean'] && one.name in found))
        found[name] = /^(1|on|yes|true)$/i.test(found[name]!) ? '1' : '0';
    return found;
}

/** @text with @changed keys; an empty one is removed. Keys that the schema does not list are kept. */
export function joinProperties(properties: readonly Property[], text: string, changed: Values, named = false): string {
    return formatProperties({ ...splitProperties(properties, text), ...changed }, named ? '' : defaultKey(properties));
}

/** The devices of the option `boot`, in order. */
export const bootDevices = (text: string): string[] =>
    (parseProperties(text, 'legacy').order ?? '').split(';').filter((device) => device !== '');
