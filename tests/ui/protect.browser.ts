import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { go, inspect, journey, logIn, on } from './browser.ts';

/* Protect, on a VM's page and in Create VM. */

const press = (it: Page, name: string) => it.getByRole('dialog').getByRole('button', { name, exact: true }).click();
const shows = (it: Page, text: RegExp) => it.getByRole('dialog').getByText(text).first().waitFor();

journey('the dialog names what prevents a recovery', async (it) => {
    on('node2', 'qm', 'create', '100', '--name', 'db', '--memory', '32', '--virtio0', 'local:0.01,replicate=0');
    await logIn(it);
    await go(it, '/guest/100/ha');
    await it.getByRole('button', { name: 'Protect it' }).click();
    await shows(it, /replicate=0/);
    await inspect(it, 'protect-refused');
    await press(it, 'Cancel');
});

journey('it shows the plan, and the task carries it out', async (it) => {
    on('node2', 'qm', 'set', '100', '--virtio0', 'local:100/vm-100-disk-0.raw');
    await it.getByRole('button', { name: 'Protect it' }).click();
    await it.getByRole('dialog').getByLabel('Replicate to').selectOption('node3');
    await it.getByRole('dialog').getByLabel('Synchronous').check();
    await shows(it, /restarts on node3 and loses no completed write/);
    await inspect(it, 'protect-plan');
    await press(it, 'Protect');
    await shows(it, /VM 100 stays stopped, and is protected/);
    await press(it, 'Close');
    assert.match(on('node2', 'cat', '/etc/pve/replication.cfg'), /target node3[^]*sync 1/);
});

journey('Create VM replicates a local disk by itself', async (it) => {
    await it.getByRole('button', { name: 'Create VM' }).click();
    await it.getByRole('dialog').getByLabel('VM ID').fill('101');
    await press(it, 'Disks');
    await it.getByRole('dialog').locator('[name=storage]').selectOption('local');
    await it.getByRole('dialog').getByLabel('Size (GiB)').fill('1');
    await press(it, 'Memory');
    await it.getByLabel(/^Memory \(MiB\)/).fill('64');
    await press(it, 'Skip to the end');
    await press(it, 'Create');
    await shows(it, /VM 101 is protected/);
    await inspect(it, 'protect-created');
    assert.match(on('node1', 'ha-manager', 'what-if', '--fail', 'node1'), /vm:101 .*\(recover\)/);
});

journey('Protect in the list of VMs runs the same task for each', async (it) => {
    on('node2', 'qm', 'create', '102', '--memory', '32', '--virtio0', 'local:0.01,replicate=0');
    on('node3', 'qm', 'create', '103', '--memory', '32', '--virtio0', 'local:0.01');
    on('node3', 'sh', '-c', 'mkdir -p /var/lib/vz/template/iso && truncate -s 1M /var/lib/vz/template/iso/setup.iso');
    on('node3', 'qm', 'set', '103', '--ide2', 'local:iso/setup.iso,media=cdrom');
    await it.keyboard.press('Escape');
    await go(it, '/dc/guests');
    for (const vmid of [102, 103]) await it.getByLabel(`Select qemu/${vmid}`).check();
    await it.getByRole('main').getByRole('button', { name: 'Protect' }).click();
    await press(it, 'Protect by HA');
    await shows(it, /2 of 2 done, 1 failed/);
    await shows(it, /is ejected/);
    await inspect(it, 'protect-bulk');
    await shows(it, /replicate=0/);
    assert.match(on('node1', 'cat', '/etc/pve/replication.cfg'), /103-0/);
    assert.deepEqual(on('node1', 'ha-manager', 'config').match(/vm:10[23]/g), ['vm:103']);
});
