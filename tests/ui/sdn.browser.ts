import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { go, isAccessible, journey, logIn, on, shoot } from './browser.ts';

const dialog = (it: Page) => it.getByRole('dialog');
const pending = (it: Page) => it.getByRole('region', { name: 'Pending changes' });
const press = (it: Page, name: string) => dialog(it).getByRole('button', { name, exact: true }).click();

async function add(it: Page, part: string, fields: Record<string, string>): Promise<void> {
    await go(it, `/dc/sdn/${part}`);
    await it.locator(`nav.minor a[aria-current][href$="${part}"]`).waitFor();
    await it.getByRole('button', { name: 'Add', exact: true }).click();
    for (const [name, value] of Object.entries(fields)) {
        const field = dialog(it).locator(`[name="${name}"]`);
        const isList = await field.evaluate((element) => element.tagName === 'SELECT');
        await (isList ? field.selectOption(value) : field.fill(value));
    }
    await press(it, 'Add');
}

async function apply(it: Page, result: RegExp): Promise<void> {
    await pending(it).getByRole('button', { name: 'Apply' }).click();
    await press(it, 'Apply');
    await dialog(it).getByText(result).first().waitFor();
    await it.keyboard.press('Escape');
}

journey('a zone, a vnet and a subnet are created and applied', async (it) => {
    await logIn(it);
    await add(it, 'zones', { zone: 'lab', dhcp: 'dnsmasq' });
    await it.getByRole('row', { name: /lab simple all.*new/ }).waitFor();
    await add(it, 'vnets', { vnet: 'inner', zone: 'lab', alias: 'Test network' });
    await it.getByRole('row', { name: /inner lab/ }).waitFor();
    await add(it, 'subnets', {
        vnet: 'inner',
        subnet: '10.20.0.0/24',
        gateway: '10.21.0.1',
        'dhcp-range': '10.20.0.50-10.20.0.99',
    });
    await dialog(it).getByText('gateway 10.21.0.1 is not inside the subnet').waitFor();
    await dialog(it).locator('[name="gateway"]').fill('10.20.0.1');
    await press(it, 'Add');
    await it
        .getByRole('row', { name: /10\.20\.0\.0\/24 inner 10\.20\.0\.1 10\.20\.0\.50-10\.20\.0\.99 new/ })
        .waitFor();
    await isAccessible(it);
    await shoot(it, 'sdn-pending');
    await apply(it, /node1: OK/);
    await pending(it).getByText('All changes are applied.').waitFor();
    await go(it, '/dc/sdn/status');
    await it.getByRole('row', { name: 'lab node1 available' }).waitFor();
});

journey('a change is shown and rolled back', async (it) => {
    await go(it, '/dc/sdn/zones');
    await it.getByRole('button', { name: 'Edit lab' }).click();
    await dialog(it).getByLabel('MTU').fill('1400');
    await shoot(it, 'sdn-zone');
    await press(it, 'Save');
    await pending(it).getByText('mtu: – → 1400').waitFor();
    await pending(it).getByRole('button', { name: 'Roll back' }).click();
    await press(it, 'Roll back');
    await pending(it).getByText('All changes are applied.').waitFor();
});

journey('a vnet is offered as a bridge, and its NIC gets an address', async (it) => {
    on('node1', 'qm', 'create', '100', '--name', 'web', '--net0', 'virtio,bridge=vmbr0');
    await go(it, '/guest/100/hardware');
    await it.getByRole('button', { name: /^Edit .*net0/ }).click();
    await dialog(it).getByLabel('Bridge').selectOption({ label: 'inner: Test network' });
    await press(it, 'Save');
    await it.getByText(/bridge=inner/).waitFor();
    await go(it, '/dc/sdn/addresses');
    await it.getByRole('row', { name: /10\.20\.0\.50 inner .*100 web/ }).waitFor();
    await isAccessible(it);
    await shoot(it, 'sdn-addresses');
});

journey('a failing node is named with its reason', async (it) => {
    await add(it, 'vnets', { vnet: 'vmbr0', zone: 'lab' });
    await pending(it).getByText('vmbr0').waitFor();
    await apply(it, /node 'node1': vnet 'vmbr0': the device name 'vmbr0' is taken/);
    assert.match(on('node1', 'ip', 'address', 'show', 'inner'), /10\.20\.0\.1\/24/);
    on('node1', 'ip', 'address', 'add', '10.20.0.200/24', 'dev', 'eth1');
    await go(it, '/dc/sdn/status');
    await it.getByRole('row', { name: /lab node1 error .*overlaps the node's network/ }).waitFor();
    await shoot(it, 'sdn-status');
});
