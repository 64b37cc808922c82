import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { go, inspect, isSafe, journey, logIn, on } from './browser.ts';

/* The verdict on the overview, its buttons, accepted findings, and the banner after an action. */

const verdict = (it: Page) => it.getByRole('region', { name: 'Verdict' });
const row = (it: Page, text: RegExp) =>
    it.getByRole('region', { name: 'Cluster check' }).getByRole('listitem').filter({ hasText: text });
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
    await row(it, /watchdog of node2/)
        .getByRole('button', { name: 'Test the watchdog' })
        .waitFor();
    await row(it, /watchdog of node2/).scrollIntoViewIfNeeded();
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
});
