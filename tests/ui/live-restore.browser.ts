import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { go, journey, logIn, on, shoot } from './browser.ts';

/* An administrator rehearses an incremental backup, and starts a new VM from it. */

const node = (...words: string[]) => on('node1', ...words);
const dialog = (it: Page) => it.getByRole('dialog');
const press = (place: ReturnType<Page['getByRole']>) =>
    place.getByRole('button', { name: 'Restore', exact: true }).click();

async function close(it: Page): Promise<void> {
    await it.keyboard.press('Escape');
    await dialog(it).waitFor({ state: 'hidden' });
}

journey('a rehearsal of a VM without an agent fails, and the list shows that', async (it) => {
    node('pvesm', 'add', 'restic', 'vault', '--repository', '/mnt/shared/vault', '--password', 'secret');
    node('qm', 'create', '100', '--memory', '32', '--scsi0', 'local:0.01', '--args', '-boot reboot-timeout=-1');
    node('vzdump', '100', '--storage', 'vault', '--quiet');
    await logIn(it);
    await go(it, '/guest/100/backups');
    await press(it.getByRole('main'));
    await dialog(it).getByLabel('Restore as').selectOption('rehearse');
    await dialog(it)
        .getByLabel(/^Seconds to wait/)
        .fill('1');
    await shoot(it, 'backup-rehearse');
    await press(dialog(it));
    await dialog(it)
        .getByText(/TASK ERROR.*agent did not respond/)
        .waitFor({ timeout: 120_000 });
    await close(it);
    await it.getByRole('cell', { name: 'not passed' }).waitFor();
});

journey('a live restore starts a new VM', async (it) => {
    await press(it.getByRole('main'));
    await dialog(it)
        .getByLabel(/^Live restore/)
        .check();
    await shoot(it, 'backup-live-restore');
    await press(dialog(it));
    await dialog(it).getByText('TASK OK').waitFor({ timeout: 120_000 });
    await close(it);
    assert.match(node('qm', 'status', '101'), /running/);
});
