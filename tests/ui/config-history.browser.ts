import assert from 'node:assert/strict';
import { eventually, go, inspect, journey, logIn, on } from './browser.ts';

journey('a change of a VM is shown as a diff and reverted', async (it) => {
    on('node1', 'qm', 'create', '100', '--memory', '32');
    on('node1', 'qm', 'set', '100', '--memory', '64');
    await logIn(it);
    await go(it, '/guest/100/changes');
    const row = it.getByRole('row', { name: /qm set|qmconfig/ });
    await row.getByRole('button', { name: 'Diff' }).click();
    await it.getByText('+memory: 64').waitFor();
    await inspect(it, 'config-history');
    const revert = it.getByRole('dialog').getByRole('button', { name: 'Revert', exact: true });
    await revert.click();
    await it.getByText('+memory: 32').waitFor();
    assert.match(on('node1', 'qm', 'config', '100'), /memory: 64/);
    await revert.click();
    await eventually('the memory is back', () => on('node1', 'qm', 'config', '100').includes('memory: 32'));
    await it.getByRole('row', { name: /POST \/cluster\/revisions/ }).waitFor();
});

journey('the datacenter lists all changes, and explains a conflict', async (it) => {
    on('node1', 'pvesh', 'set', '/cluster/options', '--keyboard', 'de');
    on('node1', 'sed', '-i', 's/: de/: fr/', '/etc/pve/datacenter.cfg');
    await go(it, '/dc/changes');
    const row = it.getByRole('row', { name: /PUT \/cluster\/options/ }).first();
    await row.getByRole('button', { name: 'Revert' }).click();
    await it.getByText(/a later change of .* conflicts/).waitFor();
});
