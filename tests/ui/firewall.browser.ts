import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { go, isAccessible, journey, logIn, on, overhang, shoot } from './browser.ts';

const press = (it: Page, name: string) => it.getByRole('main').getByRole('button', { name, exact: true }).click();
const file = (path: string) => on('node1', 'cat', `/etc/pve/${path}`);
const rows = (it: Page, table: string) => it.getByRole('table', { name: table, exact: true }).locator('tbody tr');

async function fill(it: Page, values: Record<string, string>): Promise<void> {
    for (const [name, value] of Object.entries(values)) {
        const field = it.getByRole('dialog').locator(`[name="${name}"]`);
        const kind = await field.evaluate((element) => (element as HTMLInputElement).type);
        if (kind === 'select-one') await field.selectOption(value);
        else if (kind === 'checkbox') await field.setChecked(value === '1');
        else await field.fill(value);
    }
    await it.getByRole('dialog').locator('[type=submit]').click();
}

async function save(it: Page, button: string, values: Record<string, string>): Promise<void> {
    await press(it, button);
    await fill(it, values);
    await it.getByRole('dialog').waitFor({ state: 'detached' });
}

async function inspect(it: Page, name: string): Promise<void> {
    await isAccessible(it);
    assert.equal(await overhang(it), 0);
    await shoot(it, `firewall-${name}`);
}

journey('an alias, an IP set and a security group are made', async (it) => {
    on('node1', 'qm', 'create', '100', '--net0', 'virtio,bridge=vmbr0,firewall=1', '--net1', 'virtio,bridge=vmbr0');
    await logIn(it);
    await it.locator('.page').waitFor();
    await go(it, '/dc/firewall/aliases');
    await it.getByText('nothing is filtered').waitFor();
    await save(it, 'Add alias', { name: 'backup', cidr: '192.0.2.7', comment: '<b>"ä"</b>' });
    await it.getByText('<b>"ä"</b>').waitFor();

    await go(it, '/dc/firewall/ipsets');
    await save(it, 'Add IP set', { name: 'office' });
    await save(it, 'Add entry', { cidr: '198.51.100.0/24' });
    await save(it, 'Add entry', { cidr: 'backup' });
    await save(it, 'Edit 198.51.100.0/24', { comment: 'second floor' });
    await it.getByText('second floor').waitFor();
    await inspect(it, 'ipsets');

    await go(it, '/dc/firewall/groups');
    await save(it, 'Add security group', { group: 'web' });
    await save(it, 'Add rule', { proto: 'tcp', dport: '80,443', source: '+office' });
    await save(it, 'Edit web', { group: 'www' });
    assert.match(file('firewall/cluster.fw'), /\[group www\]\nIN ACCEPT -source \+office -p tcp -dport 80,443/);
});

journey('a bad rule is refused at its field, and rules are ordered', async (it) => {
    await go(it, '/guest/100/firewall');
    await it.getByText('Not filtered: net1.').waitFor();
    await press(it, 'Add rule');
    await fill(it, { action: 'REJECT', dport: '443' });
    await it
        .locator('.field', { has: it.locator('[name=dport][aria-invalid]') })
        .getByText('needs the protocol')
        .waitFor();
    await inspect(it, 'rule-form');
    await fill(it, { proto: 'tcp', log: 'info' });
    await rows(it, 'Rules').getByText('REJECT').waitFor();
    await save(it, 'Insert a security group', { action: 'www' });
    await save(it, 'Add rule', { macro: 'BGP', comment: 'routing' });

    await rows(it, 'Rules').nth(2).getByText('REJECT').waitFor();
    await press(it, 'Move rule 0 down');
    await rows(it, 'Rules').nth(1).getByText('BGP').waitFor();
    await it.locator('[data-pos="2"]').dragTo(it.locator('[data-pos="0"]'));
    await rows(it, 'Rules').nth(0).getByText('REJECT').waitFor();
    await it.getByLabel('Rule 2 is enabled').click();
    await it.locator('[aria-label="Rule 2 is enabled"]:not(:checked)').waitFor();
    assert.equal(
        file('firewall/100.fw'),
        '[RULES]\nIN REJECT -p tcp -dport 443 -log info\nGROUP www\n|IN BGP(ACCEPT) # routing',
    );
});

journey('the firewall is turned on, and the rules reach every node', async (it) => {
    for (const place of ['/guest/100', '/dc']) {
        await go(it, `${place}/firewall/options`);
        await it.getByText(place === '/dc' ? 'Forwarding policy' : 'MAC filter').waitFor();
        await save(it, 'Edit Firewall', { enable: '1' });
    }
    await go(it, '/dc/firewall/status');
    await it.getByText('up to date').nth(1).waitFor();
    await inspect(it, 'status');
    await go(it, '/guest/100/firewall/rules');
    await rows(it, 'Rules').nth(0).locator('td.numeric', { hasText: '0' }).waitFor();
    await inspect(it, 'rules');
    await go(it, '/guest/100/firewall/effective');
    await rows(it, 'Effective rules').nth(1).getByText('VM 100, group www').waitFor();
});

journey('the form names the rule that decides', async (it) => {
    await go(it, '/guest/100/firewall/simulate');
    await it.getByLabel('Source address').fill('192.0.2.7');
    await it.getByLabel('Destination port').fill('80');
    await press(it, 'Check packet');
    await it.getByText(/ACCEPT decided by firewall\/cluster.fw:\d+ via firewall\/100.fw:3 IN ACCEPT/).waitFor();
    await inspect(it, 'simulate');
});

journey('the log shows the newest line first', async (it) => {
    on('node1', 'sh', '-c', 'seq -f "100 6 tap100i0-IN <i>%g</i>" 600 >> /var/log/pve-firewall.log');
    await go(it, '/node/node1/firewall/log');
    assert.match(await it.locator('pre.log').innerText(), /^100 6 tap100i0-IN <i>600<\/i>\n/);
});

journey('a rule that cuts something off warns, and can be tried', async (it) => {
    const device = 'device bmc fence_ipmilan ip=10.77.0.97\\nconnect bmc node=node2\\n';
    on('node1', 'sh', '-c', `mkdir -p /etc/pve/ha; printf '${device}' > /etc/pve/ha/fence.cfg`);
    await go(it, '/node/node1/firewall/rules');
    await press(it, 'Add rule');
    await fill(it, { type: 'out', action: 'DROP', dest: '10.77.0.97' });
    await it
        .getByRole('dialog')
        .getByText(/would cut off fence device/)
        .waitFor();
    await inspect(it, 'cut-off');
    await it.getByRole('button', { name: 'Try for 60 seconds' }).click();
    await press(it, 'Keep the change');
    await it.getByText('will be undone').waitFor({ state: 'detached' });
    assert.match(file('nodes/node1/host.fw'), /OUT DROP -dest 10.77.0.97/);
});

journey('a broken file is shown and restored', async (it) => {
    const before = file('firewall/100.fw');
    on('node1', 'sh', '-c', 'printf "[RULES]\\nIN DROP -p tpc\\n" >> /etc/pve/firewall/100.fw');
    await go(it, '/guest/100/firewall/rules');
    await it.getByText(/firewall\/100.fw:\d+: unknown protocol 'tpc'/).waitFor();
    await rows(it, 'Rules').getByText('unknown protocol').waitFor();
    await inspect(it, 'broken');
    await press(it, 'Restore the last good version');
    await it.getByText('The file has errors').waitFor({ state: 'detached' });
    assert.equal(file('firewall/100.fw'), before);
});
