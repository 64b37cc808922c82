/** Property strings: "tank:vm-100-disk-0,size=8G,discard=on". The part without a key goes by `first`. */
export type Properties = Record<string, string>;

export function parseProperties(text: string | undefined, first = ''): Properties {
    const found: Properties = {};
    for (const part of String(text ?? '').split(',')) {
        const equals = part.indexOf('=');
        if (equals > 0) found[part.slice(0, equals)] = part.slice(equals + 1);
        else if (part !== '') found[first] = part;
    }
    return found;
}

export function formatProperties(properties: Record<string, string | undefined>, first = ''): string {
    const named = Object.entries(properties).filter(
        ([key, value]) => key !== first && value !== undefined && value !== '',
    );
    const begin = properties[first];
    return [...(begin ? [begin] : []), ...named.map(([key, value]) => `${key}=${value}`)].join(',');
}

/**
 * `changes` of the cluster's options, with each key that a property string loses in `delete`, as OPTION.KEY.
 * A key that the request does not name may be kept.
 */
export function namingRemovedKeys(changes: Properties, before: Record<string, unknown>): Properties {
    const deleted = changes.delete?.split(',') ?? [];
    const removed = [...Object.keys(changes), ...deleted].flatMap((name) => {
        const old = before[name];
        if (typeof old !== 'object' || old === null || Array.isArray(old)) return [];
        const wanted = parseProperties(changes[name], 'type');
        return Object.keys(old)
            .filter((key) => !(key in wanted))
            .map((key) => `${name}.${key}`);
    });
    return removed.length > 0 ? { ...changes, delete: [...deleted, ...removed].join(',') } : changes;
}

/** A network card: its model is a key whose value is the address: "virtio=BC:24:11:00:00:01,bridge=vmbr0". */
export const MODELS = ['virtio', 'e1000', 'e1000e', 'rtl8139', 'vmxnet3'];

export function parseNet(text: string): Properties {
    const found = parseProperties(text, 'model');
    const model = MODELS.find((name) => name in found);
    if (model !== undefined) {
        found.model = model;
        found.macaddr = found[model] ?? '';
        delete found[model];
    }
    return found;
}

export function formatNet({ model = 'virtio', macaddr, ...rest }: Record<string, string | undefined>): string {
    return [macaddr ? `${model}=${macaddr}` : model, formatProperties(rest)].filter((part) => part !== '').join(',');
}

/** The API wants SSH keys percent-encoded, so that several are one line; people do not. */
export const toStored = (name: string, value: string): string =>
    name === 'sshkeys' ? encodeURIComponent(value.trim()) : value;

export function fromStored(name: string, value: string): string {
    if (name !== 'sshkeys') return value;
    try {
        return decodeURIComponent(value);
    } catch {
        return value; /* written as it stands, with a percent sign */
    }
}

/** Values of efidisk0 and tpmstate0 that allocate a volume on @storage. */
export const newEfiDisk = (storage: string, secureBoot: boolean, format?: string): string =>
    formatProperties(
        { file: `${storage}:1`, efitype: '4m', 'pre-enrolled-keys': secureBoot ? '1' : undefined, format },
        'file',
    );
export const newTpmState = (storage: string, format?: string): string =>
    formatProperties({ file: `${storage}:1`, version: 'v2.0', format }, 'file');
