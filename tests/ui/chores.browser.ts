import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { Page } from 'playwright-core';
import {
    createGuest,
    eachForItself,
    go,
    guestBoot,
    isAccessible,
    isSafe,
    journey,
    lab,
    logIn,
    newPage,
    on,
    shoot,
} from './browser.ts';

/* The small things that one looks for where they have always been. */
eachForItself();

const inMain = (it: Page, name: string) => it.getByRole('main').getByRole('button', { name, exact: true });
const close = (it: Page) => it.getByRole('dialog').getByRole('button', { name: 'Close', exact: true }).click();

journey('an unknown user is told what a wrong password is', async (it) => {
    for (const vmid of [100, 101]) createGuest('node1', vmid, guestBoot('period=5000'));
    on('node1', 'qm', 'set', '100', '--tags', 'shop');
    await logIn(it, 'nobody-at-all', 'wrong');
    await it.getByText('User name, password or code is wrong.').waitFor();
    await logIn(it);
    await isSafe(it);
});

journey('the tree has its views, and a filter keeps the parents', async (it) => {
    const tree = it.getByRole('complementary', { name: 'Resources' });
    const items = () => tree.locator('.tree .name').allInnerTexts();
    await tree.getByLabel('Filter resources').fill('guest100');
    for (const [view, parent] of [
        ['Tag view', 'shop'],
        ['Pool view', 'Without a pool'],
        ['HA view', 'Not under HA'],
        ['Folder view', 'VMs'],
        ['Server view', 'node1'],
    ] as const) {
        await tree.getByLabel('View').selectOption({ label: view });
        await tree.getByText(parent, { exact: true }).waitFor();
        assert.deepEqual(await items(), [parent, '100 guest100']);
    }
    await tree.getByLabel('Filter resources').fill('');
});

journey('a right click has the actions, and both keys open the search', async (it) => {
    await it.getByRole('link', { name: /100 guest100/ }).click({ button: 'right' });
    for (const name of ['Start', 'Shutdown', 'Migrate', 'Clone', 'Console'])
        await it.getByRole('menuitem', { name }).first().waitFor();
    await it.keyboard.press('Escape');
    for (const keys of ['Control+Space', 'Control+Shift+F']) {
        await it.keyboard.press(keys);
        await it.getByRole('combobox', { name: 'Search or do…' }).waitFor();
        await close(it);
    }
});

journey('guests are started and moved together, and what a filter shows is taken away as CSV', async (it) => {
    const dialog = it.getByRole('dialog');
    await go(it, '/dc/guests');
    await it.getByLabel('Select all').check();
    await inMain(it, 'Start').click();
    await dialog.getByText('Starts 2 VMs.').waitFor();
    await dialog.getByRole('button', { name: 'Start' }).click();
    await dialog.getByText('2 of 2 done, 0 failed').waitFor();
    await close(it);
    await it.getByRole('main').getByText('running').nth(1).waitFor();
    await it.getByLabel('Select all').check();
    await inMain(it, 'Migrate').click();
    await dialog.getByLabel('Target').selectOption('node2');
    await dialog.getByRole('button', { name: 'Migrate' }).click();
    await dialog.getByText('2 of 2 done, 0 failed').waitFor();
    await close(it);
    await it.getByLabel('Filter VMs').fill('tag:shop node:node2 status:running');
    await it.getByText('1 VM', { exact: true }).waitFor();
    const download = it.waitForEvent('download');
    await inMain(it, 'CSV').click();
    assert.match(
        readFileSync(await (await download).path(), 'utf8'),
        /^vmid,name,node,.*\r\n"100","guest100","node2","running",.*$/,
    );
});

journey(
    'a reboot and a service say what they stop, a journal the newest first, a display what is switched on',
    async (it) => {
        await go(it, '/node/node2');
        await it.getByText(/^Quorate \d/).waitFor();
        await inMain(it, 'More actions').click();
        await it.getByRole('menuitem', { name: 'Reboot' }).click();
        await it
            .getByRole('dialog')
            .getByText(/^2 VMs run there/)
            .waitFor();
        await close(it);
        await go(it, '/node/node2/services');
        await inMain(it, 'More about corosync').click();
        await it.getByRole('menuitem', { name: 'Stop' }).click();
        await it
            .getByRole('dialog')
            .getByText(/node2 cannot keep its HA VMs running/)
            .waitFor();
        await go(it, '/node/node2/journal');
        const lines = (await it.locator('pre.log').innerText()).split('\n');
        assert.match(`${lines[0]}\n${lines.at(-1)}`, /^\d{4}-.*\n\d{4}-/);
        assert.ok(lines[0]! > lines.at(-1)!);
        await go(it, '/guest/100/console');
        for (const name of ['View only', 'Actual size']) {
            await it.getByRole('button', { name, pressed: false }).click();
            await it.getByRole('button', { name, pressed: true }).waitFor();
        }
    },
);

journey('a task is stopped; it is found by a link, opened by a double click, and its UPID copied', async (it) => {
    const dialog = it.getByRole('dialog');
    await go(it, '/guest/101/summary');
    await it.getByRole('heading', { name: /101/ }).waitFor();
    await inMain(it, 'Migrate').click();
    await dialog.getByText('More settings').click();
    await dialog.getByLabel('Limit (MiB/s)').fill('1');
    await dialog.getByRole('button', { name: /^Migrate to/ }).click();
    await dialog
        .getByText(/migration active/)
        .first()
        .waitFor();
    await dialog.getByRole('button', { name: 'Stop task' }).click();
    await dialog.getByText(/^TASK ERROR/).waitFor();
    await go(it, '/dc/tasks');
    await it.getByLabel('Filter tasks').fill('migrate 101');
    await inMain(it, 'Only failed').click();
    await it.reload();
    const rows = it.getByRole('main').locator('tbody tr');
    await rows.first().waitFor();
    assert.equal(await rows.count(), 1);
    await rows.getByRole('cell').first().dblclick();
    await it.context().grantPermissions(['clipboard-read', 'clipboard-write']);
    await dialog.getByRole('button', { name: 'Copy UPID' }).click();
    assert.match(await it.evaluate(() => navigator.clipboard.readText()), /^UPID:node2:.*:qmigrate:101:root@pam:$/);
    await go(it, '/dc/log');
    await it.getByLabel('Filter the log').fill('qmcreate:101');
    await rows.first().waitFor();
    assert.deepEqual(
        (await rows.allInnerTexts()).filter((text) => !text.includes('qmcreate:101')),
        [],
    );
});

journey('a new guest: whether it fits, a wrong entry at its field, and an id that was taken meanwhile', async (it) => {
    const dialog = it.getByRole('dialog');
    const step = (name: string) => dialog.getByRole('button', { name }).click();
    const create = async () => {
        await step('Confirm');
        await dialog.getByLabel('Start after creation').uncheck();
        await dialog.getByLabel('Protect by HA').uncheck();
        await dialog.getByRole('button', { name: 'Create', exact: true }).click();
    };
    await it.getByRole('button', { name: 'Create VM' }).click();
    await dialog.getByLabel('Name', { exact: true }).fill('no name');
    await step('Memory');
    await dialog.getByLabel(/^Memory \(MiB\)/).fill('99999999');
    await dialog.getByText('No other node has room for it.').waitFor();
    await dialog.getByLabel(/^Memory \(MiB\)/).fill('128');
    await dialog.getByText('If node1 fails, it fits on node2, node3.').waitFor();
    await create();
    await dialog.locator('[name=name][aria-invalid]:focus').fill('named');
    assert.equal(await dialog.getByLabel('VM ID').inputValue(), '102');
    on('node3', 'qm', 'create', '102');
    await create();
    await dialog.getByText(/102 has been taken meanwhile, so it is now 103/).waitFor();
    await shoot(it, 'id-taken');
    await create();
    await dialog.getByText('TASK OK').waitFor();
    await close(it);
    assert.match(on('node1', 'qm', 'config', '103'), /name: named/);
});

journey('a right is given and asked about; who lacks one is told which, and where', async (it) => {
    const dialog = it.getByRole('dialog');
    on('node1', 'pveum', 'user', 'add', 'ada@pve', '--password', 'lovelace1815');
    await go(it, '/guest/103/permissions');
    await inMain(it, 'Add').click();
    await dialog.getByLabel('User').selectOption('ada@pve');
    await dialog.getByLabel('Role').selectOption('PVEAuditor');
    await dialog.getByRole('button', { name: 'Give' }).click();
    await it.getByRole('cell', { name: 'PVEAuditor' }).waitFor();
    await go(it, '/dc/permissions/acl');
    const card = it.getByRole('region', { name: 'Effective permissions' });
    await card.getByLabel('User').selectOption('ada@pve');
    await card.getByLabel('Path').fill('/vms/103');
    await card.getByRole('button', { name: 'Ask' }).click();
    assert.doesNotMatch(await card.getByText(/VM\.Audit/).innerText(), /PowerMgmt/);

    const other = await newPage();
    await logIn(other, 'ada', 'lovelace1815', 'pve');
    await other.getByRole('link', { name: /103 named/ }).waitFor();
    await other.getByRole('link', { name: /state requires Sys.Audit on/ }).waitFor();
    await shoot(other, 'few-rights');
    await go(other, '/guest/103');
    await inMain(other, 'Start').click();
    await other
        .getByRole('dialog')
        .getByText(/\/vms\/103.*VM\.PowerMgmt/)
        .waitFor();
    await shoot(other, 'forbidden');
    await other.context().close();
});

journey('a file comes from a URL, and one with the wrong checksum is not kept', async (it) => {
    const dialog = it.getByRole('dialog');
    const serve =
        'mkdir /run/www; cd /run/www; printf quorate > a.iso; setsid python3 -m http.server 8080 > /dev/null 2>&1 &';
    on('node3', 'sh', '-c', serve);
    const sum = createHash('sha256').update('quorate').digest('hex');
    await go(it, '/storage/node1/local/content');
    await inMain(it, 'Upload').click();
    await dialog
        .getByLabel('File')
        .setInputFiles({ name: 'spoilt.iso', mimeType: 'application/octet-stream', buffer: Buffer.from('Quorate') });
    await dialog.getByLabel('SHA-256 to check').fill(sum);
    await dialog.getByRole('button', { name: 'Upload' }).click();
    await dialog
        .getByText(/checksum/)
        .first()
        .waitFor();
    await close(it);
    on('node1', 'curl', '-sf', '--retry', '30', '--retry-connrefused', 'http://10.77.0.3:8080/a.iso');
    await inMain(it, 'Download from URL').click();
    await dialog.getByLabel('URL').fill('http://10.77.0.3:8080/a.iso');
    await dialog.getByLabel('File name').fill('fetched.iso');
    await dialog.getByLabel('SHA-256 to check').fill(sum);
    await dialog.getByRole('button', { name: 'Download' }).click();
    await dialog.getByText('TASK OK').waitFor();
    await close(it);
    await it.getByText('iso/fetched.iso', { exact: true }).waitFor();
    assert.equal(on('node1', 'ls', '/var/lib/vz/template/iso'), 'fetched.iso');
});

journey('fencing: what proves that a node is off, and how long its lease is', async (it) => {
    on('node1', 'ha-manager', 'add', '100');
    await go(it, '/dc/ha/fencing');
    await it.getByText(/whichever is faster/).waitFor();
    await it.getByRole('row', { name: /node2 \(active, watchdog active.*held: \d+s left/ }).waitFor();
    await isAccessible(it);
    await shoot(it, 'fencing-page');
});

journey('a node whose API hangs spoils its own cards alone', async (it) => {
    const QUICK = { timeout: 20_000 }; /* a node waits 30 s for another */
    lab('daemon', 'stop', 'node3', 'proxyd');
    try {
        await it.reload();
        await it.getByText(/whichever is faster/).waitFor(QUICK);
        await go(it, '/dc/overview');
        await it.getByRole('link', { name: /^The API of node3 does not respond/ }).click();
        await it.getByRole('region', { name: 'Links' }).getByText('reaches node1, node2').first().waitFor();
        await it.getByRole('region', { name: 'Load' }).getByRole('alert').getByText(/node3/).waitFor();
        await shoot(it, 'node-unreachable');
        /* More questions than the browser has connections. */
        for (const tab of ['Disks', 'Network', 'Services', 'Journal', 'Task History', 'Summary']) {
            await it.getByRole('link', { name: tab, exact: true }).click();
            await it.getByRole('region', { name: tab, exact: true }).getByText('Loading…').first().waitFor();
        }
        await go(it, '/node/node2');
        await it.getByText(/^Quorate \d/).waitFor(QUICK);
        assert.equal(await it.locator('.problem').count(), 0);
    } finally {
        lab('daemon', 'start', 'node3', 'proxyd');
    }
    await go(it, '/dc/overview');
    await it.getByRole('region', { name: 'Verdict' }).waitFor();
    await it.getByRole('link', { name: /^The API of node3 does not respond/ }).waitFor({ state: 'detached' });
});

journey('charts have figures, for readers as a table', async (it) => {
    await go(it, '/node/node1');
    await it.locator('.plot canvas').first().waitFor({ timeout: 240_000 });
    await it.getByText('As a table').first().click();
    await it.locator('table.plain').getByText(/\d %/).first().waitFor();
    await isAccessible(it);
    await shoot(it, 'charts');
});

journey('another page opens at its top', async (it) => {
    await it.setViewportSize({ width: 1440, height: 500 });
    await it.getByText('As a table').last().scrollIntoViewIfNeeded();
    await go(it, '/dc/overview');
    await it.getByRole('region', { name: 'Verdict' }).waitFor();
    await it.waitForFunction(() => document.querySelector('main')!.scrollTop === 0);
});
