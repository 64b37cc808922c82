import assert from 'node:assert/strict';
import { createGuest, eventually, go, inspect, journey, logIn, on, shoot } from './browser.ts';

/* Failure domains in the console: the overview, and the options of a keep-separate rule. */

const rules = () => on('node1', 'cat', '/etc/pve/ha/rules.cfg');

journey('the overview shows the rooms, and what the loss of each would cause', async (it) => {
    const rooms = { node1: 'room-a', node2: 'room-a', node3: 'room-b' };
    for (const [node, room] of Object.entries(rooms))
        on('node1', 'pvesh', 'set', `/nodes/${node}/config`, '--failure-domain', room);
    for (const [node, vmid] of [['node1', 100] as const, ['node3', 101] as const]) {
        createGuest(node, vmid, '-boot reboot-timeout=-1 -global virtio-net-pci.romfile=');
        on(node, 'ha-manager', 'add', `vm:${vmid}`);
    }
    await logIn(it);
    await it.getByRole('region', { name: 'room-a' }).getByText('it holds 2 of 3 votes').waitFor();
    await it.getByRole('region', { name: 'room-b' }).getByText('1 VM restarts').waitFor({ timeout: 120_000 });
    await it.getByText("VMs on the shared storage 'shared' may not survive").waitFor();
    await it.getByRole('region', { name: 'room-a' }).scrollIntoViewIfNeeded();
    await inspect(it, 'rooms');
    await it.setViewportSize({ width: 390, height: 844 });
    await it.getByText('VMs on the shared storage').scrollIntoViewIfNeeded();
    await shoot(it, 'rooms-phone');
    await it.setViewportSize({ width: 1440, height: 900 });
});

journey('a keep-separate rule gets a scope, becomes a preference, and loses both again', async (it) => {
    on('node1', ...'ha-manager rules add resource-affinity db --resources 100,101 --affinity negative'.split(' '));
    await go(it, '/dc/ha/rules');
    const dialog = it.getByRole('dialog');
    for (const isChanged of [true, false]) {
        await it.getByRole('button', { name: 'Edit db' }).click();
        assert.equal(await dialog.getByLabel('Strict').isChecked(), isChanged);
        await dialog.getByLabel('Also by failure domain').setChecked(isChanged);
        await dialog.getByLabel('Strict').setChecked(!isChanged);
        if (isChanged) await inspect(it, 'rooms-rule');
        await dialog.locator('button[type=submit]').click();
        await eventually('the rule is stored', () =>
            ['scope domain', 'strict 0'].every((option) => rules().includes(option) === isChanged),
        );
        const text = isChanged ? 'Keep Separate, by failure domain, if possible' : 'Keep Separate';
        await it.getByRole('table').getByText(text, { exact: true }).waitFor();
    }
});
