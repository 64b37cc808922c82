import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { go, isAccessible, journey, logIn, on, overhang, shoot } from './browser.ts';

/* An administrator follows the overview's count of VMs without a backup, creates a job, and restores a VM. */

const node = (...words: string[]) => on('node1', ...words);
const job = () =>
    (JSON.parse(node('pvesh', 'get', '/cluster/backup', '--output-format', 'json')) as Record<string, unknown>[])[0];
const dialog = (it: Page) => it.getByRole('dialog');
const restoreButtons = (it: Page) => it.getByRole('main').getByRole('button', { name: 'Restore', exact: true });

async function submit(it: Page, action: string): Promise<void> {
    await dialog(it).getByRole('button', { name: action, exact: true }).click();
    await dialog(it).waitFor({ state: 'hidden' });
}

/** Submits a form that starts a task, and closes the task's log when it has @line. */
async function runTask(it: Page, action: string, line: RegExp): Promise<void> {
    await dialog(it).getByRole('button', { name: action, exact: true }).click();
    await dialog(it).getByText(line).waitFor();
    await dialog(it).getByText('TASK OK').waitFor();
    await it.keyboard.press('Escape');
    await dialog(it).waitFor({ state: 'hidden' });
}

journey('the overview counts the VMs without a backup', async (it) => {
    node('qm', 'create', '100', '--name', 'web', '--scsi0', 'local:0.01', '--net0', 'virtio,bridge=vmbr0');
    node('qm', 'create', '101', '--name', 'db');
    await logIn(it);
    const warning = it.getByRole('link', { name: 'VM 100 is not backed up: no backup job selects it' });
    await it.getByRole('listitem').filter({ has: warning }).getByText('The same applies to VM 101.').waitFor();
    await shoot(it, 'backup-overview');
    await warning.click();
});

journey('a job is created and changed', async (it) => {
    await it.getByRole('button', { name: 'Add a backup job' }).click();
    await dialog(it).getByLabel('Schedule').fill('whenever');
    await dialog(it).getByLabel('101 db').check();
    await dialog(it).getByRole('button', { name: 'Add', exact: true }).click();
    await dialog(it).locator('[name=schedule][aria-invalid]').waitFor();
    await dialog(it).getByLabel('Schedule').fill('2099-1-1 2:30');
    await dialog(it).getByLabel('Keep daily').fill('7');
    await dialog(it).getByLabel('Comment').fill('Nightly');
    await shoot(it, 'backup-job-form');
    await submit(it, 'Add');
    await it.getByRole('row', { name: /Nightly.*All except 101.*daily=7/ }).waitFor();
    await it.getByRole('region', { name: '1 VM is not in any backup job' }).getByText('101 db').waitFor();
    await shoot(it, 'backup-jobs');
    await isAccessible(it);

    await it.getByRole('button', { name: /^Edit / }).click();
    await dialog(it).getByLabel('Selection').selectOption('vmid');
    await dialog(it).getByLabel('100 web').check();
    await dialog(it).getByLabel('101 db').check();
    await dialog(it).getByLabel('Keep daily').fill('');
    await submit(it, 'Save');
    const { vmid, all, exclude, compress, 'prune-backups': retention } = job()!;
    assert.deepEqual([vmid, all, exclude, compress, retention], ['100,101', undefined, undefined, 'zstd', undefined]);
    await it.getByText(/not in any backup job/).waitFor({ state: 'hidden' });
});

journey('the job is run at once, and a second backup is made of one VM', async (it) => {
    await it.getByRole('button', { name: /^Run .* now/ }).click();
    await submit(it, 'Run now');
    await go(it, '/guest/100/backups');
    await it.getByRole('row', { name: /web.*vma\.zst/ }).waitFor();
    await it.getByRole('button', { name: 'Back up now' }).click();
    await dialog(it).getByLabel('Notes').fill('before the upgrade');
    await dialog(it).getByLabel('Protect from deletion').check();
    await runTask(it, 'Back up', /Backup job finished successfully/);
    await it.getByRole('row', { name: /protected.*before the upgrade/ }).waitFor();
    await shoot(it, 'backups');
    await isAccessible(it);

    await go(it, '/dc/backup');
    await it
        .getByRole('table', { name: 'Last backup of each VM' })
        .getByRole('row', { name: /100 web.*OK.*(ago|just now)/ })
        .waitFor();
    await shoot(it, 'backup-ages');
    await go(it, '/guest/100/backups');
});

journey('a backup is restored as a new VM, and in the place of its own', async (it) => {
    await restoreButtons(it).first().click();
    await dialog(it).getByLabel(/^Name/).fill('copy');
    await shoot(it, 'backup-restore');
    await runTask(it, 'Restore', /restored VM 102/);
    assert.match(node('qm', 'config', '102'), /name: copy/);

    node('qm', 'set', '100', '--cores', '3');
    await restoreButtons(it).first().click();
    await dialog(it).getByLabel('Restore as').selectOption('replace');
    await dialog(it).getByRole('button', { name: 'Restore', exact: true }).click();
    await dialog(it)
        .getByText(/are replaced/)
        .waitFor();
    await dialog(it).getByRole('textbox').fill('100');
    await runTask(it, 'Restore', /restored VM 100/);
    assert.doesNotMatch(node('qm', 'config', '100'), /cores/);
});

journey('a backup shows its configuration, and is deleted', async (it) => {
    const choose = async (action: string) => {
        await it
            .getByRole('button', { name: /^More for the backup/ })
            .last()
            .click();
        await it.getByRole('menuitem', { name: action }).click();
    };
    await choose('Stored configuration');
    await dialog(it)
        .getByText(/#qmdump#map:scsi0/)
        .waitFor();
    await it.keyboard.press('Escape');
    await choose('Delete');
    await submit(it, 'Delete');
    await restoreButtons(it).nth(1).waitFor({ state: 'hidden' });
});

journey('a destroyed VM is restored from its storage', async (it) => {
    node('qm', 'destroy', '101', '--purge');
    assert.equal(job()!.vmid, '100');
    await go(it, '/storage/node1/local/content');
    await it
        .getByRole('row', { name: /vzdump-qemu-101/ })
        .getByRole('button', { name: 'Restore' })
        .click();
    await runTask(it, 'Restore', /restored VM 101/);
    await shoot(it, 'backup-storage');
    await it.setViewportSize({ width: 360, height: 800 });
    for (const route of ['/dc/backup', '/guest/100/backups']) {
        await go(it, route);
        await it.getByRole('table', { name: /^Backup/ }).waitFor();
        assert.equal(await overhang(it), 0);
    }
});

journey('a job verifies and copies its backups, and a recovery is planned', async (it) => {
    await it.setViewportSize({ width: 1280, height: 900 });
    for (const id of ['vault', 'offsite'])
        node('pvesm', 'add', 'restic', id, '--repository', `/var/lib/vz/${id}`, '--password', id);
    node('vzdump', '100', '--storage', 'vault');
    await go(it, '/storage/node1/vault/content');
    await it.getByRole('button', { name: 'Copy backups' }).click();
    await runTask(it, 'Copy backups', /copied 1 backup to storage 'offsite'/);

    await go(it, '/dc/backup');
    await it.getByRole('button', { name: /^Edit / }).click();
    await dialog(it).locator('[name=storage]').selectOption('vault');
    await dialog(it).getByLabel('Verify after each backup').check();
    await dialog(it).getByLabel('Copy to').selectOption('offsite');
    await submit(it, 'Save');
    assert.deepEqual([job()!.verify, job()!['sync-to']], [1, 'offsite']);

    node('qm', 'destroy', '100');
    await go(it, '/storage/node1/offsite/content');
    await it.getByRole('button', { name: 'Recover a site' }).click();
    await dialog(it).getByLabel('Target storage of the disks').fill('shared');
    await shoot(it, 'backup-recover');
    await isAccessible(it);
    await runTask(it, 'Start', /plan: VM 100: restore without a start/);
});
