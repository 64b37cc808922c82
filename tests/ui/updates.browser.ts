import assert from 'node:assert/strict';
import { eachForItself, go, isAccessible, journey, logIn, on, overhang, shoot } from './browser.ts';

eachForItself();

journey('a rolling update stops at a failure and is resumed', async (it) => {
    on('node2', 'qm', 'create', '100', '--name', 'web', '--memory', '32', '--args', '-boot reboot-timeout=-1');
    on('node2', 'qm', 'start', '100');
    await logIn(it);
    await go(it, '/dc/updates');
    await it.getByRole('button', { name: 'Rolling update' }).click();
    await it.getByRole('dialog').getByLabel('node2').check();
    await it.getByLabel('Update command').fill('test -e /mnt/shared/fixed');
    await it.getByRole('button', { name: 'Show the plan' }).click();
    await it.getByText(/VM 100 web migrates to node[13]/).waitFor();
    await isAccessible(it);
    await shoot(it, 'updates-plan');
    await it.getByRole('button', { name: 'Start the update' }).click();
    await it.getByRole('row', { name: /node2.*stopped by a failure/ }).waitFor();
    await it.getByText('the update command failed with status 1').waitFor();
    await isAccessible(it);
    await shoot(it, 'updates');

    on('node1', 'touch', '/mnt/shared/fixed');
    await it.getByRole('button', { name: 'Resume the update' }).click();
    await it.getByRole('dialog').getByRole('button', { name: 'Resume the update' }).click();
    await it.getByText('the update is done').waitFor();
    assert.match(on('node2', 'qm', 'status', '100'), /running/);
    await it.setViewportSize({ width: 390, height: 800 });
    await shoot(it, 'updates-phone');
    assert.equal(await overhang(it), 0);
});
