import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { createGuest, go, isAccessible, journey, lab, logIn, on, shoot, tabTo, typeIn } from './browser.ts';

/* Where guests run: what the page foretells is what comes. */

const PATIENCE = { timeout: 120_000 };

/** The node that the page of guest 100 names, once it runs there. */
async function runsOn(it: Page, node: string): Promise<void> {
    await go(it, '/guest/100/ha');
    await it.locator('.page-head').getByText(`on ${node}`).waitFor(PATIENCE);
    await it.locator('.page-head').getByText('running').waitFor(PATIENCE);
}

async function isBack(it: Page, node: string): Promise<void> {
    await go(it, '/dc/nodes');
    await it
        .getByRole('row', { name: new RegExp(node) })
        .getByText('online')
        .waitFor(PATIENCE);
}

journey('a guest is put under HA by keyboard alone', async (it) => {
    createGuest('node1', 100);
    createGuest('node1', 101);
    await logIn(it);
    await it.getByRole('heading', { name: 'lab', exact: true }).waitFor();
    await go(it, '/dc/ha/status');
    await it.getByText('No VM is protected yet.').waitFor();
    await tabTo(it.getByRole('button', { name: 'Add', exact: true }), 'Enter');
    await it.getByRole('dialog').waitFor();
    await isAccessible(it);
    await typeIn(it.getByRole('dialog').getByLabel('VM'), '100');
    await typeIn(it.getByRole('dialog').getByLabel('Comment'), 'the shop');
    await it.keyboard.press('Enter');
    await it.getByRole('table', { name: 'Resources' }).getByText('the shop').waitFor();
    await runsOn(it, 'node1');
});

journey('a rule moves what its preview has said', async (it) => {
    await go(it, '/dc/ha/rules');
    await it.getByRole('button', { name: 'Node rule' }).click();
    const dialog = it.getByRole('dialog');
    await dialog.getByLabel('Name').fill('home');
    await dialog.getByLabel(/vm:100/).check();
    await dialog.getByLabel('Priority of node2').selectOption('100');
    await dialog.getByLabel('Priority of node3').selectOption('10');
    await dialog.getByText(/guest100: VM 100 will migrate from node1 to node2/).waitFor();
    await shoot(it, 'preview');
    await dialog.getByRole('button', { name: 'Save' }).click();
    await it.getByRole('cell', { name: 'home', exact: true }).waitFor();
    await runsOn(it, 'node2');
});

journey('the Relocate dialog warns that the priorities would bring the VM back', async (it) => {
    await go(it, '/dc/ha/status');
    const dialog = it.getByRole('dialog');
    await it.getByRole('button', { name: 'Move vm:100', exact: true }).click();
    await it.getByRole('menuitem', { name: 'Relocate' }).click();
    await dialog.getByLabel('Target').selectOption('node3');
    await dialog.getByText(/straight back to node2, which the rule home prefers/).waitFor();
    await dialog.getByRole('button', { name: 'Cancel' }).click();
});

journey('where the overview said: to the second priority, and back to the first', async (it) => {
    await go(it, '/dc/overview');
    const plan = it.getByRole('table', { name: 'If a node fails now' }).getByRole('row', { name: /node2/ });
    await plan.getByText(/1 restarts in about \d+ s on node3/).waitFor();
    lab('power', 'off', 'node2');
    await it.getByRole('link', { name: 'Node node2 is down' }).waitFor();
    await runsOn(it, 'node3');
    lab('power', 'on', 'node2');
    await runsOn(it, 'node2');
});

journey('between equal priorities it stays where it is', async (it) => {
    await go(it, '/dc/ha/rules');
    await it.getByRole('button', { name: 'Edit home' }).click();
    const dialog = it.getByRole('dialog');
    await dialog.getByLabel('Priority of node3').selectOption('100');
    await dialog.getByText('No VM would move.').waitFor();
    await dialog.getByRole('button', { name: 'Save' }).click();
    await dialog.waitFor({ state: 'detached' });
    lab('power', 'off', 'node2');
    await runsOn(it, 'node3');
    lab('power', 'on', 'node2');
    await isBack(it, 'node2');
    await it.waitForTimeout(10_000);
    await runsOn(it, 'node3');
});

journey('the timeline tells of the moves that there were', async (it) => {
    await go(it, '/dc/ha/timeline');
    const story = it.getByRole('region', { name: /node2 failed/ }).first();
    await story
        .getByRole('row', { name: /node3 highest priority in its rule after \d+s/ })
        .first()
        .waitFor();
    await shoot(it, 'timeline-priorities');
    const ran = lab('history', '100')
        .split('\n')
        .slice(1)
        .map((line) => line.split(/\s+/)[1]);
    assert.deepEqual(ran, ['node1', 'node2', 'node3', 'node2', 'node3']);
    assert.equal(lab('history', '--overlaps', '100'), '');
});

journey('guests without room to be apart: the rule is refused, and names who stands against it', async (it) => {
    on('node1', 'ha-manager', 'add', '101', '--state', 'stopped');
    on('node1', 'ha-manager', 'rules', 'set', 'node-affinity', 'home', '--nodes', 'node3', '--strict', '1');
    on('node1', 'ha-manager', 'rules', 'set', 'node-affinity', 'home', '--resources', '100,101');
    await go(it, '/dc/ha/rules');
    await tabTo(it.getByRole('button', { name: 'Resource rule' }), 'Enter');
    const dialog = it.getByRole('dialog');
    await typeIn(dialog.getByLabel('Name'), 'apart');
    await tabTo(dialog.getByLabel(/vm:100/), 'Space');
    await tabTo(dialog.getByLabel(/vm:101/), 'Space');
    await typeIn(dialog.getByLabel('Affinity'), 'Keep Separate');
    await dialog
        .getByText(/HA will ignore the rule .*(vm:100.*vm:101|home)/)
        .first()
        .waitFor();
    await shoot(it, 'no-room-apart');
    await tabTo(dialog.getByRole('button', { name: 'Save' }), 'Enter');
    await dialog
        .locator('.wrong')
        .getByText(/restricted to fewer nodes/)
        .waitFor();
    await isAccessible(it);
    await tabTo(dialog.getByRole('button', { name: 'Cancel' }), 'Enter');
    assert.doesNotMatch(on('node1', 'ha-manager', 'rules', 'list'), /apart/);
});

journey('from the list of resources: who goes along is told, and a guest is relocated', async (it) => {
    on('node1', 'ha-manager', 'rules', 'remove', 'home');
    on(
        'node1',
        'ha-manager',
        'rules',
        'add',
        'resource-affinity',
        'pair',
        '--resources',
        '100,101',
        '--affinity',
        'positive',
    );
    await go(it, '/dc/ha/status');
    const dialog = it.getByRole('dialog');
    await it.getByRole('button', { name: 'Move vm:100', exact: true }).click();
    await it.getByRole('menuitem', { name: 'Migrate' }).click();
    await dialog.getByRole('radio', { name: /node2.*Also migrated, by a rule: vm:101/ }).waitFor();
    await shoot(it, 'goes-along');
    await dialog.getByRole('button', { name: 'Cancel' }).click();
    on('node1', 'ha-manager', 'rules', 'remove', 'pair');
    await it.getByRole('button', { name: 'Move vm:100', exact: true }).click();
    await it.getByRole('menuitem', { name: 'Relocate' }).click();
    await dialog.getByLabel('Target').selectOption('node2');
    await dialog.getByRole('button', { name: 'Relocate' }).click();
    await dialog.waitFor({ state: 'detached' });
    await runsOn(it, 'node2');
});

journey('a change that takes away that any node may fail is made, and warned of until that was read', async (it) => {
    const dialog = it.getByRole('dialog');
    const warning = it.getByRole('alert').filter({ hasText: /would not restart/ });
    assert.equal(await warning.count(), 0);
    await go(it, '/dc/ha/rules');
    await it.getByRole('button', { name: 'Node rule' }).click();
    await dialog.getByLabel('Name').fill('tied');
    await dialog.getByLabel(/vm:100/).check();
    await dialog.getByLabel('Priority of node2').selectOption('1');
    await dialog.getByLabel('Strict').check();
    await dialog.getByRole('button', { name: 'Save' }).click();
    await dialog.waitFor({ state: 'detached' });
    await it.getByRole('cell', { name: 'tied', exact: true }).waitFor();
    await it.waitForTimeout(6000); /* longer than good news stays */
    assert.match(await warning.innerText(), /^VM 100 would not restart if node2 fails: its rules leave no node/);
    await isAccessible(it);
    await shoot(it, 'caution');
    await tabTo(warning.getByRole('button', { name: 'Understood' }), 'Enter');
    await warning.waitFor({ state: 'detached' });
    on('node1', 'ha-manager', 'rules', 'remove', 'tied');
});

journey('Create VM says that a local disk needs protection in order to restart elsewhere', async (it) => {
    const dialog = it.getByRole('dialog');
    await it.getByRole('button', { name: 'Create VM' }).click();
    await dialog.getByLabel('VM ID').fill('102');
    await dialog.getByRole('button', { name: 'Disks' }).click();
    await dialog.getByLabel('Storage').selectOption('local');
    await dialog.getByLabel('Size (GiB)').fill('1');
    await dialog.getByRole('button', { name: 'Memory' }).click();
    await dialog.getByLabel(/^Memory \(MiB\)/).fill('128');
    await dialog.getByRole('button', { name: 'Skip to the end' }).click();
    await dialog.getByText(/If node1 fails, it fits on/).waitFor();
    await dialog.getByLabel('Protect by HA').uncheck();
    await dialog.getByText('If node1 fails, it stays down: its disk is only on that node.').waitFor();
    await shoot(it, 'caution-create');
});
