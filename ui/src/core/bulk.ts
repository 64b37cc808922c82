/** What the log of a bulk task reports about one VM. */
export interface BulkResult {
    state: 'busy' | 'ok' | 'requested' | 'warn' | 'error';
    why?: string;
    /** of the VM's own task, whose log has the warnings */
    upid?: string;
}

/** The lines are those of src/api/bulk.c. A VM that none of them names has not had its turn. */
export function bulkResults(lines: readonly string[]): Map<number, BulkResult> {
    const results = new Map<number, BulkResult>();
    const tasks = new Map<string, string>();
    for (const line of lines) {
        const [, warning, vmid, text = ''] = /^(WARN: |skipping )?VM (\d+)(?: on [^\s:]+)?:? (.*)$/.exec(line) ?? [];
        if (vmid === undefined) continue;
        if (text.startsWith('UPID:')) tasks.set(vmid, text);
        if (text.startsWith('WARNINGS')) results.set(Number(vmid), { state: 'warn', upid: tasks.get(vmid) });
        else if (warning) results.set(Number(vmid), { state: 'error', why: text });
        else if (text === 'requested from HA') results.set(Number(vmid), { state: 'requested' });
        else results.set(Number(vmid), { state: text.startsWith('UPID:') ? 'busy' : 'ok' });
    }
    return results;
}
