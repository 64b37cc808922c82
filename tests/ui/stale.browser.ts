import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { eachForItself, go, isAccessible, journey, logIn, on, shoot } from './browser.ts';

/* Pages that others have made stale, and actions that must not depend on the tab that began them. */
eachForItself();

const sh = (script: string) => on('node1', 'sh', '-ec', script);
const press = (it: Page, name: string) => it.getByRole('dialog').getByRole('button', { name, exact: true }).click();
const eventually = (condition: string) =>
    sh(`for i in $(seq 240); do if ${condition}; then exit 0; fi; sleep 0.25; done; exit 1`);

journey('a new disk takes a slot that is free now', async (it) => {
    sh('qm create 100 --memory 32 --scsi0 shared:1; qm create 101 --memory 32');
    await logIn(it);
    await go(it, '/guest/100/hardware');
    await it.getByText('vm-100-disk-0').waitFor();
    await it.getByRole('button', { name: 'Add', exact: true }).click();
    await it.getByRole('menuitem', { name: 'Hard disk' }).click();
    await it.getByRole('dialog').getByLabel('Storage').first().selectOption('shared');
    await it.getByRole('dialog').getByLabel('Size (GiB)').fill('1');
    sh('qm set 100 --scsi1 shared:2');
    await press(it, 'Add');
    await it.getByText('Hard disk (scsi2)').waitFor();
    assert.match(sh('qm config 100'), /^scsi1: .*vm-100-disk-1/m);
});

journey('an unused disk is not deleted once its key names another volume', async (it) => {
    sh('qm set 100 --delete scsi1');
    await it.reload();
    await it.getByRole('button', { name: 'More about unused0' }).click();
    await it.getByRole('menuitem', { name: 'Remove' }).click();
    sh('qm set 100 --scsi1 shared:100/vm-100-disk-1.raw; qm set 100 --delete scsi2');
    await press(it, 'Remove');
    await it.getByText(/changed meanwhile, to: .*vm-100-disk-2/).waitFor();
    await press(it, 'Cancel');
    assert.match(sh('pvesm list shared'), /vm-100-disk-2/);
});

journey('a cluster option that was changed meanwhile is reported before it is replaced', async (it) => {
    await go(it, '/dc/options');
    await it.getByRole('button', { name: 'Edit Cluster resource scheduling' }).click();
    await it.getByRole('dialog').getByLabel('Scheduler').selectOption('static');
    sh('pvesh set /cluster/options --crs ha=dynamic');
    await press(it, 'Save');
    await it.getByText(/changed meanwhile, to: ha=dynamic/).waitFor();
    await press(it, 'Save');
    eventually('grep -q ha=static /etc/pve/datacenter.cfg');
});

journey('many VMs are started and put under HA by one task each', async (it) => {
    await go(it, '/dc/guests');
    for (const [button, action, failed] of [
        ['Start', 'Start', 0],
        ['Protect', 'Protect by HA', 2],
    ] as const) {
        await it.getByLabel('Select all').check();
        await it.getByRole('main').getByRole('button', { name: button }).first().click();
        await press(it, action);
        await it.getByText(`2 of 2 done, ${failed} failed`).waitFor();
        await it.keyboard.press('Escape');
        await it.getByRole('main').getByText('running').nth(1).waitFor();
    }
    assert.match(sh('cat /var/log/pve/tasks/*/*bulk-protect*'), /VM 101: .*two nodes need a witness/);
    sh('pvesh create /cluster/bulk-action/guest/protect --vms 100 --vms 101');
    assert.match(sh('cat /var/log/pve/tasks/*/*bulk-protect*'), /VM 101 on node1: added to HA/);
    assert.match(sh('ha-manager config'), /vm:100[^]*vm:101/);
});

journey('one request creates a Windows 11 VM and its replication job, and says why two nodes cannot protect it', async (it) => {
    const dialog = it.getByRole('dialog');
    const changes: string[] = [];
    await it.getByRole('button', { name: 'Create VM' }).first().click();
    await it.waitForFunction(() => document.querySelector<HTMLInputElement>('dialog [name=vmid]')?.value === '102');
    await press(it, 'OS');
    await dialog.getByLabel('OS Type').selectOption('win11');
    await press(it, 'System');
    await isAccessible(it);
    await shoot(it, 'create-windows');
    await press(it, 'Disks');
    await dialog.locator('[name=storage]').selectOption('local');
    await dialog.getByLabel('Size (GiB)').fill('1');
    await dialog.getByLabel('Replicate to').selectOption('node2');
    await press(it, 'Confirm');
    await dialog.getByLabel('Start after creation').uncheck();
    it.on('request', (request) => request.method() !== 'GET' && changes.push(new URL(request.url()).pathname));
    await press(it, 'Create');
    await it.getByText(/created without protection.*need a witness/).first().waitFor();
    assert.deepEqual(changes, ['/api2/json/nodes/node1/qemu']);
    assert.match(sh('qm config 102'), /^bios: ovmf[^]*^efidisk0: local:.*pre-enrolled-keys=1[^]*^tpmstate0: local:/m);
    assert.match(sh('cat /etc/pve/replication.cfg'), /102-0[^]*node2/);
    assert.doesNotMatch(sh('ha-manager config'), /vm:102/);
});
