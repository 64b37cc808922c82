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

journey('the history has a filter, and its buttons fit on a phone', async (it) => {
    await it.keyboard.press('Escape');
    await go(it, '/dc/changes');
    const other = it.getByRole('row', { name: /PUT \/cluster\/options/ }).first();
    await other.waitFor();
    await it.getByRole('searchbox', { name: 'Filter changes' }).fill('ROOT qemu-server/100');
    await other.waitFor({ state: 'detached' });
    await it.getByRole('row', { name: /qm create|qmcreate/ }).waitFor();
    await inspect(it, 'config-history-filter');
    await it.setViewportSize({ width: 390, height: 844 });
    const box = await it.getByRole('button', { name: 'Revert' }).first().boundingBox();
    await it.setViewportSize({ width: 1440, height: 900 });
    assert.ok(box && box.x + box.width <= 390, 'the button is on the screen');
});

journey('a lock that was left behind is removed', async (it) => {
    on('node1', 'qm', 'set', '100', '--lock', 'backup');
    await go(it, '/guest/100');
    await it.getByRole('button', { name: 'Unlock' }).click();
    await inspect(it, 'unlock');
    await it.getByRole('dialog').getByRole('button', { name: 'Unlock' }).click();
    await eventually('the lock is gone', () => !on('node1', 'qm', 'config', '100').includes('lock:'));
});

journey('a failed download of the package lists is shown', async (it) => {
    for (const directory of ['/etc/apt', '/var/lib/apt', '/var/cache/apt'])
        on('node1', 'mount', '-t', 'tmpfs', 'apt', directory);
    on('node1', 'sh', '-c', 'echo "deb copy:/missing ./" > /etc/apt/sources.list');
    await go(it, '/dc/updates');
    await it.getByRole('button', { name: 'Download the package lists' }).click();
    await it
        .getByText(/cannot download all package lists/)
        .first()
        .waitFor();
    await inspect(it, 'package-lists');
    on('node1', 'umount', '/etc/apt', '/var/lib/apt', '/var/cache/apt');
});

journey('the events of a VM and the summary, also in German', async (it) => {
    await it.keyboard.press('Escape');
    await go(it, '/guest/100/tasks');
    await it.getByRole('row', { name: /Revision \d+: nodes\/node1\/qemu-server\/100.conf/ }).first().waitFor();
    const events = it.getByRole('region', { name: 'Events' });
    await events.getByRole('button', { name: 'Create 100' }).waitFor();
    assert.equal(await events.getByText('datacenter.cfg').count(), 0);
    await inspect(it, 'vm-events');
    // The hosts have this machine's uptime, and a boot within the period is an outage.
    await go(it, '/dc/summary?since=5m');
    await it.getByText('No outage is recorded in this period.').waitFor();
    on('node1', 'sh', '-ec', 'qm start 100; kill -KILL "$(cat /run/qemu-server/100.pid)"');
    await eventually('the crash is recorded', () => on('node1', 'pvecm', 'events').includes('notice'));
    on('node1', 'qm', 'start', '100');
    await it.getByLabel('Period').selectOption('Last 12 hours');
    const crash = it.getByRole('region', { name: 'QEMU crashed on node1' });
    await crash.getByRole('row', { name: /100 restarted \d+s none/ }).waitFor();
    await it.getByRole('region', { name: 'Backups' }).getByText('0 / 1').waitFor();
    await inspect(it, 'summary');
    await it.getByRole('link', { name: 'Failed tasks: 1' }).click();
    await events.getByText(/cannot download all package lists/).waitFor();
    assert.equal(await events.getByText('Create 100').count(), 0);
    await it.evaluate(() => localStorage.setItem('quorate-language', 'de'));
    await it.reload();
    await it.getByRole('button', { name: 'Nur Probleme' }).click();
    await it.getByRole('row', { name: /Konfiguration.*datacenter\.cfg/ }).first().waitFor();
    await inspect(it, 'events-de');
});
