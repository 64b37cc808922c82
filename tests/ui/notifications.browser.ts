import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { go, isAccessible, journey, lab, logIn, on, overhang, shoot } from './browser.ts';

/* An administrator follows the overview's warning, sets up a webhook, and sees what was delivered of a fence. The
 * receiver is a web server on node1, which the other nodes reach through the lab's own network. */

const RECEIVER = 'http://10.77.0.1:8025';
const WARNING = /No notification target has ever worked/;
const get = (path: string) =>
    JSON.parse(on('node1', 'pvesh', 'get', `/cluster/notifications/${path}`, '--output-format', 'json')) as Record<
        string,
        unknown
    >;
const row = (it: Page, name: string) => it.getByRole('row', { name: new RegExp(`^${name} `) });
const dialog = (it: Page) => it.getByRole('dialog');

async function submit(it: Page, action: string): Promise<void> {
    await dialog(it).getByRole('button', { name: action, exact: true }).click();
    await dialog(it).waitFor({ state: 'hidden' });
}

journey('the overview warns that no target has worked', async (it) => {
    on('node1', 'sh', '-c', 'mkdir /run/www && touch /run/www/s3cret && busybox httpd -p 10.77.0.1:8025 -h /run/www');
    await logIn(it);
    await it.getByRole('region', { name: 'Verdict' }).waitFor();
    on('node3', 'qm', 'create', '100', '--memory', '32', '--args', '-boot reboot-timeout=-1');
    on('node3', 'ha-manager', 'add', '100');
    await it.getByRole('button', { name: /^Show findings/ }).click();
    const warning = it.getByRole('region', { name: 'Cluster check' }).getByRole('listitem').filter({ hasText: WARNING });
    await warning.waitFor();
    await shoot(it, 'notifications-warning');
    await warning.getByRole('link', { name: 'Set up' }).click();
});

journey('a test of the built-in target says why it fails', async (it) => {
    await it.getByRole('button', { name: 'Test mail-to-root' }).click();
    await dialog(it)
        .getByText(/no recipient has a mail address/)
        .waitFor();
    await dialog(it).getByRole('button', { name: 'Close' }).last().click();
    await row(it, 'mail-to-root')
        .getByText(/no recipient has a mail address/)
        .waitFor();
});

journey('a webhook is created, corrected and tested; its secret is kept and never shown', async (it) => {
    await it.getByRole('button', { name: 'Webhook' }).click();
    await dialog(it).getByLabel(/^Name/).fill('chat');
    await dialog(it).getByLabel('HTTP method').selectOption('get');
    await dialog(it).getByLabel('URL').fill(`${RECEIVER}/{{ secrets.path }}`);
    await dialog(it).getByLabel('Secrets').fill('path: s3cret');
    await dialog(it).getByLabel('Request body').fill('{{#each fields}}');
    await dialog(it).getByRole('button', { name: 'Add' }).click();
    await dialog(it)
        .getByText(/unsupported template syntax/)
        .waitFor();
    await dialog(it).getByLabel('Request body').fill('Grüße: {{ title }}');
    await shoot(it, 'notifications-webhook');
    await submit(it, 'Add');

    await it.getByRole('button', { name: 'Edit chat' }).click();
    assert.equal(await dialog(it).getByLabel('Secrets').inputValue(), 'path');
    assert.equal(await dialog(it).getByLabel('Request body').inputValue(), 'Grüße: {{ title }}');
    await dialog(it).getByLabel('Request body').fill('');
    await dialog(it).getByLabel('Secrets').fill('path\nsecond: x');
    await submit(it, 'Save');
    assert.equal(get('endpoints/webhook/chat').body, undefined);

    await it.getByRole('button', { name: 'Test chat' }).click();
    await row(it, 'chat').getByText('OK').waitFor();
    await shoot(it, 'notifications-targets');
    await isAccessible(it);
});

journey('an SMTP target is created and removed', async (it) => {
    await it.getByRole('button', { name: 'SMTP' }).click();
    await dialog(it).getByLabel(/^Name/).fill('relay');
    await dialog(it).getByLabel('Server').fill('10.77.0.1');
    await dialog(it).getByLabel('Recipients', { exact: true }).fill('a@example.org, b@example.org');
    await dialog(it).getByLabel('Sender address').fill('cluster@example.org');
    await submit(it, 'Add');
    assert.deepEqual(get('endpoints/smtp/relay').mailto, ['a@example.org', 'b@example.org']);
    await it.getByRole('button', { name: 'Remove relay' }).click();
    await submit(it, 'Remove');
    await row(it, 'relay').waitFor({ state: 'hidden' });
});

journey('a matcher sends fences to the webhook, and the warning is gone', async (it) => {
    await go(it, '/dc/overview');
    await it.getByText(/No matcher sends fences/).waitFor();
    await go(it, '/dc/notifications/matchers');
    await it.getByRole('button', { name: 'Add' }).click();
    await dialog(it).getByLabel(/^Name/).fill('fences');
    await dialog(it).getByLabel('chat').check();
    await dialog(it).getByLabel('Severities').fill('warning,error');
    await dialog(it).getByLabel('Fields').fill('exact:type=fencing');
    await shoot(it, 'notifications-matcher');
    await submit(it, 'Add');
    await row(it, 'fences').getByText('warning,error and exact:type=fencing').waitFor();
    await isAccessible(it);

    await go(it, '/dc/overview');
    await it.getByRole('button', { name: /^Show findings/ }).click();
    await it.getByRole('region', { name: 'Cluster check' }).waitFor();
    await it.getByText(/would go unnoticed/).first().waitFor({ state: 'detached' });
});

journey('the timeline and the history show what was delivered, and what was not', async (it) => {
    await go(it, '/dc/ha/timeline');
    await it
        .getByText(/vm:100 is to run/)
        .first()
        .waitFor();
    lab('power', 'off', 'node3');
    const failover = it.getByRole('region', { name: /node3 failed/ });
    await failover
        .getByText(/^sent to chat at/)
        .nth(1)
        .waitFor();
    await failover
        .getByText(/^not yet sent to mail-to-root after .*no recipient/)
        .nth(1)
        .waitFor();
    await shoot(it, 'notifications-timeline');

    await go(it, '/dc/notifications/history');
    await it.getByRole('row', { name: /Successfully fenced node 'node3'.*sent to chat/ }).waitFor();
    await shoot(it, 'notifications-history');
    await isAccessible(it);
    await it.setViewportSize({ width: 360, height: 800 });
    await shoot(it, 'notifications-phone');
    assert.equal(await overhang(it), 0);
});
