import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import type { Locator, Page } from 'playwright-core';
import { eventually, go, inspect, journey, lab, logIn, newPage, on, shoot } from './browser.ts';

/*
 * The console's section of docs/guide/tutorial.md. Every label is taken from that page, and the last journey
 * checks that none was left out. The lab has made the pool `tank` on each host, and no operating system is installed.
 * The screenshots tutorial-create and tutorial-failover are the page's pictures.
 */
const tutorial = readFileSync(`${process.env.UI}/../docs/guide/tutorial.md`, 'utf8').replace(/(?<!\n)\n(?!\n)/g, ' ');
const labels = new Set(
    tutorial
        .replace(/```[^]*?```|`.*?`|\*\*.*?\*\*/g, '')
        .match(/\*[^*]+\*/g)!
        .map((italic) => italic.slice(1, -1)),
);
const unused = new Set(labels);

function word(label: string): string {
    assert.ok(labels.has(label), `the tutorial does not say "${label}"`);
    unused.delete(label);
    return label;
}

const dialog = (it: Page) => it.getByRole('dialog');
const press = (within: Locator, name: string) => within.getByRole('button', { name, exact: true }).first().click();
const field = (it: Page, label: string) => dialog(it).getByLabel(new RegExp(`^${word(label)}( \\*)?$`));
const tab = (it: Page, name: string) =>
    it.getByRole('main').getByRole('navigation').getByRole('link', { name, exact: true });

/** "Datacenter > Storage > Add > zfspool": tabs, then a button, then an entry of its menu. */
async function open(it: Page, path: string): Promise<void> {
    const [start, ...steps] = word(path).split(' > ');
    const isStorage = steps[0] === 'local';
    await go(it, start === 'Datacenter' ? '/dc' : isStorage ? `/storage/${start}/${steps.shift()}` : `/node/${start}`);
    for (const name of steps) {
        const button = it.getByRole('main').getByRole('button', { name, exact: true });
        await tab(it, name)
            .or(button)
            .or(it.getByRole('menuitem', { name, exact: true }))
            .first()
            .click();
    }
}

async function taskEnds(it: Page): Promise<void> {
    await dialog(it)
        .getByText(/TASK (OK|WARNINGS)/)
        .waitFor();
    await press(dialog(it), 'Close');
}

async function consoleOf(node: string): Promise<Page> {
    const page = await newPage();
    await page.goto(lab('url', node).split('\n')[0]!);
    await logIn(page);
    await page.locator('.page').waitFor();
    return page;
}

const haSays = (node: string, text: string) => eventually(text, () => on(node, 'ha-manager', 'status').includes(text));

journey('a node that has a watchdog needs no software watchdog', async (it) => {
    await logIn(it);
    await open(it, 'Datacenter > HA > Fencing');
    await press(it.getByRole('region', { name: word('Times') }), 'Watchdog of node1');
    await it.getByRole('menuitem', { name: word('Enable the software watchdog') }).click();
    await press(dialog(it), 'Enable');
    await dialog(it)
        .getByText(/already has a watchdog/)
        .waitFor();
    await press(dialog(it), 'Cancel');
});

journey('form the cluster', async (it) => {
    await open(it, 'Datacenter > Cluster > Create a cluster');
    await field(it, 'Name').fill('home');
    await press(dialog(it), 'Create');
    await taskEnds(it);
    const facts = it.getByRole('region', { name: word('Join information') }).locator('dd');
    await facts.nth(1).waitFor();
    const [address = '', fingerprint = ''] = await facts.allInnerTexts();
    for (const node of ['node2', 'node3']) {
        const other = await consoleOf(node);
        await open(other, 'Datacenter > Cluster > Join a cluster');
        await dialog(other).getByLabel('Address of a member').fill(address);
        await dialog(other).getByLabel('Fingerprint').fill(fingerprint);
        await dialog(other).getByLabel('Root password').fill(lab('password'));
        await press(dialog(other), 'Join');
        await it
            .getByRole('table', { name: 'Members' })
            .getByRole('row', { name: new RegExp(`online ${node}`) })
            .waitFor();
        await other.context().close();
        await eventually(`${node} has joined`, () => on('node1', 'pvesh', 'get', `/nodes/${node}/time`) !== '');
    }
    await inspect(it, 'tutorial-cluster');
});

journey('add the ZFS storage', async (it) => {
    await open(it, 'node1 > Disks > Create > ZFS pool');
    await dialog(it).getByLabel('RAID level').waitFor();
    await press(dialog(it), 'Cancel');
    await open(it, 'Datacenter > Storage > Add > zfspool');
    await field(it, 'ID').fill('tank');
    await field(it, 'ZFS pool').fill('tank');
    await field(it, 'Thin provisioning').check();
    await press(dialog(it), 'Add');
    await it.getByRole('table', { name: 'Definitions' }).getByText('zfspool').waitFor();
    await eventually('tank is active', () => /tank +zfspool +active/.test(on('node1', 'pvesm', 'status')));
});

journey('create the VM', async (it) => {
    await open(it, 'node1 > local > Content > Upload');
    await dialog(it)
        .getByLabel('File')
        .setInputFiles({ name: 'debian.iso', mimeType: 'application/octet-stream', buffer: Buffer.alloc(65536) });
    await press(dialog(it), 'Upload');
    await taskEnds(it);
    await press(it.locator('body'), word('Create VM'));
    await field(it, 'Node').selectOption('node1');
    await field(it, 'Name').fill('web');
    await press(dialog(it), 'OS');
    await field(it, 'ISO image').selectOption('local:iso/debian.iso');
    await press(dialog(it), 'System');
    await field(it, 'QEMU Guest Agent').check();
    await press(dialog(it), 'Disks');
    await field(it, 'Storage').selectOption('tank');
    await dialog(it).getByLabel('Size (GiB)').fill('1');
    await press(dialog(it), 'Memory');
    await dialog(it)
        .getByLabel(/^Memory \(MiB\)/)
        .fill('64');
    await press(dialog(it), 'Network');
    await field(it, 'Bridge').selectOption('vmbr0');
    await press(dialog(it), 'Confirm');
    await field(it, 'Start after creation').check();
    await field(it, 'Protect by HA').uncheck();
    await dialog(it).getByText('Fits on node1').waitFor();
    await shoot(it, 'tutorial-create');
    await press(dialog(it), 'Create');
    await taskEnds(it);
    await go(it, '/guest/100');
    await it.locator('.page-head').getByText('running').waitFor();
    await tab(it, word('Console')).waitFor();
    await tab(it, word('Hardware')).click();
    await press(it.getByRole('row', { name: word('CD/DVD drive') }), 'Edit ide2');
    await dialog(it)
        .getByLabel('ISO image')
        .selectOption({ label: word('No medium') });
    await press(dialog(it), 'Save');
    await eventually('it is ejected', () => /^ide2: none/m.test(on('node1', 'qm', 'config', '100', '--current', '1')));
});

journey('protect it', async (it) => {
    await tab(it, word('HA')).click();
    await press(it.getByRole('main'), word('Protect it'));
    await press(dialog(it), word('Protect'));
    await taskEnds(it);
    await haSays('node1', 'vm:100 (node1, started)');
    await tab(it, word('Replication')).click();
    await it.getByRole('table', { name: 'Replication' }).getByRole('cell', { name: 'node2', exact: true }).waitFor();
    await open(it, 'Datacenter > HA > Affinity Rules');
    await press(it.getByRole('main'), word('Node rule'));
    await field(it, 'Name').fill('web-home');
    await dialog(it)
        .getByRole('group', { name: word('Resources') })
        .getByLabel('vm:100')
        .check();
    await field(it, 'Priority of node1').selectOption('100');
    await press(dialog(it), 'Save');
    await it.getByRole('cell', { name: 'web-home', exact: true }).waitFor();
    await open(it, 'Datacenter > Overview');
    await it.getByText(/1 restarts in about/).waitFor();
    await inspect(it, 'tutorial-overview');
});

journey('fail over, and fail back', async (first) => {
    await first.close();
    const it = await consoleOf('node2');
    lab('power', 'off', 'node1');
    await haSays('node2', 'vm:100 (node2, started)');
    await open(it, 'Datacenter > HA > Timeline');
    await it.getByText('vm:100 runs on node2').waitFor();
    await inspect(it, 'tutorial-timeline');
    await open(it, 'Datacenter > Overview');
    await it.getByText(/1 went to node2/).waitFor();
    await it.getByText('1 of 1 run').waitFor();
    await inspect(it, 'tutorial-failover');
    const history = on('node2', 'ha-manager', 'history', 'vm:100');
    assert.match(history, /vm:100 is recovered from node1 on node[23]/);
    assert.doesNotMatch(history, /\w=\w/);

    lab('power', 'on', 'node1');
    await go(it, '/guest/100');
    await it.locator('.page-head').getByText('on node1').waitFor({ timeout: 180_000 });
    await haSays('node2', 'vm:100 (node1, started)');
    assert.equal(lab('history', '--overlaps', '100'), '');
    await open(it, 'Datacenter > HA > Timeline');
    await it
        .getByRole('main')
        .getByRole('heading')
        .filter({ hasText: /node1 failed/ })
        .waitFor();
    assert.doesNotMatch(await it.getByRole('main').innerText(), /slave|=>|\w=\w/);
    await inspect(it, 'tutorial-failback');
    assert.deepEqual([...unused], []);
});
