import assert from 'node:assert/strict';
import { readdirSync, statSync } from 'node:fs';
import { go, isAccessible, isSafe, journey, lab, logIn, newPage, on, overhang, shoot } from './browser.ts';

/* The gate: from a login to a failover that is watched. */

journey('a wrong password is refused, the right one lets in', async (it) => {
    await it.getByLabel('User name').waitFor();
    await it.getByText('node1', { exact: true }).waitFor();
    await it.getByText('has quorum').waitFor();
    await isAccessible(it);
    await shoot(it, 'login');
    await logIn(it, 'root', 'wrong');
    await it.getByText('User name, password or code is wrong.').waitFor();
    await logIn(it);
    await it.getByRole('heading', { name: 'lab', exact: true }).waitFor();
});

journey('with the warnings of a lab accepted, the overview says that it is safe', async (it) => {
    await isSafe(it);
    await it.getByText('3 of 3 nodes are online').waitFor();
    await isAccessible(it);
});

journey('it has come in 200 KB, and no later part but the consoles has more than 60', async (it) => {
    const sizes = await it.evaluate(() =>
        performance.getEntries().map((entry) => (entry as PerformanceResourceTiming).transferSize ?? 0),
    );
    const bytes = sizes.reduce((sum, size) => sum + size);
    console.log(`# first load: ${bytes} bytes`);
    const www = `${process.env.BUILD}/www`;
    const packed = readdirSync(www).filter((name) => name.endsWith('.js.gz'));
    const size = (name: string) => statSync(`${www}/${name}`).size;
    assert.ok(bytes > size(packed.find((name) => name.startsWith('app-'))!) && bytes <= 200_000, `${bytes} bytes`);
    assert.deepEqual(
        packed.filter((name) => !/^(app|screen|terminal)-/.test(name) && size(name) > 60_000),
        [],
    );
});

journey('Help opens the guide at the page of the current tab, also on a phone', async (it) => {
    await go(it, '/dc/ha/fencing');
    await it.locator('a[rel=help][href*=fencing]').waitFor();
    const [guide] = await Promise.all([
        it.context().waitForEvent('page'),
        it.getByRole('link', { name: 'Help' }).click(),
    ]);
    await guide.getByRole('heading', { level: 1, name: /watchdogs and fence devices/i }).waitFor();
    await guide.waitForLoadState();
    await guide.setViewportSize({ width: 390, height: 844 });
    assert.equal(await overhang(guide), 0);
    await guide.goto(new URL('./', guide.url()).href);
    await guide.getByRole('main').locator('a[href="fencing.html"]').first().waitFor();
    await guide.close();
});

journey('a guest is created, protected and started', async (it) => {
    await it.getByRole('button', { name: 'Create VM' }).click();
    const dialog = it.getByRole('dialog');
    await dialog.getByLabel('Node').selectOption('node1');
    await dialog.getByLabel('VM ID').fill('100');
    await dialog.getByLabel('Name', { exact: true }).fill('web');
    await dialog.getByRole('button', { name: 'Disks' }).click();
    await dialog.getByLabel('Storage').selectOption('shared');
    await dialog.getByLabel('Size (GiB)').fill('1');
    await dialog.getByRole('button', { name: 'Memory' }).click();
    await dialog.getByLabel(/^Memory \(MiB\)/).fill('128');
    await dialog.getByRole('button', { name: 'Skip to the end' }).click();
    await isAccessible(it);
    await shoot(it, 'create');
    await dialog.getByRole('button', { name: 'Create', exact: true }).click();
    await it.getByText('TASK OK').waitFor();
    await it.getByRole('button', { name: 'Close', exact: true }).click();
    await go(it, '/guest/100/ha');
    await it.getByRole('heading', { name: 'High availability' }).waitFor();
    await it.locator('.page-head').getByText('running').waitFor();
});

journey('rules that contradict each other are refused before they are saved', async (it) => {
    await go(it, '/dc/ha/rules');
    await it.getByRole('button', { name: 'Node rule' }).click();
    const dialog = it.getByRole('dialog');
    await dialog.getByLabel('Name').fill('home');
    await dialog.getByLabel(/vm:100/).check();
    await dialog.getByLabel('Priority of node1').selectOption('1');
    await dialog.getByLabel('Strict').check();
    await dialog.getByText('No VM would move.').waitFor();
    await dialog.getByRole('button', { name: 'Save' }).click();
    await it.getByRole('cell', { name: 'home', exact: true }).waitFor();

    await it.getByRole('button', { name: 'Node rule' }).click();
    await dialog.getByLabel('Name').fill('away');
    await dialog.getByLabel(/vm:100/).check();
    await dialog.getByLabel('Priority of node2').selectOption('1');
    await dialog.getByLabel('Strict').check();
    await dialog.getByText('HA will ignore the rule').first().waitFor();
    await shoot(it, 'contradiction');
    await dialog.getByRole('button', { name: 'Cancel' }).click();
    await it.getByRole('button', { name: 'Remove home' }).click();
    await dialog.getByRole('button', { name: 'Remove' }).click();
    await it.getByText('No rules').waitFor();
});

journey('a running guest moves, and the log tells how', async (it) => {
    await go(it, '/guest/100/summary');
    await it.getByRole('main').getByRole('button', { name: 'Migrate', exact: true }).click();
    const dialog = it.getByRole('dialog');
    await dialog.getByRole('radio', { name: /node3/ }).check();
    await isAccessible(it);
    await dialog.getByRole('button', { name: 'Migrate to node3' }).click();
    await dialog.getByText('TASK OK').waitFor();
    await dialog
        .getByLabel('Log of the task')
        .getByText(/downtime/)
        .first()
        .waitFor();
    await shoot(it, 'migrate');
    await dialog.getByRole('button', { name: 'Close', exact: true }).click();
    await it.locator('.page-head').getByText('on node3').waitFor();
    await go(it, '/guest/100');
    await it.getByText('Confinement').waitFor();
});

journey('a VM leaves the open console of a user who loses its permission', async () => {
    const pveum = (...words: string[]) => on('node1', 'pveum', ...words);
    pveum('user', 'add', 'eve@pve', '--password', 'lovelace1815');
    pveum('acl', 'modify', '/', '--users', 'eve@pve', '--roles', 'PVEAuditor');
    const other = await newPage();
    await logIn(other, 'eve', 'lovelace1815', 'pve');
    const link = other.locator('a[href^="#/guest/100"]');
    await link.first().waitFor();
    await go(other, '/guest/100');
    await other.getByRole('heading', { name: /100/ }).first().waitFor();
    pveum('acl', 'modify', '/vms/100', '--users', 'eve@pve', '--roles', 'NoAccess');
    await other.getByText('VM 100 does not exist, or you have no permission to see it.').waitFor();
    await link.first().waitFor({ state: 'detached' });
    pveum('acl', 'delete', '/vms/100', '--users', 'eve@pve', '--roles', 'NoAccess');
    await other.getByRole('heading', { name: /100/ }).first().waitFor();
    await other.context().close();
});

journey('a node loses power: it is seen at once, and the guest runs again elsewhere', async (it) => {
    await go(it, '/dc/overview');
    await isSafe(it);
    await it.getByText(/1 restarts in about/).waitFor();
    await shoot(it, 'overview');
    const said = await it.evaluateHandle(() => {
        const texts: string[] = [];
        const look = () => texts.push(document.querySelector('main')!.innerText);
        new MutationObserver(look).observe(document.body, { subtree: true, childList: true, characterData: true });
        return texts;
    });
    lab('power', 'off', 'node3');
    await it.getByRole('link', { name: 'Node node3 is down' }).waitFor();
    /* A second before the ring is formed without it. */
    assert.match((await said.jsonValue()).join(), /Node node3 does not respond/);
    await shoot(it, 'node-down');
    await go(it, '/guest/100/ha');
    await it
        .locator('.page-head')
        .getByText(/on node[12]/)
        .waitFor();
    await it.locator('.page-head').getByText('running').waitFor();
    await go(it, '/dc/ha/timeline');
    await it.getByRole('heading', { name: /node3 failed/ }).waitFor();
    await it.getByText('node3 is fenced').first().waitFor();
    await shoot(it, 'timeline');
    await go(it, '/node/node3');
    await it.getByRole('region', { name: 'node3 is down' }).getByText('Fenced by').waitFor();
    await it.getByRole('row', { name: /100 .* node[12] least load after \d+s/ }).waitFor();
    await shoot(it, 'node-lost');
    assert.equal(lab('history', '--overlaps', '100'), '');
});

journey('Log out ends the session, also for a copy of its cookie', async (it) => {
    const cookies = await it.context().cookies();
    const other = await it.context().newPage();
    await other.goto(it.url());
    await other.locator('.page').waitFor();
    await it.bringToFront();
    await it.getByRole('button', { name: /root@pam/ }).click();
    await it.getByText('Log out').click();
    await it.getByLabel('Password').waitFor();
    await other.locator('.app').waitFor({ state: 'detached' });
    await other.close();
    assert.deepEqual(await it.context().cookies(), []);
    await it.context().addCookies(cookies);
    assert.equal(await it.evaluate(async () => (await fetch('/api2/json/nodes')).status), 401);
    await it.reload();
    await it.getByLabel('Password').waitFor();
});
