import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import {
    createGuest,
    eachForItself,
    go,
    guestBoot,
    isAccessible,
    journey,
    lab,
    logIn,
    newPage,
    on,
    shoot,
    tabTo,
} from './browser.ts';

/* What people do in a week: look why, copy, watch a console, do it to many, keep strangers out. */
eachForItself();

journey('the way in', async (it) => {
    createGuest('node1', 100);
    createGuest('node2', 101);
    createGuest('node1', 102);
    on('node1', 'qm', 'set', '102', '--virtio1', 'local:1');
    for (const [node, vmid] of [
        ['node1', '100'],
        ['node2', '101'],
        ['node1', '102'],
    ] as const)
        on(node, 'qm', 'start', vmid);
    on('node1', 'ha-manager', 'add', 'vm:100');
    await logIn(it);
    await it.getByRole('heading', { name: 'lab', exact: true }).waitFor();
});

journey('why a guest is where it is, and what would be if nodes failed', async (it) => {
    await go(it, '/guest/100/ha');
    await it.getByRole('table', { name: 'Evaluation of the nodes' }).getByRole('cell', { name: 'node2' }).waitFor();
    await shoot(it, 'why-here');
    await go(it, '/dc/ha/what-if');
    await tabTo(it.getByLabel('node1 fails'), 'Space');
    await it.getByRole('heading', { name: '1 VM would stay down' }).waitFor();
    await it.getByRole('row', { name: /vm:102.*nowhere/ }).waitFor();
    await it
        .getByRole('table', { name: 'What would move' })
        .getByRole('cell', { name: /vm:100/ })
        .waitFor();
    await it.getByText('ha-manager what-if --fail node1').waitFor();
    await tabTo(it.getByLabel('node2 fails'), 'Space');
    await it.getByRole('heading', { name: /No majority would be left/ }).waitFor();
    await isAccessible(it);
    await shoot(it, 'what-if');
});

journey('a guest with a disk of its own is copied, and the page tells when', async (it) => {
    await go(it, '/node/node1/replication');
    await it.getByRole('listitem').filter({ hasText: 'guest102' }).getByRole('button', { name: 'Replicate' }).click();
    await it.getByText(/Next runs: .*:15/).waitFor();
    await shoot(it, 'next-runs');
    const dialog = it.getByRole('dialog');
    await dialog.getByLabel('Target').selectOption('node3');
    await dialog.getByRole('button', { name: 'Add' }).click();
    const row = it.getByRole('table', { name: 'Replication' }).getByRole('row', { name: /102-0/ });
    await row.waitFor();
    await row.getByRole('button', { name: 'Run now' }).click();
    await dialog.getByText(/end replication job/).waitFor();
    await dialog.getByRole('button', { name: 'Close', exact: true }).click();
    await row.getByText(/^ok$/i).waitFor();
    await shoot(it, 'replication');
});

journey('while the other node is away, the page says that the copy gets old', async (it) => {
    const row = it.getByRole('table', { name: 'Replication' }).getByRole('row', { name: /102-0/ });
    lab('power', 'off', 'node3');
    await row.getByRole('button', { name: 'Run now' }).click();
    await it.getByRole('dialog').getByRole('button', { name: 'Close', exact: true }).click();
    /* From a run that had begun, or because none begins. */
    await row.getByText(/node 'node3' has left the cluster|node3 is down/).waitFor();
    await row.getByText(/^(\d+m ?)?(\d\ds)? ago$/).waitFor(); /* ten seconds or more */
    await shoot(it, 'replication-away');
    lab('power', 'on', 'node3');
    await row.getByText(/^ok$/i).waitFor({ timeout: 180_000 }); /* it is tried again by itself */
});

journey('where a guest cannot go, the page says why before one tries', async (it) => {
    on('node1', 'pvesm', 'add', 'dir', 'cellar', '--path', '/var/lib/vz', '--nodes', 'node1', '--content', 'images');
    on('node1', 'qm', 'set', '102', '--virtio2', 'cellar:1');
    await go(it, '/guest/102/summary');
    await tabTo(it.getByRole('main').getByRole('button', { name: 'Migrate', exact: true }), 'Enter');
    const dialog = it.getByRole('dialog');
    await dialog
        .getByText(/cellar/)
        .first()
        .waitFor();
    assert.equal(await dialog.getByRole('radio', { name: /node2/ }).isDisabled(), true);
    await isAccessible(it);
    await shoot(it, 'blocked');
    await tabTo(dialog.getByRole('button', { name: 'Cancel' }), 'Enter');
});

journey('with another storage for its disks, it can', async (it) => {
    on('node1', 'qm', 'create', '105', '--virtio0', 'cellar:1');
    await go(it, '/guest/105/summary');
    await it.getByRole('heading', { name: /105/ }).waitFor();
    await it.getByRole('main').getByRole('button', { name: 'Migrate', exact: true }).click();
    const dialog = it.getByRole('dialog');
    await dialog.getByRole('radio', { name: /node2.*cellar/, disabled: true }).waitFor();
    await dialog.getByText('More settings').click();
    await dialog.getByLabel('Storage for copied disks').selectOption('local');
    await dialog.getByRole('button', { name: 'Migrate to node2' }).click();
    await dialog.getByText('TASK OK').waitFor();
    await it.keyboard.press('Escape');
    assert.match(on('node2', 'qm', 'config', '105'), /virtio0: local:/);
});

journey('a guest is started from its display, which shows the boot, and stays while the guest moves', async (it) => {
    /* Letters on black: what the firmware says. */
    const showsText = () =>
        it.waitForFunction(
            () => {
                const canvas = document.querySelector<HTMLCanvasElement>('.display canvas');
                const pixels = canvas?.width ? canvas.getContext('2d')!.getImageData(0, 0, canvas.width, 64).data : [];
                return [...pixels].filter((value, n) => n % 4 === 0 && value > 128).length > 500;
            },
            undefined,
            { polling: 500 },
        );
    createGuest('node1', 103);
    await go(it, '/guest/103/console');
    await it.getByRole('region', { name: 'Console' }).getByRole('button', { name: 'Start' }).click();
    await showsText();
    await shoot(it, 'display');
    const before = await it.locator('.display canvas').elementHandle();
    on('node1', 'qm', 'migrate', '103', 'node2', '--online');
    await it.locator('.page-head').getByText('on node2').waitFor();
    await before!.waitForElementState('hidden');
    await showsText();
    on('node2', 'qm', 'stop', '103');
    await it.getByText('The VM is stopped.').waitFor();
});

journey('a serial console stays while its guest moves', async (it) => {
    await go(it, '/guest/101/console');
    await it.getByRole('application', { name: 'Console of guest101' }).locator('canvas').waitFor();
    const opened = it.context().waitForEvent('page');
    await it.getByRole('button', { name: 'Serial console' }).click();
    const window = await opened;
    await window.getByText('on node2').waitFor();
    await window
        .locator('.xterm-rows')
        .getByText(/BEAT|seq|login|alive/i)
        .first()
        .waitFor();
    await window.locator('.xterm').click();
    await window.keyboard.type('xyzzy'); /* the guest's terminal says it back */
    await window.locator('.xterm-rows').getByText(/xyzzy/).first().waitFor();
    on('node2', 'qm', 'migrate', '101', 'node3', '--online');
    await window.getByText('on node3').waitFor();
    await window
        .locator('.xterm-rows')
        .getByText(/BEAT|seq|login|alive/i)
        .first()
        .waitFor();
    await shoot(window, 'serial');
    await window.close();
});

journey('who leaves a shell is not put into another', async (it) => {
    await go(it, '/node/node1');
    const opened = it.context().waitForEvent('page');
    await it.getByRole('button', { name: 'Shell', exact: true }).click();
    const window = await opened;
    await window.locator('.xterm-rows').getByText(/[#$]/).first().waitFor();
    await window.locator('.xterm').click();
    await window.keyboard.type('exit\n');
    await window.getByText('The shell has ended.').waitFor();
    await shoot(window, 'shell-ended');
    await window.getByRole('button', { name: 'Reconnect' }).click();
    await window.locator('.xterm-rows').getByText(/[#$]/).first().waitFor();
    await window.close();
});

/** Until the guest has written to its disk; before, it does not hear its power button. */
async function untilUp(node: string, vmid: number): Promise<void> {
    const read = `dd if=/mnt/shared/images/${vmid}/vm-${vmid}-disk-0.raw iflag=direct bs=4096 count=1 2> /dev/null`;
    while (on(node, 'sh', '-c', `${read} | tr -d '\\0' | wc -c`) === '0')
        await new Promise((resolve) => setTimeout(resolve, 500));
}

journey('many at once: each says how it went', async (it) => {
    const vmids = Array.from({ length: 18 }, (_, n) => 120 + n);
    const boot = guestBoot('period=5000'); /* so many that write often would take the machine's time */
    for (const vmid of vmids) {
        createGuest('node1', vmid, boot);
        on('node1', 'qm', 'start', String(vmid));
        await untilUp('node1', vmid);
    }
    const at = on('node1', 'sh', '-c', 'ls /etc/pve/nodes/*/qemu-server/101.conf').split('/')[4]!;
    on(at, 'qm', 'set', '101', '--lock', 'backup');
    on('node1', 'qm', 'set', '125', '--lock', 'backup');
    await go(it, '/dc/guests');
    for (const vmid of [101, 102, ...vmids]) await it.getByLabel(`Select qemu/${vmid}`).check();
    await it.getByRole('main').getByRole('button', { name: 'Shutdown' }).click();
    const dialog = it.getByRole('dialog');
    await dialog.getByRole('button', { name: 'Shutdown' }).click();
    await dialog.getByText('20 of 20 done, 2 failed').waitFor({ timeout: 300_000 });
    for (const name of [/guest101/, /guest125/])
        await dialog
            .getByRole('row', { name })
            .getByText(/locked/)
            .waitFor();
    await shoot(it, 'bulk');
    await dialog.getByRole('button', { name: 'Close', exact: true }).click();
    on(at, 'qm', 'unlock', '101');
    on('node1', 'qm', 'stop', '125', '--skiplock');
    for (const vmid of vmids) on('node1', 'qm', 'destroy', String(vmid), '--skiplock');
});

journey('high availability is disarmed for a while, and armed again', async (it) => {
    await go(it, '/dc/ha/status');
    await it.getByRole('button', { name: 'Disarm…' }).click();
    const dialog = it.getByRole('dialog');
    await dialog.getByLabel(/Type disarm/).fill('disarm');
    await dialog.getByRole('button', { name: 'Disarm' }).click();
    await it.getByText('High availability is disarmed').first().waitFor();
    await shoot(it, 'disarmed');
    await it.getByRole('button', { name: 'Arm', exact: true }).click();
    await it.getByRole('button', { name: 'Disarm…' }).waitFor();
});

/** What an authenticator program shows for @key now (RFC 6238). */
function code(key: string): string {
    const bits = [...key].map((letter) =>
        'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567'.indexOf(letter).toString(2).padStart(5, '0'),
    );
    const bytes = Buffer.from(
        bits
            .join('')
            .match(/.{8}/g)!
            .map((byte) => parseInt(byte, 2)),
    );
    const counter = Buffer.alloc(8);
    counter.writeBigUInt64BE(BigInt(Math.floor(Date.now() / 30_000)));
    const mac = createHmac('sha1', bytes).update(counter).digest();
    return String((mac.readUInt32BE(mac.at(-1)! & 15) & 0x7fffffff) % 1_000_000).padStart(6, '0');
}

journey('a second factor is made, and asked for', async () => {
    on('node1', 'pveum', 'user', 'add', 'ada@pve', '--password', 'lovelace1815');
    const other = await newPage();
    await logIn(other, 'ada', 'lovelace1815', 'pve');
    await other.getByRole('navigation').first().waitFor();
    await go(other, '/dc/permissions/factors');
    await other.getByRole('button', { name: 'Authenticator' }).click();
    const key = (await other.locator('code.secret').innerText()).replaceAll(' ', '');
    await other.getByLabel('Code').fill(code(key));
    await other.getByLabel('Your own password').fill('lovelace1815');
    await other.getByRole('dialog').getByRole('button', { name: 'Add' }).click();
    await other.getByRole('cell', { name: 'totp' }).waitFor();

    await other.context().clearCookies();
    await other.reload();
    await logIn(other, 'ada', 'lovelace1815', 'pve');
    await other.getByLabel(/Code of the second factor/).fill('000000');
    await other.getByRole('button', { name: 'Log in' }).click();
    await other.getByText('User name, password or code is wrong.').waitFor();
    /* A code is good once. */
    const used = code(key);
    while (code(key) === used) await other.waitForTimeout(500);
    await other.getByLabel(/Code of the second factor/).fill(code(key));
    await other.getByRole('button', { name: 'Log in' }).click();
    await other.getByRole('navigation').first().waitFor();
    await other.context().close();
});

journey('who knows the password is told that codes are locked, and that a clock is wrong', async () => {
    const factors = JSON.parse(on('node1', 'cat', '/etc/pve/priv/tfa.cfg'));
    factors.users['ada@pve']['totp-locked'] = true;
    on('node1', 'sh', '-c', 'printf %s "$0" > /etc/pve/priv/tfa.cfg', JSON.stringify(factors));
    const other = await newPage();
    await other.clock.install({ time: Date.now() + 600_000 });
    await other.reload();
    await logIn(other, 'ada', 'lovelace1815', 'pve');
    await other.getByText(/Codes are locked/).waitFor();
    await other.getByText(/The clocks .* differ by/).waitFor();
    await isAccessible(other);
    await shoot(other, 'locked');
    await other.context().close();
});

journey('an image is sent from here', async (it) => {
    await go(it, '/storage/node2/local/content');
    await it.getByRole('button', { name: 'Upload' }).click();
    const dialog = it.getByRole('dialog');
    const buffer = Buffer.alloc(5_000_000, 'quorate');
    await dialog.getByLabel('File').setInputFiles({ name: 'tiny.iso', mimeType: 'application/octet-stream', buffer });
    await dialog.getByRole('button', { name: 'Upload' }).click();
    await it.getByText('TASK OK').waitFor();
    await it.getByRole('button', { name: 'Close', exact: true }).click();
    await it.getByText('iso/tiny.iso', { exact: true }).waitFor();
    assert.equal(on('node2', 'stat', '-c', '%s', '/var/lib/vz/template/iso/tiny.iso'), '5000000');
});

journey('a disk image is sent, and becomes a guest', async (it) => {
    on('node1', 'pvesm', 'set', 'local', '--content', 'images,iso,import');
    await go(it, '/storage/node1/local/content');
    await it.getByRole('button', { name: 'Upload' }).click();
    const dialog = it.getByRole('dialog');
    const buffer = Buffer.alloc(2 ** 20, 'quorate');
    await dialog.getByLabel('Content').selectOption('import');
    await dialog.getByLabel('File').setInputFiles({ name: 'old.raw', mimeType: 'application/octet-stream', buffer });
    await dialog.getByRole('button', { name: 'Upload' }).click();
    await dialog.getByText('TASK OK').waitFor();
    await it.keyboard.press('Escape');
    await it.getByRole('button', { name: 'Create VM' }).click();
    await dialog.getByLabel('VM ID').fill('104');
    await dialog.getByRole('button', { name: 'Disks' }).click();
    await dialog.getByLabel('Import from').selectOption('local:import/old.raw');
    await dialog.getByLabel('Format').selectOption('raw');
    await dialog.getByRole('button', { name: 'Skip to the end' }).click();
    await dialog.getByLabel('Start after creation').uncheck();
    await dialog.getByRole('button', { name: 'Create', exact: true }).click();
    await dialog.getByText('TASK OK').waitFor();
    await it.keyboard.press('Escape');
    on('node1', 'cmp', '/var/lib/vz/import/old.raw', '/mnt/shared/images/104/vm-104-disk-0.raw');
});

journey('a failed task says why in the list', async (it) => {
    await go(it, '/dc/tasks');
    await it.getByRole('button', { name: 'Only failed' }).click();
    await it
        .getByText(/locked/)
        .first()
        .waitFor();
    await shoot(it, 'failed-tasks');
});

journey('the stream is cut for a while: the page says so, and catches up', async (it) => {
    await go(it, '/dc/guests');
    lab('daemon', 'stop', 'node1', 'proxyd');
    await it
        .getByText(/^No live/)
        .first()
        .waitFor();
    await it.getByRole('alert').getByRole('link', { name: 'node2' }).waitFor();
    on('node3', 'qm', 'set', '101', '--name', 'meanwhile');
    lab('daemon', 'start', 'node1', 'proxyd');
    await it
        .getByRole('link', { name: /meanwhile/ })
        .first()
        .waitFor();
    await it.getByText(/^No live/).waitFor({ state: 'detached' });
});
