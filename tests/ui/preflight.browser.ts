import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { eventually, go, inspect, journey, lab, logIn, on } from './browser.ts';

/* Each confirmation shows the consequences of its action. */

const dialog = (it: Page) => it.getByRole('dialog');
const press = (it: Page, name: string | RegExp) => it.locator('main').getByRole('button', { name }).first().click();
const run = (line: string) => on('node1', ...line.split(' '));

async function shows(it: Page, name: string, ...texts: RegExp[]): Promise<void> {
    for (const text of texts) await dialog(it).getByText(text).first().waitFor();
    await inspect(it, `preflight-${name}`);
}
const cancel = (it: Page) => dialog(it).getByRole('button', { name: 'Cancel' }).click();

async function openReboot(it: Page, node: string): Promise<void> {
    await go(it, `/node/${node}`);
    await it.locator('.page-head').getByText(node).first().waitFor();
    await press(it, 'More actions');
    await it.getByRole('menuitem', { name: 'Reboot' }).click();
}

journey('reboot and maintenance', async (it) => {
    const idle = ['--memory', '32', '--startup', 'down=1', '--args', '-boot reboot-timeout=-1'];
    run('pvesm add dir tank --path /var/lib/vz/tank --content images,backup');
    on('node1', 'qm', 'create', '100', '--name', 'db', '--virtio0', 'tank:0.01,cache=none', ...idle);
    on('node1', 'qm', 'create', '101', '--name', 'web', ...idle);
    run('qm start 101');
    run('pvesr create-local-job 100-0 node2');
    run('pvesh create /cluster/backup --id daily --vmid 100,101 --storage tank --schedule sat');
    run('ha-manager add vm:100');
    await eventually('VM 100 is protected', () => run('pvecm preflight reboot node2').includes('VM 100'));
    await logIn(it);
    await openReboot(it, 'node1');
    await shows(it, 'reboot', /db: VM 100 will be shut down until node1 is back/, /web: VM 101 will be shut down, and will not/);
    await cancel(it);
    await press(it, 'Maintenance');
    await shows(it, 'maintenance', /VM 100 will migrate from node1 to node2/, /VM 101 will stay on node1: it is not under HA/);
    await cancel(it);
});

journey('removing a storage or a job', async (it) => {
    await go(it, '/dc/storage');
    await press(it, 'Remove tank');
    await shows(it, 'storage', /VM 100 will not be able to start again/, /job 'daily' will fail/);
    await cancel(it);
    await go(it, '/dc/replication');
    await press(it, /^Remove .*100-0/);
    await shows(it, 'replication', /VM 100 would not restart if node1 fails/);
    await cancel(it);
    await go(it, '/dc/backup');
    await press(it, 'Remove daily');
    await shows(it, 'backup', /VM 101 will not be backed up by any job/);
    await dialog(it).getByRole('button', { name: 'Remove' }).click();
    await dialog(it).waitFor({ state: 'detached' });
    assert.equal(await it.locator('.caution').count(), 0, 'no banner repeats the dialog');
});

journey('a rule, an update, a revert and leaving', async (it) => {
    await go(it, '/dc/ha/rules');
    await press(it, 'Node rule');
    await dialog(it).getByLabel(/vm:100/).check();
    await dialog(it).getByLabel('Priority of node1').selectOption('1');
    await dialog(it).getByLabel('Strict').check();
    await shows(it, 'rule', /VM 100 would not restart if node1 fails/);
    await cancel(it);
    await go(it, '/dc/updates');
    await press(it, 'Rolling update');
    await dialog(it).getByLabel('node2').check();
    await dialog(it).getByRole('button', { name: 'Show the plan' }).click();
    await shows(it, 'update', /VM 100 would not restart if node1 fails while node2 is out of service/);
    await cancel(it);
    await go(it, '/dc/changes');
    await it.getByRole('row', { name: /ha\/resources/ }).getByRole('button', { name: 'Revert' }).first().click();
    await shows(it, 'revert', /VM 100 will not be protected by HA any more/);
    await cancel(it);
    await go(it, '/dc/cluster');
    await press(it, 'Remove node1 from the cluster');
    await shows(it, 'leave', /VM 100 will be left on node1/);
    assert.equal(await it.locator('.caution').count(), 0, 'a dry run raises no banner');
    await cancel(it);
});

journey('the end of a maintenance', async (it) => {
    run('ha-manager crm-command node-maintenance enable node1');
    await eventually('VM 100 has left', () => run('ha-manager status').includes('vm:100 (node2, started)'));
    run('ha-manager set vm:100 --failback 0');
    await go(it, '/node/node1');
    await press(it, 'End maintenance');
    await shows(it, 'no-failback', /VM 100 will stay on node2: its failback is off/);
    run('ha-manager set vm:100 --failback 1');
    await shows(it, 'return', /VM 100 will migrate from node2 to node1/);
    await dialog(it).getByRole('button', { name: 'End', exact: true }).click();
    await eventually('VM 100 is protected again', () => run('pvecm preflight reboot node2').includes('if node1 fails'));
});

journey('what-if is green only while it is current, and every running VM would run again', async (it) => {
    const heading = (name: string | RegExp) => it.getByRole('heading', { name }).waitFor();
    await go(it, '/dc/ha/what-if?fail=node1');
    await heading('1 VM would stay down');
    await it.getByRole('row', { name: /vm:101.*nowhere.*not protected by HA/ }).waitFor();
    await go(it, '/dc/ha/what-if?fail=node2');
    await heading('All running VMs would run again');
    await it.route('**/cluster/ha/what-if', (request) => request.abort());
    await heading('This prediction is out of date');
    await it.unroute('**/cluster/ha/what-if');
    await heading('All running VMs would run again');
    lab('power', 'off', 'node3');
    await heading(/No majority would be left/);
    await it.getByRole('row', { name: /vm:100.*is suspended/ }).waitFor();
    await it.getByRole('row', { name: /vm:101.*keeps running/ }).waitFor();
    await inspect(it, 'what-if-no-quorum');
    lab('power', 'on', 'node3');
    await heading('All running VMs would run again');
});

journey('an open dialog notices that the reboot would cost the quorum', async (it) => {
    await openReboot(it, 'node2');
    lab('power', 'off', 'node3');
    await shows(it, 'quorum', /will lose quorum without node2/, /VM 100 will be suspended/);
    await cancel(it);
});

journey('a preflight without a response does not hold up the action', async (it) => {
    await it.route('**/cluster/preflight*', () => undefined);
    await go(it, '/dc/replication');
    await press(it, /^Remove .*100-0/);
    await dialog(it).getByText('Checking the consequences…').waitFor();
    await dialog(it).getByRole('button', { name: 'Remove' }).click();
    await it.locator('.caution').getByText(/VM 100 will not be replicated to node2/).waitFor();
    await it.getByRole('button', { name: 'User root@pam' }).click();
    await it.getByRole('menuitem', { name: 'Deutsch' }).click();
    await it.locator('.caution').getByText('VM 100 wird nicht mehr nach node2 repliziert').waitFor();
    await inspect(it, 'preflight-caution-german');
});
