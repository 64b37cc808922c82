import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Page } from 'playwright-core';
import { createGuest, go, guestBoot, isAccessible, journey, lab, logIn, on, overhang, shoot } from './browser.ts';

/* The master is lost with three guests: one has a probe, one a copy of its disk, one no other node. What the
 * timeline tells of that is what the lab has seen. */

const get = (node: string, path: string, ...words: string[]) =>
    JSON.parse(on(node, 'pvesh', 'get', path, ...words, '--output-format', 'json'));
const manager = (words: string) => on('node3', 'ha-manager', ...words.split(' '));
const rowOf = (it: Page, vmid: number) =>
    it.getByRole('table', { name: 'VMs of node3' }).getByRole('row', { name: new RegExp(`^${vmid} `) });
const near = (told_s: number, seen_ms: number, what: string) =>
    assert.ok(Math.abs(told_s - seen_ms / 1000) <= 3, `${what}: told ${told_s}, seen ${seen_ms / 1000}`);

async function until(holds: () => boolean): Promise<void> {
    for (let tries = 0; !holds(); tries++) {
        assert.ok(tries < 150, `not within five minutes: ${holds}`);
        await sleep(2000);
    }
}

journey('three guests run on the master, long enough to have statistics', async (it) => {
    createGuest('node3', 100, guestBoot('period=5000'));
    createGuest('node3', 102, guestBoot('period=5000'));
    on(
        'node3',
        'qm',
        'create',
        '101',
        ...'--memory 128 --cpu Nehalem --virtio0 local:1'.split(' '),
        '--args',
        guestBoot(),
    );
    on('node3', 'pvesr', 'create-local-job', '101-0', 'node2');
    for (const node of ['node1', 'node2']) lab('daemon', 'stop', node, 'crmd');
    manager('add 100 --probe tcp,address=127.0.0.1,port=8080,interval=1,grace=600');
    await until(() => manager('status').includes('master node3'));
    for (const node of ['node1', 'node2']) lab('daemon', 'start', node, 'crmd');
    manager('add 101 --max-loss unlimited');
    manager('add 102');
    manager('rules add node-affinity first --resources 100 --nodes node3:3,node1:2,node2:1');
    manager('rules add node-affinity tied --resources 102 --nodes node3 --strict 1');
    await until(() =>
        get('node1', '/nodes/node1/qemu/101/rrddata', '--timeframe', 'hour').some(
            (row: { diskwrite?: number }) => row.diskwrite,
        ),
    );
    await logIn(it);
});

journey('it is lost: each guest tells where it went and why, what it has lost, or that it waits', async (it) => {
    await go(it, '/dc/ha/timeline');
    lab('power', 'off', 'node3');
    await rowOf(it, 102).getByText('waits for a node').waitFor();
    await it.getByText('its VMs are being placed').waitFor();
    await rowOf(it, 100).getByText('highest priority in its rule').waitFor();
    await rowOf(it, 101).getByText('newest replica of its disks').waitFor();
    await rowOf(it, 101).getByText('no health probe').waitFor();
    await rowOf(it, 101)
        .getByText(/^at most .*s?, about [1-9][\d.]* [KM]?i?B$/)
        .waitFor();
    await it.getByRole('list', { name: 'vm:100' }).getByText('no response yet on node1').waitFor();
    await shoot(it, 'timeline-under-way');
});

journey('a guest answers, and the times are those that the lab has seen', async (it) => {
    await sleep(5000); /* so that its start is not near enough */
    on('node1', 'busybox', 'httpd', '-p', '127.0.0.1:8080', '-h', '/run');
    const answers_ms = Date.now();
    await it.getByText('vm:100 responds on node1').waitFor();
    await rowOf(it, 100)
        .getByText(/^after /)
        .nth(1)
        .waitFor();

    const [{ seen_s, fenced_s, services }] = get('node1', '/cluster/ha/timeline');
    const [before, after] = JSON.parse(lab('history', '--json', '100'));
    /* The lab counts on the monotonic clock. */
    const zero_ms = Date.now() - Number(process.hrtime.bigint() / 1_000_000n);
    near(seen_s, zero_ms + before.end_ms, 'last heard');
    near(services[0].started_s, zero_ms + after.start_ms, 'runs again');
    near(services[0].answers_s, answers_ms, 'answers');
    assert.ok(seen_s < fenced_s && fenced_s <= (zero_ms + after.start_ms) / 1000);

    await shoot(it, 'timeline-whole');
    await isAccessible(it);
    await it.setViewportSize({ width: 360, height: 1400 });
    await shoot(it, 'timeline-phone');
    assert.equal(await overhang(it), 0);
    await it.setViewportSize({ width: 1440, height: 900 });
});

journey('the simulator decides all of it again from the file that the page gives', async (it) => {
    const saved = it.waitForEvent('download');
    await it
        .getByRole('region', { name: /node3 failed/ })
        .getByRole('button', { name: 'Download the decision record' })
        .click();
    const said = execFileSync(`${process.env.BUILD}/quorate-sim`, ['replay', await (await saved).path()], {
        encoding: 'utf8',
    });
    assert.match(said, /^([3-9]|\d\d+) the same, to the byte; 0 differ/);
});

journey('the guest that waited is part of it when its node is back', async (it) => {
    lab('power', 'on', 'node3');
    await rowOf(it, 102).getByText('no other node could take it').waitFor({ timeout: 120_000 });
    await it.getByText('its VMs were placed').waitFor();
});
