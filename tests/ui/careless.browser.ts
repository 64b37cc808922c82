import assert from 'node:assert/strict';
import { createGuest, eachForItself, go, journey, lab, logIn, newPage, on, overhang, shoot } from './browser.ts';

/* People who are in a hurry, and some who mean harm. */
eachForItself();

const SCRIPT = `<img src=x onerror="document.title='taken'"><script>document.title='taken'</script>`;
const LONG = `${'a'.repeat(60)}.${'b'.repeat(60)}.${'c'.repeat(60)}.${'d'.repeat(60)}`;

journey('the way in', async (it) => {
    createGuest('node1', 100);
    createGuest('node1', 101);
    await logIn(it);
    await it.getByRole('heading', { name: 'lab', exact: true }).waitFor();
});

journey('markup in notes and comments is text', async (it) => {
    on('node1', 'qm', 'set', '100', '--description', SCRIPT);
    on('node1', 'pvesh', 'create', '/pools', '--poolid', 'odd', '--comment', SCRIPT);
    on('node1', 'pvesh', 'set', '/cluster/options', '--description', SCRIPT);
    on('node1', 'ha-manager', 'add', '100', '--state', 'stopped', '--comment', SCRIPT);
    on('node1', 'pveum', 'user', 'add', 'eve@pve', '--firstname', SCRIPT, '--comment', SCRIPT);
    const pages = ['/guest/100/summary', '/guest/100/options', '/dc/pools', '/dc/options', '/dc/ha/status'];
    for (const page of [...pages, '/dc/permissions/users', '/dc/tasks', '/dc/log']) {
        await go(it, page);
        await it.locator('.page-body').waitFor();
        await it.waitForFunction(() => document.querySelector('.page-body .loading') === null);
        assert.equal(await it.locator('img[src=x]').count(), 0, page);
        assert.notEqual(await it.title(), 'taken', page);
        if (pages.includes(page)) await it.getByText('<img src=x').first().waitFor();
    }
});

journey('markup in an address is text, and half an address opens the page', async (it) => {
    await go(it, `/dc/guests?q=${encodeURIComponent(SCRIPT)}`);
    await it.getByRole('searchbox').last().waitFor();
    assert.equal(await it.locator('img[src=x]').count(), 0);
    await it.goto(`${it.url().split('#')[0]}?x#/dc/guests?q=100%`);
    await it
        .getByRole('link', { name: /guest101/ })
        .first()
        .waitFor();
});

journey('the longest names leave the page as wide as it was', async (it) => {
    on('node1', 'qm', 'set', '101', '--name', LONG, '--tags', 't'.repeat(60), '--description', 'x'.repeat(3000));
    for (const width of [1440, 360]) {
        await it.setViewportSize({ width, height: 900 });
        for (const page of ['/guest/101/summary', '/guest/101/options', '/dc/guests', '/dc/overview']) {
            await go(it, page);
            await it.locator('.page-body').waitFor();
            await it.waitForFunction(() => document.querySelector('.page-body .loading') === null);
            const over = await overhang(it);
            await shoot(it, `long${page.replaceAll('/', '-')}-${width}`);
            assert.ok(over <= 0, `${page} is ${over} px too wide at ${width}`);
        }
    }
    await it.setViewportSize({ width: 1440, height: 900 });
    on('node1', 'qm', 'set', '101', '--name', 'guest101');
});

journey('who goes back leaves the dialog, too', async (it) => {
    await go(it, '/guest/100/summary');
    await go(it, '/guest/101/summary');
    await it.getByRole('heading', { name: /101/ }).waitFor();
    await it.getByRole('main').getByRole('button', { name: 'Migrate', exact: true }).click();
    await it.getByRole('dialog').waitFor();
    await it.goBack();
    await it.getByRole('heading', { name: /100/ }).waitFor();
    await it.getByRole('dialog').waitFor({ state: 'detached' });
});

journey('two people change one guest: the second is told, and keeps what was entered', async (it) => {
    await go(it, '/guest/101/options');
    await it.getByRole('button', { name: 'Edit Notes' }).click();
    await it.getByRole('textbox', { name: 'Notes' }).fill('mine');
    on('node1', 'qm', 'set', '101', '--description', 'theirs');
    await it.getByRole('dialog').getByRole('button', { name: 'Save' }).click();
    await it
        .getByRole('dialog')
        .getByRole('alert')
        .getByText(/changed meanwhile, to: theirs/)
        .waitFor();
    await shoot(it, 'two-people');
    assert.equal(await it.getByRole('textbox', { name: 'Notes' }).inputValue(), 'mine');
    assert.match(on('node1', 'qm', 'config', '101'), /theirs/);
    await it.getByRole('dialog').getByRole('button', { name: 'Save' }).click();
    await it.getByRole('cell', { name: 'mine' }).waitFor();
});

journey('the connection goes while a form is sent: it can be sent again', async (it) => {
    await go(it, '/guest/101/options');
    await it.getByRole('button', { name: 'Edit Notes' }).click();
    await it.getByRole('textbox', { name: 'Notes' }).fill('from a train');
    await it.context().setOffline(true);
    const save = it.getByRole('dialog').getByRole('button', { name: 'Save' });
    try {
        await save.click();
        await it.getByRole('dialog').getByText(/does not respond/).waitFor();
    } finally {
        await it.context().setOffline(false);
    }
    await save.click();
    await it.getByRole('cell', { name: 'from a train' }).waitFor();
});

journey('others work at the same list: what they did not touch is saved, what they did is told', async (it) => {
    const dialog = it.getByRole('dialog');
    const save = dialog.getByRole('button', { name: 'Save' });
    await go(it, '/guest/100/ha');
    await it.getByRole('button', { name: 'Edit', exact: true }).click();
    await dialog.getByLabel('Comment').fill('the shop');
    on('node1', 'ha-manager', 'add', '101', '--state', 'stopped');
    await save.click();
    await it.getByRole('definition').getByText('the shop').waitFor();

    await go(it, '/guest/101/hardware');
    await it.getByRole('button', { name: 'Edit memory' }).click();
    await dialog.getByRole('spinbutton', { name: /Memory/ }).fill('160');
    on('node1', 'qm', 'set', '101', '--memory', '144');
    await save.click();
    await dialog.getByText(/changed meanwhile, to: 144/).waitFor();
    await save.click();
    await it.getByRole('cell', { name: '160 MiB' }).waitFor();
});

journey('forms show what holds, whoever has set it', async (it) => {
    const dialog = it.getByRole('dialog');
    on('node1', 'ha-manager', 'rules', 'add', 'node-affinity', 'home', '--resources', '100', '--nodes', 'node2:5');
    await go(it, '/dc/ha/rules');
    await it.getByRole('button', { name: 'Edit home' }).click();
    assert.equal(await dialog.getByLabel('Priority of node2').inputValue(), '5');
    await dialog.getByLabel('Comment').fill('mine');
    on('node1', 'ha-manager', 'rules', 'set', 'node-affinity', 'home', '--nodes', 'node2:5,node3:1');
    await dialog.getByRole('button', { name: 'Save' }).click();
    await dialog.getByText(/changed meanwhile/).waitFor();
    await dialog.getByRole('button', { name: 'Cancel' }).click();

    await go(it, '/guest/101/options');
    await it.getByRole('button', { name: 'Edit Use tablet for pointer' }).click();
    await dialog.getByLabel('Use tablet for pointer').uncheck();
    await dialog.getByRole('button', { name: 'Save' }).click();
    await dialog.waitFor({ state: 'detached' });
    assert.match(on('node1', 'qm', 'config', '101'), /tablet: 0/);
});

journey('a group, a role and a realm are made, after a change of mind', async (it) => {
    const dialog = it.getByRole('dialog');
    for (const what of ['groups', 'roles', 'realms']) {
        await go(it, `/dc/permissions/${what}`);
        await it.getByRole('main').getByRole('button', { name: 'Add' }).click();
        await dialog.getByLabel('Name', { exact: false }).first().fill('office');
        if (what === 'realms') {
            await dialog.getByLabel('Type').selectOption('openid');
            await dialog.getByLabel('Issuer URL').fill('https://login.example.org');
            await dialog.getByLabel('Type').selectOption('ldap');
            await dialog.getByLabel('Server').fill('10.0.0.9');
            await dialog.getByLabel('Base DN').fill('dc=example,dc=org');
            await dialog.getByLabel('Attribute of the user name').fill('uid');
            await dialog.getByLabel('Port').fill('636');
        }
        await dialog.getByRole('button', { name: 'Add' }).click();
        await it.getByRole('cell', { name: 'office', exact: true }).waitFor();
    }
    const realms = on('node1', 'cat', '/etc/pve/domains.cfg');
    assert.match(realms, /mode ldaps\n/);
    assert.match(realms, /verify 1/);
});

journey('a form stays when keys are hit by mistake, and Next goes as fast as one clicks', async (it) => {
    await it.getByRole('button', { name: 'Create VM' }).click();
    const dialog = it.getByRole('dialog');
    await dialog.getByLabel('Name', { exact: true }).fill('half done');
    await it.keyboard.press('Control+k');
    await dialog.getByRole('button', { name: 'Next' }).dblclick();
    assert.equal(await dialog.locator('[aria-current=step]').innerText(), 'System');
    await dialog.getByRole('button', { name: 'General' }).click();
    assert.equal(await dialog.getByLabel('Name', { exact: true }).inputValue(), 'half done');
    await dialog.getByRole('button', { name: 'Cancel' }).click();
});

journey('what somebody else has removed cannot be edited, and that is told', async (it) => {
    const dialog = it.getByRole('dialog');
    await go(it, '/dc/permissions/realms');
    await it.getByRole('button', { name: 'Edit office' }).waitFor();
    on('node1', 'pveum', 'realm', 'delete', 'office');
    await it.getByRole('button', { name: 'Edit office' }).click();
    await dialog.getByText(/does not exist/).waitFor();
    await dialog.getByRole('button', { name: 'Close' }).last().click();
});

journey('of many that are put under HA, each says how it went', async (it) => {
    const dialog = it.getByRole('dialog');
    on('node1', 'ha-manager', 'remove', '100');
    on('node1', 'ha-manager', 'remove', '101');
    await go(it, '/dc/guests');
    await it
        .getByRole('row', { name: /guest100/ })
        .getByText('–')
        .first()
        .waitFor();
    for (const vmid of [100, 101]) await it.getByLabel(`Select qemu/${vmid}`).check();
    await it.getByRole('main').getByRole('button', { name: 'Protect' }).click();
    on('node1', 'qm', 'set', '100', '--lock', 'backup');
    await dialog.getByRole('button', { name: 'Protect by HA' }).click();
    await dialog.getByText('2 of 2 done, 1 failed').waitFor();
    on('node1', 'qm', 'unlock', '100');
    on('node1', 'ha-manager', 'add', '100', '--state', 'stopped');
    await dialog.getByRole('button', { name: 'Close' }).click();
    assert.match(on('node1', 'ha-manager', 'config'), /vm:101/);
    on('node1', 'ha-manager', 'remove', '101');
});

journey('a guest that is off restarts nowhere', async (it) => {
    await go(it, '/dc/overview');
    await it
        .getByRole('table', { name: 'If a node fails now' })
        .getByRole('row', { name: /node1/ })
        .getByText('Nothing under HA runs there.')
        .waitFor();
});

journey('in German a dialog is German, too', async (it) => {
    const word = (name: string) => it.getByRole('menuitem', { name }).click();
    await it.getByRole('button', { name: 'User root@pam' }).click();
    await word('Deutsch');
    await go(it, '/storage/node1/local/content');
    await it.getByRole('button', { name: 'Hochladen' }).click();
    await it.getByRole('dialog').getByRole('option', { name: 'Container-Vorlage' }).waitFor({ state: 'attached' });
    await it.keyboard.press('Escape');
    await it.getByRole('button', { name: 'Benutzer root@pam' }).click();
    await word('English');
});

journey('an impatient finger starts a guest once', async (it) => {
    await go(it, '/guest/101/summary');
    await it.getByRole('main').getByRole('button', { name: 'Start', exact: true }).dblclick();
    await it.locator('.page-head').getByText('running').waitFor();
    const started = on('node1', 'pvesh', 'get', '/cluster/tasks', '--output-format', 'json');
    assert.equal(
        (JSON.parse(started) as { type: string; id: string }[]).filter(
            (task) => task.type === 'qmstart' && task.id === '101',
        ).length,
        1,
    );
});

journey('who is ignored by HA is not called protected', async (it) => {
    on('node1', 'ha-manager', 'add', '101', '--state', 'ignored');
    await go(it, '/dc/ha/status');
    await it.getByRole('table', { name: 'Resources' }).getByText('ignored').first().waitFor();
    await go(it, '/dc/overview');
    await it.getByText('1 running VM is not protected').click();
    await it.getByRole('region', { name: 'High availability' }).getByRole('button', { name: 'Protect' }).click();
    await it.getByRole('dialog').getByRole('button', { name: 'Protect' }).click();
    await it.getByText(/VM 101 is protected/).waitFor();
    await it.keyboard.press('Escape');
    await it.getByText('All running VMs are under HA.').waitFor();
    on('node1', 'ha-manager', 'remove', '101');
});

journey("a clock that is a day off: times are the cluster's", async () => {
    const other = await newPage();
    await other.clock.install({ time: Date.now() + 86_400_000 });
    await other.reload();
    await logIn(other, 'root', lab('password'));
    await other.getByRole('heading', { name: 'lab', exact: true }).waitFor();
    await go(other, '/dc/tasks');
    on('node1', 'qm', 'stop', '101');
    await other
        .getByRole('cell', { name: /Stop 101/ })
        .first()
        .waitFor();
    assert.equal(await other.getByText(/No live/).count(), 0);
    await shoot(other, 'wrong-clock');
    await other.context().close();
});

journey('who works for hours stays logged in', async () => {
    const other = await newPage();
    await other.clock.install();
    await other.reload();
    await logIn(other);
    await other.getByRole('heading', { name: 'lab', exact: true }).waitFor();
    const renewed = other.waitForResponse((response) => response.url().endsWith('/access/ticket') && response.ok());
    await other.clock.fastForward('16:00');
    assert.match((await (await renewed).headersArray()).map(({ name }) => name).join(), /set-cookie/i);
    await other.context().close();
});
