/** What the log of a bulk task reports about one VM. */
export interface BulkResult {
    state: 'busy' | 'ok' | 'error';
    why?: string;
}

/** The lines are those of src/api/bulk.c. A VM that none of them names has not had its turn. */
export function bulkResults(lines: readonly string[]): Map<number, BulkResult> {
    const results = new Map<number, BulkResult>();
    for (const line of lines) {
        const [, warning, vmid, text = ''] = /^(WARN: |skipping )?VM (\d+)(?: on [^\s:]+)?:? (.*)$/.exec(line) ?? [];
        if (vmid === undefined) continue;
        if (warning && !text.startsWith('WARNINGS')) results.set(Number(vmid), { state: 'error', why: text });
        else results.set(Number(vmid), { state: text.startsWith('UPID:') ? 'busy' : 'ok' });
    }
    return results;
}
