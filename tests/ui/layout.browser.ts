import assert from 'node:assert/strict';
import type { Locator } from 'playwright-core';
import { eachForItself, go, inspect, journey, lab, logIn, on, shoot, tabTo } from './browser.ts';

/* The datacenter's pages fit a desktop and a phone. */
eachForItself();

const NAME = 'customer-database-replica-02';
const DESKTOP = { width: 1440, height: 900 };
const PHONE = { width: 390, height: 844 };
const clipped = (box: Locator) => box.evaluate((element) => element.scrollWidth - element.clientWidth);

journey('the side menu works by keyboard, and collapses on a phone', async (it) => {
    const menu = it.getByRole('navigation', { name: 'Sections of the page' });
    await logIn(it);
    await tabTo(menu.getByRole('group', { name: 'Inventory' }).getByRole('link', { name: 'Nodes' }), 'Enter');
    await it.waitForURL(/#\/dc\/nodes$/);
    await inspect(it, 'menu');
    await it.setViewportSize(PHONE);
    await tabTo(menu.getByRole('button', { name: 'Menu: Nodes' }), 'Enter');
    await shoot(it, 'menu-open-phone');
    await tabTo(menu.getByRole('link', { name: 'Pools' }), 'Enter');
    await menu.getByRole('button', { name: 'Menu: Pools', expanded: false }).waitFor();
    await it.keyboard.press('Enter');
    await tabTo(menu.getByRole('link', { name: 'Overview' }), 'Escape');
    await menu.getByRole('link', { name: 'Overview' }).waitFor({ state: 'hidden' });
    await it.setViewportSize(DESKTOP);
});

journey('a long VM name is shown whole', async (it) => {
    on('node1', 'qm', 'create', '200', '--name', NAME, '--memory', '32', '--virtio0', 'local:0.01', '--tags', 'db');
    await go(it, '/dc/guests');
    assert.equal(await clipped(it.getByRole('main').getByRole('cell', { name: NAME })), 0);
    assert.equal(await clipped(it.locator('.tree').getByText(NAME)), 0);
    await inspect(it, 'long-name');
});

journey('the buttons of a replication job need no scrolling', async (it) => {
    on('node1', 'pvesr', 'create-local-job', '200-0', 'node2');
    await go(it, '/dc/replication');
    await it.getByRole('row', { name: /OK.*200-0/ }).waitFor();
    on('node1', 'pvesr', 'verify', '200-0');
    await it.getByRole('row', { name: /verified.*200-0/ }).waitFor();
    await inspect(it, 'replication-jobs');
    for (const size of [PHONE, DESKTOP]) {
        await it.setViewportSize(size);
        assert.equal(await clipped(it.locator('main .table')), 0);
    }
});

journey('unknown pending updates have a reason, and can be refreshed', async (it) => {
    const route = '**/nodes/*/apt/update*';
    const failed = it.getByRole('row', { name: /node1.*unknown: \S/ });
    await it.route(route, (request) => request.abort());
    await go(it, '/dc/updates');
    await failed.waitFor();
    lab('power', 'off', 'node2');
    await it.getByRole('row', { name: /node2.*unknown: the node is offline/ }).waitFor();
    await inspect(it, 'pending-unknown');
    await it.unroute(route);
    await it.getByRole('button', { name: 'Refresh' }).click();
    await it.getByRole('row', { name: /node1.*(up to date|\d+ package|the package lists (are|were)|did not finish)/ }).waitFor();
});
