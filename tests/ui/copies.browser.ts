import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { eventually, go, inspect, journey, logIn, on } from './browser.ts';

/* The Replication tab of a VM: its copies, their verification, and what can be done with diverged data. */

const IMAGE = '/var/lib/vz/images/100/vm-100-disk-0.raw';
const press = (it: Page, name: string) => it.getByRole('dialog').getByRole('button', { name, exact: true }).click();
const copy = (it: Page, name: RegExp) => it.getByRole('table', { name: 'Copies' }).getByRole('row', { name });
const label = (node: string, text: string) =>
    on(node, 'sh', '-c', `printf ${text} | dd of=${IMAGE} conv=notrunc status=none`);

journey('the tab lists disks, replica and what was set aside', async (it) => {
    on('node1', 'qm', 'create', '100', '--memory', '32', '--virtio0', 'local:0.01');
    on('node2', 'pvesm', 'alloc', 'local', '100', 'vm-100-disk-0.raw', '4M');
    label('node1', 'one');
    label('node2', 'two');
    on('node1', 'pvesr', 'create-local-job', '100-0', 'node2');
    await logIn(it);
    await go(it, '/guest/100/replication');
    await copy(it, /^current node1 Disks/).waitFor();
    await copy(it, /^current node2 Replica/).waitFor();
    await copy(it, /^unknown node2 diverged-100-/).waitFor();
});

journey('a job is verified, and gets a schedule for that', async (it) => {
    await it.getByRole('button', { name: 'Verify', exact: true }).click();
    await press(it, 'Verify');
    await it.getByText('TASK OK').waitFor();
    await it.keyboard.press('Escape');
    await it.getByRole('row', { name: /^OK verified .*100-0/ }).waitFor();
    await inspect(it, 'copies');
    await it.getByRole('button', { name: 'Edit 100-0' }).click();
    await it.getByLabel('Verification times').fill('sun 3:00');
    await press(it, 'Save');
    await eventually('the schedule is stored', () => on('node1', 'pvesr', 'read', '100-0').includes('sun 3:00'));
});

journey('diverged data is exported', async (it) => {
    await copy(it, /diverged-100-/)
        .getByRole('button', { name: 'Export' })
        .click();
    await it.getByLabel('Directory').fill('/var/lib/vz/saved');
    await press(it, 'Export');
    await it.getByText('TASK OK').waitFor();
    await it.keyboard.press('Escape');
    assert.equal(on('node2', 'head', '-c3', '/var/lib/vz/saved/vm-100-disk-0.raw'), 'two');
});

journey('data of unknown origin needs force, and its restore is undone in the console', async (it) => {
    const name = /diverged-100-\d+/.exec(on('node1', 'pvesr', 'copies', '100'))![0];
    assert.match(on('node1', 'sh', '-c', `! pvesr diverged restore ${name} 2>&1`), /--force 1/);
    on('node1', 'pvesr', 'diverged', 'restore', name, '--force', '1');
    assert.equal(on('node2', 'head', '-c3', IMAGE), 'two');
    await copy(it, /^current node1 Replica/).waitFor();
    await copy(it, /node1 diverged-100-/)
        .getByRole('button', { name: 'Restore' })
        .click();
    await it.getByText('The VM moves to node1.').waitFor();
    await press(it, 'Restore');
    await it.getByText('TASK OK').waitFor();
    assert.equal(on('node1', 'head', '-c3', IMAGE), 'one');
});

journey('diverged data is discarded', async (it) => {
    const sets = () =>
        JSON.parse(on('node1', 'pvesr', 'diverged', 'list', '--output-format', 'json')) as { name: string }[];
    await it.keyboard.press('Escape');
    await eventually('one set is left on node1', () => sets().length === 1);
    await copy(it, new RegExp(`node1 ${sets()[0]!.name}`))
        .getByRole('button', { name: 'Discard data' })
        .click();
    await press(it, 'Discard data');
    await it.getByText('TASK OK').waitFor();
    assert.equal(sets().length, 0);
});
