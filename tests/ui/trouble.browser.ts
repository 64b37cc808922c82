import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { createGuest, eachForItself, go, isAccessible, journey, lab, logIn, on, shoot } from './browser.ts';

/* What goes wrong, or has to be held back: the page says so, and only where it is. */
eachForItself();

const MIB = 2 ** 20;

/** Asks for a live migration of guest 100 with a limit, and leaves its log open. */
async function migrate(it: Page, target: string, limit: number): Promise<void> {
    await go(it, '/guest/100/summary');
    await it.getByRole('main').getByRole('button', { name: 'Migrate', exact: true }).click();
    const dialog = it.getByRole('dialog');
    await dialog.getByRole('radio', { name: new RegExp(target) }).check();
    await dialog.getByText('More settings').click();
    await dialog.getByLabel('Limit (MiB/s)').fill(String(limit));
    await dialog.getByRole('button', { name: `Migrate to ${target}` }).click();
    await dialog
        .getByText(/migration active/)
        .first()
        .waitFor();
}

async function until(isSo: () => boolean): Promise<void> {
    for (const end = Date.now() + 30_000; !isSo();) {
        assert.ok(Date.now() < end, String(isSo));
        await new Promise((resolve) => setTimeout(resolve, 300));
    }
}

journey('the way in', async (it) => {
    createGuest('node1', 100);
    on('node1', 'qm', 'start', '100');
    await logIn(it);
    await it.getByRole('heading', { name: 'lab', exact: true }).waitFor();
});

journey('a migration keeps to its limit, and shows how far it is', async (it) => {
    await migrate(it, 'node2', 8);
    const dialog = it.getByRole('dialog');
    await dialog.getByRole('progressbar').waitFor();
    await shoot(it, 'migrate-limited');
    await dialog.getByText('TASK OK').waitFor();
    const log = await dialog.getByLabel('Log of the task').innerText();
    const speed = Number(/average migration speed: ([\d.]+) MiB/.exec(log)?.[1]);
    assert.ok(speed <= 8.5, `${speed} MiB/s`);
    await dialog.getByRole('button', { name: 'Close', exact: true }).click();
    await it.locator('.page-head').getByText('on node2').waitFor();
});

journey('a migration whose target is cut off: the guest stays, and the log names the cause', async (it) => {
    await migrate(it, 'node3', 1);
    const dialog = it.getByRole('dialog');
    lab('partition', 'node1,node2', 'node3');
    try {
        await dialog.getByText(/^TASK ERROR: .*/).waitFor();
        await shoot(it, 'migrate-cut');
        const log = await dialog.getByLabel('Log of the task').innerText();
        assert.match(log, /TASK ERROR: .*node3/);
        await dialog.getByRole('button', { name: 'Close', exact: true }).click();
        await it.locator('.page-head').getByText('on node2').waitFor();
        await it.locator('.page-head').getByText('running').waitFor();
    } finally {
        lab('heal');
    }
    await it.getByText(/node3 is down/).waitFor({ state: 'detached' });
    assert.equal(lab('history', '--overlaps', '100'), '');
});

journey('a storage that hangs is told where it is, and holds up nothing else', async (it) => {
    await go(it, '/dc/storage');
    const row = (name: string) => it.getByRole('row', { name: new RegExp(`${name}.*node1`) });
    await row('nfs').getByText('available').waitFor();
    lab('server', 'stop', 'nfs');
    try {
        await row('nfs')
            .getByText(/offline|does not respond/i)
            .waitFor();
        await row('shared').getByText('available').waitFor();
        await shoot(it, 'storage-hangs');
        await go(it, '/storage/node1/nfs/summary');
        await it
            .getByText(/no response since/i)
            .first()
            .waitFor();
        await isAccessible(it);
        await shoot(it, 'storage-hangs-summary');
        /* What waited for it would wait until it goes on. */
        await go(it, '/storage/node1/nfs/content');
        await it.locator('.problem').getByText(/nfs/).waitFor();
        await go(it, '/storage/node1/shared/content');
        await it.getByText(/vm-100-disk-0/).waitFor();
        await go(it, '/node/node1/summary');
        await it.getByText('Processor').first().waitFor();
    } finally {
        lab('server', 'cont', 'nfs');
    }
    await go(it, '/dc/storage');
    await row('nfs').getByText('available').waitFor();
});

journey('1 GiB is sent, stopped half way, and sent again', async (it) => {
    const folder = mkdtempSync(join(tmpdir(), 'quorate-upload-'));
    const file = join(folder, 'large.iso');
    writeFileSync(file, 'quorate');
    truncateSync(file, 1024 * MIB);
    const unfinished = () => on('node1', 'sh', '-c', 'find /var/lib/vz/template -size +1M');
    try {
        await go(it, '/storage/node1/local/content');
        await it.getByRole('button', { name: 'Upload' }).click();
        const dialog = it.getByRole('dialog');
        await dialog.getByLabel('File').setInputFiles(file);
        await dialog.getByRole('button', { name: 'Upload' }).click();
        await dialog.getByText(/[2-9]\d\d(\.\d)? MiB of 1/).waitFor();
        await shoot(it, 'upload');
        assert.notEqual(unfinished(), '');
        await dialog.getByRole('button', { name: 'Stop the upload' }).click();
        await dialog.getByRole('button', { name: 'Cancel' }).waitFor();
        await until(() => unfinished() === '');

        /* Closing the dialog is the same. */
        await dialog.getByRole('button', { name: 'Upload' }).click();
        await dialog.getByText(/[1-9]\d\d(\.\d)? MiB of 1/).waitFor();
        await it.keyboard.press('Escape');
        await until(() => unfinished() === '');

        await it.getByRole('button', { name: 'Upload' }).click();
        await dialog.getByLabel('File').setInputFiles(file);
        await dialog.getByRole('button', { name: 'Upload' }).click();
        await dialog.getByText('TASK OK').waitFor({ timeout: 600_000 });
        await dialog.getByRole('button', { name: 'Close', exact: true }).click();
        await it.getByText('iso/large.iso', { exact: true }).waitFor();
        assert.equal(on('node1', 'stat', '-c', '%s', '/var/lib/vz/template/iso/large.iso'), String(1024 * MIB));
    } finally {
        rmSync(folder, { recursive: true });
    }
});
