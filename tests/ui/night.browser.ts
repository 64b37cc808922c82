import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { createGuest, eachForItself, eventually, go, guestBoot, isAccessible, isSafe, journey, lab, logIn, on, shoot } from './browser.ts';

/* Three in the morning: one look has to tell what is down, what is done about it until when, and what may come. */
eachForItself();

const card = (it: Page, name: string) => it.getByRole('region', { name, exact: true });
const forecast = (it: Page, node: string) =>
    it.getByRole('table', { name: 'If a node fails now' }).getByRole('row', { name: new RegExp(`^\\S+ ${node}`) });

/** In both colours, and on a telephone. */
async function look(it: Page, name: string): Promise<void> {
    await shoot(it, name);
    await isAccessible(it);
    await it.emulateMedia({ colorScheme: 'dark' });
    await it.setViewportSize({ width: 360, height: 1100 });
    await isAccessible(it);
    await shoot(it, `${name}-phone`);
    await it.emulateMedia({ colorScheme: 'light' });
    await it.setViewportSize({ width: 1440, height: 900 });
}

journey('a quiet evening', async (it) => {
    const boot = guestBoot('period=5000');
    for (const [n, [name, node]] of Object.entries({ web: 1, shop: 2, mail: 3, wiki: 3 }).entries()) {
        createGuest(`node${node}`, 100 + n, boot);
        on(`node${node}`, 'qm', 'set', String(100 + n), '--name', name);
        on(`node${node}`, 'ha-manager', 'add', String(100 + n));
    }
    await logIn(it);
    await it.getByText('4 of 4 run').waitFor();
    await forecast(it, 'node3')
        .getByText(/2 restart in about \d+ s on node/)
        .waitFor();
    await card(it, 'What HA is doing').waitFor({ state: 'detached' });
    await isSafe(it);
    await it.waitForFunction(() => !/–|\s0 %/.test(document.querySelector<HTMLElement>('main table')!.innerText));
    await look(it, 'console'); /* docs/console.png */
});

journey('a guest that is paused says so, and is no alarm', async (it) => {
    on('node1', 'qm', 'suspend', '100');
    await card(it, 'VMs').getByText('1 is paused').waitFor();
    await it.getByText('3 of 4 run').waitFor();
    await isSafe(it);
    await go(it, '/guest/100');
    await it.getByText(/It is paused/).waitFor();
    await look(it, 'paused');
    await it.getByRole('button', { name: 'Resume', exact: true }).click();
    await it.locator('.page-head').getByText('running').waitFor();
});

journey('one of two links fails: it is shown at the node, and reported as a fault', async (it) => {
    await go(it, '/node/node1');
    await card(it, 'Links').getByText('reaches node2, node3').nth(1).waitFor();
    lab('link', 'down', 'node2', '1');
    try {
        await card(it, 'Links').getByText('Link 1 to node2 is down').waitFor();
        await card(it, 'Links').getByText('reaches node2, node3').waitFor();
        await look(it, 'link-down');
        await go(it, '/dc/cluster');
        await it
            .getByRole('row', { name: /Link 1 to node1, node3 is down/ })
            .getByRole('link', { name: 'node2' })
            .waitFor();
        await shoot(it, 'link-down-cluster');
        await go(it, '/dc/overview');
        await it.getByRole('link', { name: /^Corosync link 1 of node 'node2' is down/ }).waitFor();
        await it.getByRole('heading', { name: 'Something is wrong' }).waitFor();
    } finally {
        lab('link', 'up', 'node2', '1');
    }
    await isSafe(it);
});

journey('a node stops telling of its links: they are not green any more', async (it) => {
    lab('daemon', 'stop', 'node2', 'schedd');
    try {
        await it.getByRole('link', { name: /of node2 (is|are) unknown: quorate-schedd last reported \d+ s ago/ }).waitFor();
        await go(it, '/node/node2');
        await card(it, 'Links').getByText('unknown').nth(1).waitFor();
    } finally {
        lab('daemon', 'start', 'node2', 'schedd');
    }
    await card(it, 'Links').getByText('reaches node1, node3').nth(1).waitFor();
});

journey('a storage is nearly full: an upload is told where it fits', async (it) => {
    on('node1', 'sh', '-c', 'mkdir /run/small && mount -t tmpfs -o size=200m small /run/small');
    on('node1', 'pvesm', ...'add dir small --path /run/small --content images,iso --nodes node1'.split(' '));
    on('node1', 'fallocate', '-l', '199M', '/run/small/filler');
    try {
        await go(it, '/dc/overview');
        await it.getByRole('link', { name: /storage 'small' is \d+ % full/ }).waitFor();
        await go(it, '/storage/node1/small/content');
        await it.getByRole('button', { name: 'Upload' }).click();
        const file = { name: 'tiny.iso', mimeType: 'application/octet-stream', buffer: Buffer.alloc(2_000_000) };
        await it.getByRole('dialog').getByLabel('File').setInputFiles(file);
        await it.getByText(/small has only .* free. It fits on local/).waitFor();
        await look(it, 'full-upload');
        await it.keyboard.press('Escape');
    } finally {
        on('node1', 'rm', '/run/small/filler');
    }
});

journey('it fills up under a guest, which stands still until there is room', async (it) => {
    const words = 'create 110 --name logs --memory 128 --cpu Nehalem --serial0 socket --virtio0 small:0.15,cache=none';
    on('node1', 'qm', ...words.split(' '), '--args', guestBoot('wr=5'));
    on('node1', 'qm', 'start', '110');
    try {
        await eventually('the guest writes', () => parseInt(on('node1', 'du', '-sm', '/run/small/images')) > 5);
        on('node1', 'sh', '-c', 'head -c 400M /dev/zero > /run/small/filler || true');
        await go(it, '/dc/overview');
        const cause = it.getByRole('link', { name: /^VM 110 is paused on node 'node1'/ });
        await cause.waitFor();
        await card(it, 'VMs').getByText('1 is halted').waitFor();
        await forecast(it, 'node1').getByText('1 without HA stays down').waitFor();
        await look(it, 'full');
        await cause.click();
        await it.getByText(/free space or fix the storage/).waitFor();
        await look(it, 'full-guest');
        on('node1', 'rm', '/run/small/filler');
        await it.getByRole('button', { name: 'Resume', exact: true }).click();
        await it.locator('.page-head').getByText('running').waitFor();
    } finally {
        on('node1', 'qm', 'stop', '110');
    }
});

journey('a guest that is locked, and a task that failed, tell the way out', async (it) => {
    on('node1', 'qm', 'set', '110', '--args=-no-such-option');
    assert.throws(() => on('node1', 'qm', 'start', '110'));
    on('node1', 'qm', 'set', '110', '--lock', 'backup');
    await go(it, '/guest/110');
    await it.getByText('It is locked, but no task of it is running.').waitFor();
    await it.getByRole('button', { name: 'Unlock', exact: true }).waitFor();
    await it.getByText(/Start 110 has failed: /).waitFor();
    await look(it, 'locked-guest');
    on('node1', 'qm', 'destroy', '110', '--skiplock');
    on('node1', 'pvesm', 'remove', 'small');
});

journey('a node is emptied: first the plan, then how far it is, and back', async (it) => {
    on('node1', 'ha-manager', ...'rules add node-affinity tied --resources 103 --nodes node3 --strict 1'.split(' '));
    await go(it, '/node/node3');
    await it.getByRole('button', { name: 'Maintenance' }).click();
    const dialog = it.getByRole('dialog');
    await dialog.getByText(/mail: VM 102 will migrate from node3 to node[12]/).waitFor();
    await dialog.getByText(/wiki: VM 103 will stay on node3: .*node1, node2: .*tied/).waitFor();
    await look(it, 'maintenance-plan');
    await dialog.getByRole('button', { name: 'Begin' }).click();
    await it.getByText(/In maintenance, but 1 VM still runs here/).waitFor();
    await shoot(it, 'maintenance');
    on('node1', 'ha-manager', 'rules', 'remove', 'tied');
    await it.getByText('In maintenance: no VM runs here any more.').waitFor();
    await it.getByRole('button', { name: 'End maintenance' }).click();
    await dialog.getByRole('button', { name: 'End', exact: true }).click();
    await go(it, '/dc/overview');
    await forecast(it, 'node3')
        .getByText(/2 restart in about/)
        .waitFor();
    await card(it, 'What HA is doing').waitFor({ state: 'detached' });
});

let badge_ms: number | undefined;

journey('a node loses power: what is done about it and until when, and it comes as foretold', async (it) => {
    await isSafe(it);
    const plan = await forecast(it, 'node3')
        .getByText(/2 restart in about/)
        .innerText();
    const [, foretold = ''] = / s on (.*)/.exec(plan) ?? [];
    const turned = await it.evaluateHandle(() => {
        const seen = { at_ms: 0 };
        const look = () => (seen.at_ms ||= document.querySelector('.badge.bad') ? Date.now() : 0);
        new MutationObserver(look).observe(document.body, { subtree: true, attributes: true });
        return seen;
    });
    const cut_ms = Date.now();
    lab('power', 'off', 'node3');
    const doing = card(it, 'What HA is doing');
    const until = await doing.getByText(/^in \d+s, at \d\d:\d\d:\d\d$/).innerText();
    const promised_s = Date.now() / 1000 + Number(/\d+/.exec(until)![0]);
    assert.match(await doing.innerText(), /node3 is being fenced: 2 VMs restart[^]*102 mail[^]*103 wiki/);
    await shoot(it, 'fencing');
    badge_ms = (await turned.jsonValue()).at_ms - cut_ms;

    await forecast(it, 'node3')
        .getByText(new RegExp(`down since .*; 2 went to ${foretold.trim()} after`))
        .waitFor();
    const [{ fenced_s }] = JSON.parse(on('node1', 'pvesh', 'get', '/cluster/ha/timeline', '--output-format', 'json'));
    assert.ok(Math.abs(fenced_s - promised_s) <= 3, `fenced ${fenced_s - promised_s} s after the time that was told`);
    await it.getByText('4 of 4 run').waitFor();
    await doing.waitFor({ state: 'detached' });
    await it.getByRole('link', { name: /^HA VMs would stop and no VM could start if node1 or node2 fails/ }).waitFor();
    await forecast(it, 'node1').getByText('No majority would be left').waitFor();
    await look(it, 'after-failover');

    await go(it, '/dc/ha/timeline');
    const lane = it.getByRole('region', { name: /node3 failed/ }).getByRole('list', { name: 'vm:102' });
    assert.match(await lane.innerText(), /down[^]*started on node[12]/);
    await look(it, 'failover');
    await go(it, '/guest/102');
    await card(it, 'Why here?')
        .getByText(/vm:102 is recovered from node3 on node[12]/)
        .waitFor();
});

journey('the badge was red within 2 s', async () => {
    console.log(`# badge: ${badge_ms} ms`);
    assert.ok(badge_ms !== undefined && badge_ms > 0 && badge_ms < 2000, `${badge_ms} ms`);
});

journey('a guest that no node may take: the overview says what it waits for', async (it) => {
    lab('power', 'on', 'node3');
    on('node1', 'ha-manager', ...'rules add node-affinity tied --resources 101 --nodes node2 --strict 1'.split(' '));
    await go(it, '/dc/overview');
    await it.getByText('3 of 3 nodes are online').waitFor();
    await forecast(it, 'node2')
        .getByText(/1 cannot/)
        .waitFor();
    await shoot(it, 'at-risk');
    lab('power', 'off', 'node2');
    const doing = card(it, 'What HA is doing');
    await doing.getByText('1 VM of node2 waits for a node to start on').waitFor();
    await doing.getByText(/It waits for a node that rule 'tied' allows/).waitFor();
    await doing.getByText(/node1, node3: .*tied/).waitFor();
    await look(it, 'no-place');
    await go(it, '/dc/ha/status');
    await doing.waitFor();
    await look(it, 'no-place-status');
});

journey('without quorum nothing is green', async (it) => {
    await go(it, '/dc/overview');
    on('node1', 'ha-manager', 'rules', 'remove', 'tied');
    await it.getByText('4 of 4 run').waitFor();
    on('node1', 'ha-manager', 'crm-command', 'disarm-ha', 'freeze'); /* so that this node is not reset */
    await card(it, 'High availability').getByRole('button', { name: 'Arm', exact: true }).waitFor();
    await go(it, '/dc/ha/status');
    await it.getByText(/disarmed, resource mode/).waitFor();
    await go(it, '/dc/overview');
    lab('power', 'off', 'node3');
    await it.getByRole('alert').getByText('No quorum').waitFor();
    await forecast(it, 'node1').getByText('there is no quorum').waitFor();
    assert.equal(await it.locator('main .big .state.ok').count(), 0);
    await look(it, 'no-quorum-overview');
});

journey('the node that serves the page dies: the page says since when it is old', async (it) => {
    lab('power', 'off', 'node1');
    await it.getByText(/^No live updates since \d\d:\d\d:\d\d/).waitFor();
    await it.getByRole('link', { name: 'State unknown' }).waitFor();
    await look(it, 'not-live');
});
