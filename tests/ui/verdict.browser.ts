import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { eventually, go, inspect, isSafe, journey, logIn, on } from './browser.ts';

/* The verdict on the overview, its buttons, accepted findings, and the banner after an action. */

const verdict = (it: Page) => it.getByRole('region', { name: 'Verdict' });
const row = (it: Page, text: RegExp) =>
    it.getByRole('region', { name: 'Cluster check' }).getByRole('listitem').filter({ hasText: text });
const member = (it: Page, text: RegExp) => it.locator('.members > li').filter({ hasText: text });
const press = (it: Page, name: string) => it.getByRole('dialog').getByRole('button', { name, exact: true }).click();

journey('an unprotected VM is named first, and every warning has a way out', async (it) => {
    const idle = ['--memory', '32', '--args', '-boot reboot-timeout=-1'];
    on('node1', 'qm', 'create', '102', '--name', 'db', '--virtio0', 'local:0.01', ...idle);
    on('node1', 'qm', 'start', '102');
    await logIn(it);
    await verdict(it).getByText('VM 102 would not restart if node1 fails: it is not protected by HA').waitFor();
    await verdict(it).getByRole('heading', { name: 'The cluster is running, but at risk' }).waitFor();
    await verdict(it).getByRole('button', { name: 'Protect' }).waitFor();
    await inspect(it, 'verdict-at-risk');
    await it.getByRole('button', { name: /^Show findings/ }).click();
    await row(it, /watchdog of node2.*The same applies to node3/)
        .getByRole('button', { name: 'Show each (2)' })
        .click();
    await member(it, /watchdog of node3/)
        .getByRole('button', { name: 'Test the watchdog' })
        .waitFor();
    await member(it, /watchdog of node3/).scrollIntoViewIfNeeded();
    await inspect(it, 'verdict-findings');
});

journey('the buttons for backups end their warnings', async (it) => {
    for (const node of ['node1', 'node2', 'node3']) on(node, 'mount', '-t', 'tmpfs', 'backups', '/var/backups');
    for (const text of [/no backup job selects it/, /includes the cluster's configuration/]) {
        await row(it, text).getByRole('button', { name: 'Add a backup job' }).click();
        await press(it, 'Add');
        await row(it, text).waitFor({ state: 'detached' });
    }
});

journey('a finding is accepted with a reason, and reopened', async (it) => {
    const finding = row(it, /not protected by HA/);
    await finding.getByRole('button', { name: 'Accept' }).click();
    await it.getByRole('dialog').getByLabel('Reason').fill('<b>only</b> a test');
    await inspect(it, 'verdict-accept');
    await press(it, 'Accept');
    await finding.getByText(/Accepted by root@pam on .*: <b>only<\/b> a test/).waitFor();
    assert.equal(
        await verdict(it)
            .getByText(/not protected by HA/)
            .count(),
        0,
    );
    await finding.getByRole('button', { name: 'Reopen' }).click();
    await verdict(it)
        .getByText(/not protected by HA/)
        .waitFor();
});

journey('the banner after an action is one sentence with a button', async (it) => {
    await go(it, '/dc/ha/status');
    await it.getByRole('main').getByRole('button', { name: 'Add', exact: true }).click();
    await it.getByRole('dialog').getByLabel(/^VM/).selectOption({ index: 1 });
    await press(it, 'Add');
    const banner = it.getByRole('alert').filter({ hasText: 'VM 102' });
    await banner
        .getByText('VM 102 would not restart if node1 fails: its disk is only on that node', { exact: true })
        .waitFor();
    assert.doesNotMatch(await banner.innerText(), /Done at|NOT every/);
    await inspect(it, 'verdict-banner');
    await go(it, '/dc/ha/what-if?fail=node1');
    await it
        .getByRole('table', { name: 'What would move' })
        .getByText(/its disk is only on that node/)
        .waitFor();
    await it.getByRole('table', { name: 'What would move' }).scrollIntoViewIfNeeded();
    await inspect(it, 'verdict-what-if');
    await banner.getByRole('button', { name: 'Replicate' }).click();
    await it
        .getByRole('dialog')
        .getByText(/create replication job/)
        .waitFor();
    await inspect(it, 'verdict-replicate');
    await press(it, 'Replicate');
    await it
        .getByRole('dialog')
        .getByText(/TASK (OK|WARNINGS)/)
        .waitFor();
    await press(it, 'Close');
});

journey('with the rest accepted, the cluster is safe, and a verdict that is not renewed shows its age', async (it) => {
    await go(it, '/dc/overview');
    await isSafe(it);
    await verdict(it).getByText('The cluster survives the loss of any one node.').waitFor();
    await inspect(it, 'verdict-safe');
    await it.route('**/cluster/verdict', (route) => route.abort());
    await verdict(it)
        .getByText(/This verdict is \d+s old/)
        .waitFor();
    await verdict(it).getByRole('heading', { name: 'Not everything is known' }).waitFor();
    await inspect(it, 'verdict-stale');
    await it.unroute('**/cluster/verdict');
});

journey("a VM's page shows its evidence", async (it) => {
    const evidence = it.getByRole('region', { name: 'Is it safe?' });
    await go(it, '/guest/102');
    await evidence.getByText(/^It ran on node1 .* ago/).waitFor();
    await evidence.getByText(/^It restarts on node[23], and loses the last/).waitFor();
    await evidence.getByText(/old, and not verified/).waitFor();
    await evidence.getByText('It has no backup.').waitFor();
    await inspect(it, 'verdict-evidence');
    await go(it, '/dc/overview');
});

journey('many VMs with one finding are one entry, and are accepted singly or together', async (it) => {
    const create = 'for vmid in $(seq 200 229); do printf "memory: 32\\nconfine: 0\\n" > $0/$vmid.conf; done';
    on('node2', 'sh', '-ec', create, '/etc/pve/nodes/node2/qemu-server');
    await it.getByRole('button', { name: /^Show findings/ }).click();
    const group = row(it, /VM 200 has confine: 0.*The same applies to VMs 201-229/);
    await group.getByText(/^for vmid in 200 .* 229; do qm set \$vmid --delete confine; done$/).waitFor();
    await group.getByText('Run on node2:').waitFor();
    await it.context().grantPermissions(['clipboard-read', 'clipboard-write']);
    await group.getByRole('button', { name: 'Copy' }).click();
    assert.equal(await it.evaluate(() => navigator.clipboard.readText()), await group.locator('code').innerText());
    await group.getByRole('button', { name: 'Show each (30)' }).click();
    await member(it, /VM 225/).getByRole('button', { name: 'Accept' }).click();
    await it.getByRole('dialog').getByLabel('Reason').fill('a router');
    await press(it, 'Accept');
    const rest = row(it, /The same applies to VMs 201-224 and 226-229/);
    await rest.getByRole('button', { name: 'Hide each' }).waitFor();
    await member(it, /VM 201/).scrollIntoViewIfNeeded();
    await inspect(it, 'verdict-group-open');
    await rest.getByRole('button', { name: 'Hide each' }).click();
    await rest.getByRole('button', { name: 'Accept' }).click();
    await it.getByRole('dialog').getByLabel('Reason').fill('a lab');
    await press(it, 'Accept');
    await rest.getByText(/Accepted by root@pam on .*: a lab/).waitFor();
    await rest.getByRole('button', { name: 'Reopen' }).click();
    await rest.locator('code').waitFor();
    await row(it, /VM 225 has confine: 0.*a router/).waitFor();
});

journey('the button of a group acts on all its VMs, and findings are in German too', async (it) => {
    for (const vmid of ['110', '111', '112'])
        on('node3', 'qm', 'create', vmid, '--memory', '32', '--args', '-boot reboot-timeout=-1', '--start', '1');
    await row(it, /VM 110 would not restart.*VMs 111-112.*110 111 112.*ha-manager protect/).scrollIntoViewIfNeeded();
    await inspect(it, 'verdict-group');
    await it.getByRole('button', { name: 'User root@pam' }).click();
    await it.getByRole('menuitem', { name: 'Deutsch' }).click();
    const group = it.locator('.card .findings > li').filter({ hasText: 'Dasselbe gilt für die VMs 111-112.' });
    const unprotected = group.filter({ hasText: 'VM 110 würde nicht neu starten, wenn node3 ausfällt: Sie ist nicht' });
    await unprotected.scrollIntoViewIfNeeded();
    await inspect(it, 'verdict-group-german');
    await unprotected.getByRole('button', { name: 'Schützen' }).click();
    await it.getByRole('dialog').locator('button[type=submit]').click();
    await eventually('all three are under HA', () => on('node1', 'ha-manager', 'config').match(/vm:11\d/g)?.length === 3);
});
