import assert from 'node:assert/strict';
import { go, journey, lab, logIn, newPage, shoot } from './browser.ts';

/* Two nodes that know nothing of each other become one cluster, by what the page shows and asks. */

let address = '';
let fingerprint = '';

journey('a node that stands alone forms a cluster', async (it) => {
    await logIn(it);
    await go(it, '/dc/cluster');
    await it.getByRole('button', { name: 'Create a cluster' }).click();
    const dialog = it.getByRole('dialog');
    await dialog.getByLabel('Name').fill('works');
    await dialog.getByRole('button', { name: 'Create', exact: true }).click();
    await it.getByText('TASK OK').waitFor();
    await it.getByRole('button', { name: 'Close', exact: true }).click();
    await it.getByRole('heading', { name: 'Join information' }).waitFor();
    const command = await it.locator('pre.command').innerText();
    [, address = '', fingerprint = ''] = /pvecm add (\S+) --fingerprint (\S+)/.exec(command) ?? [];
    assert.match(fingerprint, /^([0-9A-F]{2}:){31}[0-9A-F]{2}$/);
    await shoot(it, 'join-information');
});

journey('another one joins it with that', async (it) => {
    const other = await newPage();
    await other.goto(lab('url', 'node2').split('\n')[0]!);
    await logIn(other);
    await go(other, '/dc/cluster');
    await other.getByRole('button', { name: 'Join a cluster' }).click();
    const dialog = other.getByRole('dialog');
    await dialog.getByLabel('Address of a member').fill(address);
    await dialog.getByLabel('Fingerprint').fill(fingerprint.replace(/^../, '00'));
    await dialog.getByLabel('Root password of the member').fill(lab('password'));
    await dialog.getByRole('button', { name: 'Join', exact: true }).click();
    await other.getByText(/TASK ERROR.*fingerprint/).waitFor();
    await other.getByRole('button', { name: 'Close', exact: true }).click();

    await other.getByRole('button', { name: 'Join a cluster' }).click();
    await dialog.getByLabel('Address of a member').fill(address);
    await dialog.getByLabel('Fingerprint').fill(fingerprint);
    await dialog.getByLabel('Root password of the member').fill(lab('password'));
    await dialog.getByRole('button', { name: 'Join', exact: true }).click();
    await it.getByRole('table', { name: 'Members' }).getByRole('link', { name: 'node2' }).waitFor();
    await it
        .getByText('2 of 2 nodes are online')
        .or(it.getByRole('cell', { name: 'online' }).nth(1))
        .first()
        .waitFor();
    await shoot(it, 'joined');

    /* It has other certificates and keys now. */
    await other.reload();
    await logIn(other);
    await other.getByRole('link', { name: /node1/ }).first().waitFor();
});

journey('a token to join with says until when it is good', async (it) => {
    await it.getByRole('button', { name: 'Join without a password' }).click();
    await it.getByText(/Valid for one node, until \d{4}-/).waitFor();
    await it.getByText(`pvecm add --token '${address}#`).waitFor();
    await shoot(it, 'join-token');
});

journey('a node checks whether it can leave', async (it) => {
    await it.reload();
    await go(it, '/dc/cluster');
    await it.getByRole('button', { name: 'Remove node1 from the cluster' }).click();
    await it.getByRole('dialog').getByLabel('Only check, change nothing').check();
    await it.getByRole('dialog').getByRole('button', { name: 'Remove', exact: true }).click();
    await it.getByText(/dry run: node 'node1' can be removed/).waitFor();
});
