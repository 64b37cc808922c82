import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { go, isAccessible, journey, lab, logIn, on, shoot } from './browser.ts';

/* An administrator gets one file and one directory out of a backup. */

const node = (...words: string[]) => on('node1', ...words);

/** As use_guest_kernel of tests/lab/file-restore-lib.sh. A backup without disks builds the appliance, and does not start it. */
function buildAppliance(): void {
    const root = `${lab('guest-image')}/kernel`;
    const [version] = readdirSync(`${root}/lib/modules`);
    execFileSync('depmod', ['-b', root, version!]);
    mkdirSync('/lib/modules', { recursive: true });
    node('qm', 'create', '101');
    node('vzdump', '101', '--storage', 'vault', '--quiet');
    const volume = /vault:\S+/.exec(node('pvesm', 'list', 'vault', '--vmid', '101'))![0];
    const kernel = [
        `SUPERMIN_KERNEL=${root}/boot/vmlinuz-${version}`,
        `SUPERMIN_MODULES=${root}/lib/modules/${version}`,
    ];
    assert.match(node('env', ...kernel, 'sh', '-c', `pvesm file-list ${volume} 2>&1 || :`), /has no disks/);
}

journey('a file and a directory are downloaded from a backup', async (it) => {
    node('pvesm', 'add', 'restic', 'vault', '--repository', '/mnt/shared/vault', '--password', 'secret');
    node('qm', 'create', '100', '--scsi0', 'local:0.01,format=raw', '--scsi1', 'local:0.01,format=raw');
    node(
        'sh',
        '-ec',
        `cd /mnt/shared; mkdir -p tree/etc/ssh; echo hello > 'tree/etc/<b>Grüße'; ln -s ssh tree/etc/link
        for n in $(seq 40); do echo $n > tree/etc/file$n; done
        mkfs.ext4 -qF -d tree "$(pvesm path local:100/vm-100-disk-0.raw)"`,
    );
    node('vzdump', '100', '--storage', 'vault', '--quiet');
    buildAppliance();

    await logIn(it);
    await go(it, '/guest/100/backups');
    await it.getByRole('button', { name: /^More for the backup/ }).click();
    await it.getByRole('menuitem', { name: 'Restore files' }).click();
    const dialog = it.getByRole('dialog');
    const open = (name: string) => dialog.getByRole('button', { name, exact: true }).click({ timeout: 120_000 });
    const download = async (name: string) => {
        const begun = it.waitForEvent('download', { timeout: 120_000 });
        await dialog.getByRole('link', { name: `Download ${name}`, exact: true }).click();
        return begun;
    };
    await dialog.getByRole('table').or(dialog.getByRole('alert')).waitFor({ timeout: 600_000 });
    assert.deepEqual(await dialog.getByRole('alert').allInnerTexts(), []);
    await open('scsi0');
    await open('etc');
    const file = await download('<b>Grüße');
    assert.match(file.suggestedFilename(), /Grüße$/);
    assert.equal(readFileSync(await file.path(), 'utf8'), 'hello\n');
    await shoot(it, 'backup-files');
    await isAccessible(it);

    await dialog.getByRole('searchbox').fill('LINK');
    await dialog.getByText('→ ssh').waitFor();
    await open('scsi0');
    await dialog.getByLabel('Download directories as').selectOption('tar');
    const archive = await download('etc');
    assert.equal(archive.suggestedFilename(), 'etc.tar.zst');
    assert.match(execFileSync('tar', ['--zstd', '-tf', await archive.path()], { encoding: 'utf8' }), /etc\/file40/);

    await open('File systems');
    await dialog.getByRole('cell', { name: 'no known file system' }).waitFor();
    await shoot(it, 'backup-file-systems');
});
