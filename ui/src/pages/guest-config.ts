import { call } from '../api/call.ts';
import { t } from '../words/words.ts';

/* Digests for changes to a VM that rely on what a page shows. */

export interface Pending {
    key: string;
    value?: string | number;
    pending?: string | number;
    delete?: number;
}
interface Where {
    node: string;
    vmid: number;
}

const SLOTS: Record<string, number> = {
    scsi: 31,
    virtio: 16,
    sata: 6,
    ide: 4,
    net: 32,
    serial: 4,
    hostpci: 16,
    usb: 14,
};

/** The digest is read first, so a change between the two requests makes the server refuse it. */
async function readNow(where: Where): Promise<{ digest: string; rows: Pending[] }> {
    const { digest } = await call('GET /nodes/{node}/qemu/{vmid}/config', where);
    const rows = (await call('GET /nodes/{node}/qemu/{vmid}/pending', where)) as Pending[];
    return { digest: String(digest), rows };
}

/** The parameters that add a device in the first slot of @bus that is free now. */
export async function addition(where: Where, bus: string, value: string): Promise<Record<string, string>> {
    const { digest, rows } = await readNow(where);
    const keys = Array.from({ length: SLOTS[bus] ?? 1 }, (_, n) => `${bus}${n}`);
    const key = keys.find((one) => !rows.some((row) => row.key === one));
    if (key === undefined) throw new Error(t('The VM has no free slot of the type {bus}.', { bus }));
    return { [key]: value, digest };
}

/** The digest for an action on @shown. Throws, after @reload, if that setting has changed since it was shown. */
export async function digestIfCurrent(where: Where, shown: Pending, reload: () => void): Promise<string> {
    const { digest, rows } = await readNow(where);
    const now = rows.find((row) => row.key === shown.key);
    if (now && now.value === shown.value && now.pending === shown.pending && now.delete === shown.delete) return digest;
    reload();
    throw new Error(t('It was changed meanwhile, to: {value}', { value: now?.pending ?? now?.value ?? t('nothing') }));
}
