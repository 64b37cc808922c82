import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { go, isAccessible, isSafe, journey, lab, newPage, on, shoot, tabTo, typeIn } from './browser.ts';

/* A first day, without a mouse. */

const press = (it: Page, name: string) => tabTo(it.getByRole('button', { name, exact: true }).last(), 'Enter');
const openTab = (it: Page, name: string) =>
    tabTo(it.getByLabel('Sections of the page').getByRole('link', { name, exact: true }), 'Enter');

async function choose(it: Page, menu: string, item: string): Promise<void> {
    await press(it, menu);
    await it.locator('[role=menuitem]:focus').waitFor();
    const place = (await it.getByRole('menuitem').allInnerTexts()).indexOf(item);
    assert.notEqual(place, -1, item);
    for (let n = 0; n < place; n++) await it.keyboard.press('ArrowDown');
    await it.keyboard.press('Enter');
}

journey('the way in, and the overview', async (it) => {
    await typeIn(it.getByLabel('User name'), 'root');
    await typeIn(it.getByLabel('Password'), `${lab('password')}\n`);
    await isSafe(it);
    await tabTo(it.getByRole('link', { name: 'What if…' }), 'Enter');
    await it.getByLabel('node1 fails').waitFor();
});

journey('a guest is created with a disk of its own, and a copy of it', async (it) => {
    const dialog = it.getByRole('dialog');
    const steps: Record<string, string>[] = [
        { Node: 'node2', Name: 'web' },
        {},
        {},
        { Storage: 'local', 'Size (GiB)': '1', 'Replicate to': 'node3', Schedule: 'sun 3:00' },
        {},
        { 'Memory (MiB)': '128' },
        {},
    ];
    await press(it, 'Create VM');
    for (const fields of steps) {
        for (const [label, text] of Object.entries(fields)) await typeIn(dialog.getByLabel(label).first(), text);
        await isAccessible(it);
        if (fields.Storage) await shoot(it, 'create-replicated');
        await press(it, 'Next');
    }
    await tabTo(dialog.getByLabel('Protect by HA'), 'Space');
    await press(it, 'Create');
    await it.getByText('TASK OK').waitFor();
    await it.keyboard.press('Escape');
    await go(it, '/guest/100/replication');
    await it.getByRole('row', { name: /OK 100-0.*node3.*sun 3:00/ }).waitFor();
    await it.locator('.page-head').getByText('running').waitFor();
});

journey('it is paused, resumed, and woken from its disk', async (it) => {
    const state = it.getByRole('region', { name: 'State' });
    await openTab(it, 'Summary');
    await choose(it, 'More actions', 'Pause');
    await press(it, 'Pause');
    await state.getByText('paused').waitFor();
    await choose(it, 'More actions', 'Resume');
    await state.getByText('running').waitFor();
    on('node2', 'qm', 'suspend', '100', '--todisk', '1');
    await it.getByText('locked: suspended').waitFor();
    await state.getByText('stopped').waitFor();
    await choose(it, 'More actions', 'Start');
    await it.getByText('locked: suspended').waitFor({ state: 'detached' });
});

journey('a copy that is older than its guest allows is not green', async (it) => {
    on('node1', 'ha-manager', 'add', 'vm:100', '--max-loss', '1');
    await openTab(it, 'Replication');
    await it.getByText('late: over 1s').waitFor();
    await shoot(it, 'replication-late');
    await go(it, '/dc/overview');
    await it
        .getByRole('main')
        .getByRole('link', { name: /VM 100 would lose more than max-loss allows/ })
        .waitFor();
    await go(it, '/node/node2');
    await it.getByText(/held: \d+s left/).waitFor();
});

journey('a filter is kept as a view', async (it) => {
    await openTab(it, 'VMs');
    await typeIn(it.getByLabel('Filter VMs'), 'tag:shop');
    await choose(it, 'Views', 'Save this view');
    await typeIn(it.getByRole('dialog').getByLabel('Name'), 'Shop\n');
    await it.getByRole('dialog').waitFor({ state: 'detached' });
    await go(it, '/dc/guests');
    await it.reload();
    await choose(it, 'Views', 'Shop');
    await it.getByText('No VM matches the filter.').waitFor();
    await choose(it, 'Views', 'Remove Shop');
});

journey('on a telephone, in the dark, and at 400 %', async (it) => {
    await it.emulateMedia({ colorScheme: 'dark' });
    for (const size of [
        { width: 360, height: 740 },
        { width: 320, height: 256 },
    ]) {
        await it.setViewportSize(size);
        await go(it, '/dc/overview');
        await press(it, 'Menu: Overview');
        await openTab(it, 'VMs');
        await tabTo(it.getByRole('main').getByRole('link', { name: '100', exact: true }), 'Enter');
        await it.getByRole('heading', { name: '100 web' }).waitFor();
        await isAccessible(it);
    }
    await it.setViewportSize({ width: 1440, height: 900 });
});

journey("the login page has the cluster's language, and its text to agree to", async (it) => {
    await go(it, '/dc/options');
    await press(it, 'Edit Consent text at login');
    await typeIn(it.getByRole('dialog').getByRole('textbox'), 'Nur für Befugte.\nAlles wird notiert.');
    await press(it, 'Save');
    await it.getByRole('cell', { name: /Nur für Befugte/ }).waitFor();
    on('node1', 'pvesh', 'set', '/cluster/options', '--language', 'de');
    const other = await newPage();
    await other.getByText('Alles wird notiert.').waitFor();
    await typeIn(other.getByLabel('Benutzername'), 'root');
    await typeIn(other.getByLabel('Passwort'), `${lab('password')}\n`);
    await other.locator('[type=checkbox]:invalid:focus').waitFor();
    await tabTo(other.getByLabel('Ich stimme zu'), 'Space');
    await isAccessible(other);
    await shoot(other, 'consent');
    await press(other, 'Anmelden');
    await other.getByRole('heading', { name: 'lab', exact: true }).waitFor();
    await other.context().close();
});

journey('without quorum a button is reached and does nothing, and the login page says why', async (it) => {
    lab('power', 'off', 'node2');
    lab('power', 'off', 'node3');
    await tabTo(it.getByRole('button', { name: 'Create VM', disabled: true }), 'Enter');
    await (await newPage()).getByText('Kein Quorum').waitFor();
    assert.equal(await it.getByRole('dialog').count(), 0);
});
