import assert from 'node:assert/strict';
import { eachForItself, eventually, go, inspect, journey, logIn, on } from './browser.ts';

eachForItself();

journey('a rolling update stops at a failure and is resumed', async (it) => {
    on('node2', 'qm', 'create', '100', '--name', 'web', '--memory', '32', '--args', '-boot reboot-timeout=-1');
    on('node2', 'qm', 'start', '100');
    await logIn(it);
    await go(it, '/dc/updates');
    // The empty table has the same button.
    await it.getByRole('button', { name: 'Rolling update' }).first().click();
    await it.getByRole('dialog').getByLabel('node2').check();
    await it.getByLabel('Update command').fill('test -e /mnt/shared/fixed');
    await inspect(it, 'updates-start');
    await it.getByRole('button', { name: 'Show the plan' }).click();
    await it.getByText(/VM 100 web migrates to node[13]/).waitFor();
    await inspect(it, 'updates-plan');
    await it.getByRole('button', { name: 'Start the update' }).click();
    await it.getByRole('row', { name: /node2.*stopped by a failure/ }).waitFor();
    await it.getByText(/^The update has stopped.*the update command failed with status 1/).waitFor();
    await inspect(it, 'updates-failed');

    on('node1', 'touch', '/mnt/shared/fixed');
    await it.getByRole('button', { name: 'Resume the update' }).click();
    await it.getByRole('dialog').getByRole('button', { name: 'Resume the update' }).click();
    await it.getByText('the update is done').waitFor();
    assert.match(on('node2', 'qm', 'status', '100'), /running/);
    await inspect(it, 'updates');
});

journey('maintenance moves a VM outside HA on request, and brings it back', async (it) => {
    const dialog = it.getByRole('dialog');
    await go(it, '/node/node2');
    await it.getByRole('button', { name: 'Maintenance' }).click();
    await dialog.getByText('web: VM 100 will stay on node2: it is not under HA').waitFor();
    await dialog.getByLabel('Also migrate VMs outside HA').check();
    await dialog.getByText('web: VM 100 will migrate from node2').waitFor();
    await inspect(it, 'maintenance-all');
    await dialog.getByRole('button', { name: 'Begin' }).click();
    await dialog.getByText('TASK OK').waitFor();
    await it.keyboard.press('Escape');
    await it.getByText('In maintenance: no VM runs here any more.').waitFor();
    await it.getByRole('button', { name: 'End maintenance' }).click();
    await dialog.getByRole('button', { name: 'End', exact: true }).click();
    await eventually('VM 100 is back', () => on('node2', 'qm', 'status', '100').includes('running'));
});

// Last, because it powers the lab off.
journey('the cluster is shut down after a review of the plan', async (it) => {
    const dialog = it.getByRole('dialog');
    on('node1', 'qm', 'create', '110', '--name', 'db', '--memory', '32', '--args', '-boot reboot-timeout=-1');
    on('node1', 'qm', 'start', '110');
    await go(it, '/dc/shutdown');
    await it.getByRole('button', { name: 'Shut down the cluster' }).click();
    await dialog.getByRole('button', { name: 'Show the plan' }).click();
    await dialog.getByText('1. VM 110 db stops on node1').waitFor();
    await inspect(it, 'shutdown-plan');
    const name = /cluster_name: (\S+)/.exec(on('node1', 'cat', '/etc/pve/corosync.conf'))?.[1];
    await dialog.getByRole('textbox').fill(name ?? '');
    await dialog.getByRole('button', { name: 'Shut down the cluster' }).click();
    await it.getByRole('row', { name: /node1.*stopping its VMs/ }).waitFor();
    await inspect(it, 'shutdown');
});
