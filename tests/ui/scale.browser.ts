import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { eachForItself, go, isAccessible, journey, logIn, on, shoot, tabTo, typeIn } from './browser.ts';

/*
 * The largest cluster, and the longest day. Of the 32 nodes three run, as more do not fit on a small machine; the others
 * have no vote, and are down. 2,400 of the 3,000 guests are under HA, with the real manager: most are to be off, and
 * those of node32 wait for a place. Then the same once more with rows that say that all is up, and figures that change.
 */

eachForItself();

const NODES = 32;
const sh = (script: string, ...words: string[]) => on('node1', 'sh', '-ec', script, ...words);

journey('the heap stays flat over 10,000 events', async (it) => {
    await logIn(it);
    await go(it, '/dc/guests');
    await it.getByText('There are no VMs yet.').waitFor();
    const devtools = await it.context().newCDPSession(it);
    /* As the window that reads the stream passes them on: guests that come and go, and their tasks. */
    const heapAfter = async (from: number, to: number) => {
        await it.evaluate(
            ({ from, to }) => {
                const channel = new BroadcastChannel('quorate-events');
                const tell = (type: string, ...rows: object[]) =>
                    channel.postMessage({ type, data: JSON.stringify(rows) });
                for (let n = from + 2; n <= to; n += 2) {
                    tell('task', {
                        upid: `UPID:node1:${n}`,
                        node: 'node1',
                        type: 'qmcreate',
                        id: `${n}`,
                        user: 'root@pam',
                        starttime: n,
                        endtime: n,
                        status: 'OK',
                    });
                    tell(
                        'resource',
                        { id: `qemu/${n}`, type: 'qemu', vmid: n, node: 'node1', name: `guest${n}` },
                        { id: `qemu/${n - 6}`, removed: 1 },
                    );
                }
                channel.close();
            },
            { from, to },
        );
        await it.getByRole('cell', { name: `guest${to}`, exact: true }).waitFor({ timeout: 600_000 });
        await devtools.send('HeapProfiler.collectGarbage');
        return (await devtools.send('Runtime.getHeapUsage')).usedSize;
    };
    const warm = await heapAfter(0, 2000); /* lists are full, and code is compiled */
    const grown = (await heapAfter(2000, 12_000)) - warm;
    console.log(`# heap: ${warm >> 10} KiB, then ${grown >> 10} KiB more`);
    /* 100 bytes an event: less than any row that stayed behind would take. */
    assert.ok(grown < 100 * 10_000, `${grown} bytes`);
    await it.goto('about:blank'); /* what comes in about so many new ones is not typing */
});

journey('32 nodes, 3,000 guests, 2,400 of them under HA', async (it) => {
    const others = Array.from({ length: NODES - 3 }, (_, n) => n + 4);
    const conf = sh('cat /etc/pve/corosync.conf');
    const first = /^ *node \{[^}]*\}\n/m.exec(conf)![0];
    const entry = (n: number) =>
        first
            .replace('node1', `node${n}`)
            .replace(/nodeid: \d+/, `nodeid: ${n}`)
            .replace(/votes: \d+/, 'votes: 0')
            .replace(/(_addr: .*\.)\d+/g, (_, net) => net + (100 + n));
    sh(`cd /etc/pve/nodes
        for n in $(seq ${NODES}); do mkdir -p node$n/qemu-server; done
        guest() { printf 'name: many%s\nmemory: 16\n' $1 > node$2/qemu-server/$1.conf; }
        for i in $(seq 1000 3299); do guest $i $((i % 3 + 1)); done
        for i in $(seq 3300 3399); do guest $i ${NODES}; done
        for i in $(seq 3400 3999); do guest $i $((i % ${NODES} + 1)); done`);
    sh(
        'echo "$0" > /etc/pve/corosync.conf',
        conf.replace(first, first + others.map(entry).join('')).replace(/config_version: \d+/, 'config_version: 100'),
    );
    sh(`printf 'node-affinity: tied\n\tnodes node${NODES}\n\tstrict 1\n\tresources %s\n' $(seq -s, -f vm:%g 3300 3399) > /tmp/rules
        printf 'vm: %s\n\tstate stopped\n\n' $(seq 1000 3299) > /tmp/resources
        printf 'vm: %s\n\tstate started\n\n' $(seq 3300 3399) >> /tmp/resources
        cp /tmp/rules /etc/pve/ha/rules.cfg
        cp /tmp/resources /etc/pve/ha/resources.cfg`);
    await it.goBack();
    await go(it, '/dc/nodes');
    await it.getByRole('cell', { name: `node${NODES}`, exact: true }).waitFor();
    await go(it, '/dc/guests');
    await it.getByText(/3000 VMs/).waitFor({ timeout: 300_000 });
    await go(it, '/dc/overview');
    await it.getByRole('link', { name: /^The recovery of VM \d+ is blocked/ }).waitFor({ timeout: 180_000 });
    await it.getByText(/^Node node\d+ is down\. The same applies to node\d+, .* and 16 more\./).waitFor();
});

/** Page, what is there when it is complete, and a button that opens a dialog on it. */
const PAGES: [page: string, text: RegExp, button?: string][] = [
    ['/dc/overview', /node32/],
    ['/dc/guests', /3000 VMs/],
    ['/dc/nodes', /node32/],
    ['/dc/ha/status', /1 to 32 of 2400/],
    ['/dc/ha/status', /50 of 600 are offered/, 'Add'],
    ['/dc/ha/rules', /vm:3300/],
    ['/dc/ha/rules', /50 of 2400 are offered/, 'Node rule'],
    ['/dc/ha/rules', /50 of 2400 are offered/, 'Edit tied'],
    ['/dc/ha/fencing', /node32/],
    ['/dc/ha/what-if?fail=node2', /\d+ to \d+ of \d{3}/],
    ['/dc/replication', /50 of 3000 are offered/, 'Add'],
    ['/dc/storage', /1 to 32 of 64/],
    ['/dc/cluster', /node32/],
    ['/guest/3300/ha', /node32/],
    ['/guest/1056/summary', /node32/, 'Migrate'],
    ['/node/node1/summary', /No VM would move|\d+ more/, 'Maintenance'],
];

async function visit(it: Page, page: string, text: RegExp, button?: string): Promise<void> {
    await go(it, page);
    await it.locator(`.page nav a[aria-current][href="#${page.split('?')[0]}"]`).waitFor();
    if (button) await it.getByRole('main').getByRole('button', { name: button, exact: true }).click();
    await it
        .getByRole(button ? 'dialog' : 'main')
        .getByText(text)
        .first()
        .waitFor();
    await it.waitForFunction(() => document.querySelector('.loading') === null);
}

function staysSmall(when: string): void {
    journey(`${when}: no page has 3,000 elements`, async (it) => {
        const counts: number[] = [];
        for (const [page, text, button] of PAGES) {
            const begin_ms = Date.now();
            await visit(it, page, text, button);
            counts.push(await it.evaluate(() => document.querySelectorAll('*').length));
            console.log(`# ${page} ${button ?? ''}: ${counts.at(-1)} elements, after ${Date.now() - begin_ms} ms`);
            await shoot(it, `scale-${when}${page}-${button ?? ''}`.replace(/\W+/g, '-'));
            if (button) await it.getByRole('dialog').getByRole('button', { name: 'Close' }).click();
        }
        assert.deepEqual(
            PAGES.filter((_, n) => counts[n]! >= 3000),
            [],
        );
    });
}

type Deed = [selector: string, how: 'type' | 'click' | 'scroll', what?: string];
const FILTERS = ['m', 'ma', 'many1', 'many12', 'many123', '', '3', '39', 'node:node1 many2', ''];
const typing = (selector: string) => FILTERS.map((text): Deed => [selector, 'type', text]);
const tenTimes = (selector: string) => FILTERS.map((): Deed => [selector, 'click']);
const tabs = (...names: string[]) => [...names, ...names].map((tab): Deed => [`.side-menu [href="#/dc/${tab}"]`, 'click']);
const RESOURCES = '[aria-label=Resources].card';
const [OVERVIEW, GUESTS, , HA, , , NEW_RULE, , , WHAT_IF] = PAGES;
const DEEDS: [name: string, where: typeof GUESTS, deeds: Deed[]][] = [
    ['a filter', GUESTS, typing('.toolbar input[type=search]')],
    ['a filter of the tree', GUESTS, typing('.tree-head input')],
    ['a sort', GUESTS, [3, 3, 4, 4, 5, 5, 8, 8, 3, 2].map((n) => [`main th:nth-child(${n}) button`, 'click'])],
    [
        'a scroll',
        GUESTS,
        [1, 2, 3, 30, 31, 60, 80, 45, 10, 0].map((n) => ['main .table.long', 'scroll', `${n * 1000}`]),
    ],
    ['a choice', GUESTS, tenTimes('main th input')],
    ['a change of the page', GUESTS, tabs('overview', 'nodes', 'storage', 'ha', 'guests')],
    ['a change between overview and HA', OVERVIEW, [...tabs('ha', 'overview'), ...tabs('ha', 'overview')]],
    ['a filter of HA resources', HA, typing(`${RESOURCES} input`)],
    [
        'a sort of HA resources',
        HA,
        [2, 2, 3, 3, 4, 4, 2, 3, 1, 1].map((n) => [`${RESOURCES} th:nth-child(${n}) button`, 'click']),
    ],
    ['a turn to more HA resources', HA, tenTimes(`${RESOURCES} .pager button:last-child`)],
    ["a search for a rule's guests", NEW_RULE, typing('dialog .narrow input')],
    ['a turn to more moves of a what-if', WHAT_IF, tenTimes('.pager button:last-child')],
    ['a tick of a what-if', WHAT_IF, tenTimes('[aria-label="node3 fails"]')],
];

/** Returns: milliseconds until what it has brought is drawn. */
async function act([selector, how, what = '']: Deed): Promise<number> {
    const element = document.querySelector<HTMLInputElement>(selector)!;
    const heard = (target: EventTarget, type: string) =>
        new Promise((resolve) => target.addEventListener(type, resolve, { once: true }));
    await new Promise((resolve) => setTimeout(resolve, 300));
    const begin = performance.now();
    if (how === 'type') {
        element.value = what;
        element.dispatchEvent(new Event('input', { bubbles: true }));
    } else if (how === 'scroll') {
        element.scrollTop = Number(what);
        await heard(element, 'scroll');
    } else {
        element.click();
        if (element.tagName === 'A') await heard(window, 'hashchange');
    }
    /* A scroll is told within the frame that draws it. */
    await new Promise((resolve) =>
        how === 'scroll' ? setTimeout(resolve) : requestAnimationFrame(() => setTimeout(resolve)),
    );
    return performance.now() - begin;
}

function isQuick(when: string, [name, where, deeds]: (typeof DEEDS)[0]): void {
    journey(`${when}: ${name} is drawn within 100 ms`, async (it) => {
        await visit(it, ...where!);
        /* Beside it, what the page computes: that is the same whatever else the machine has to do. */
        const devtools = await it.context().newCDPSession(it);
        await devtools.send('Performance.enable', { timeDomain: 'threadTicks' });
        const worked_ms = async () => {
            const { metrics } = await devtools.send('Performance.getMetrics');
            return 1000 * metrics.find(({ name }) => name === 'TaskDuration')!.value;
        };
        const times: number[] = [];
        const work: number[] = [];
        for (const deed of deeds) {
            const before_ms = await worked_ms();
            times.push(Math.round(await it.evaluate(act, deed)));
            work.push(Math.round((await worked_ms()) - before_ms));
        }
        await devtools.detach();
        if (where![2]) await it.getByRole('dialog').getByRole('button', { name: 'Close' }).click();
        const p50 = (all: number[]) => [...all].sort((one, other) => one - other)[all.length >> 1]!;
        console.log(`# ${name}: p50 ${p50(times)} ms, slowest ${Math.max(...times)} ms; computed: ${work.join(' ')}`);
        assert.ok(p50(times) <= 100, `${p50(times)} ms`);
    });
}

staysSmall('as served');

journey('nor has the timeline, of a failure among thousands of guests', async (it) => {
    await visit(it, '/dc/ha/timeline', /node32 failed/);
    const elements = await it.evaluate(() => document.querySelectorAll('*').length);
    await shoot(it, 'scale-timeline');
    assert.ok(elements < 3000, `${elements} elements`);
});

journey('who is down already is not blamed on a what-if', async (it) => {
    await visit(it, ...WHAT_IF!);
    await it.getByRole('heading', { name: 'No further VM would stay down' }).waitFor();
    await it.getByText('100 VMs have no node in the current state.').waitFor();
});

for (const deeds of DEEDS) isQuick('as served', deeds);

journey('one of thousands is found for a rule, and among the resources', async (it) => {
    const dialog = it.getByRole('dialog');
    await visit(it, ...NEW_RULE!);
    await dialog.getByLabel('Name').fill('one');
    await typeIn(dialog.getByLabel('Narrow the choice'), 'many2999');
    await tabTo(dialog.getByLabel('vm:2999 many2999'), 'Space');
    await dialog.getByLabel('Narrow the choice').fill('');
    assert.ok(await dialog.getByLabel('vm:2999 many2999').isChecked());
    await dialog.getByLabel('Priority of node3', { exact: true }).selectOption('1');
    await isAccessible(it);
    await dialog.getByRole('button', { name: 'Save' }).click();
    await it.getByRole('cell', { name: 'vm:2999 many2999' }).waitFor();
    await visit(it, ...HA!);
    const rows = it.getByRole('table', { name: 'Resources' }).getByRole('row');
    assert.match(await rows.nth(1).innerText(), /recovering/);
    await tabTo(it.getByRole('button', { name: 'Next rows' }), 'Enter');
    await it.getByText('33 to 64 of 2400').waitFor();
    await isAccessible(it);
    await it.getByLabel('Filter HA resources').fill('many2999');
    await rows.getByText('vm:2999').waitFor();
    assert.equal(await rows.count(), 2);
});

journey('rows say that all nodes and guests run, and each tells its figures every ten seconds', async (it) => {
    await it.evaluate(async (count) => {
        const { data } = await (await fetch('/api2/json/cluster/resources')).json();
        const channel = new BroadcastChannel('quorate-events');
        const tell = (n: number) => {
            const node = `node${n + 1}`;
            const rows = (data as Record<string, any>[])
                .filter((row) => (row.vmid ? row.vmid % count === n : row.node === node))
                .map((row) => {
                    const maxmem = row.maxmem ?? 2 ** 38;
                    const figures = {
                        cpu: Math.random(),
                        maxcpu: 8,
                        mem: Math.random() * maxmem,
                        maxmem,
                        uptime: 9999,
                    };
                    if (row.vmid)
                        return { ...row, ...figures, node, status: 'running', hastate: row.hastate && 'started' };
                    return row.type === 'node'
                        ? { ...row, ...figures, status: 'online' }
                        : { ...row, status: 'available' };
                });
            channel.postMessage({ type: 'resource', data: JSON.stringify(rows) });
        };
        let turn = 0;
        setInterval(() => tell(turn++ % count), 10_000 / count);
    }, NODES);
    await go(it, '/dc/overview');
    await it.getByRole('row', { name: /node32.*restart elsewhere/ }).waitFor();
});

staysSmall('all up');
for (const deeds of DEEDS) isQuick('all up', deeds);

journey('guests are found by keyboard, and the focus stays with its guest', async (it) => {
    await it.reload();
    await go(it, '/dc/guests');
    await tabTo(it.getByRole('link', { name: 'Skip to the page' }), 'Enter');
    await typeIn(it.getByLabel('Filter VMs'), 'many10');
    await tabTo(it.getByRole('link', { name: '1005', exact: true }));
    sh('rm /etc/pve/nodes/*/qemu-server/1003.conf');
    await it.getByText(/^99 VMs/).waitFor();
    assert.equal(await it.evaluate(() => document.activeElement?.textContent), '1005');
    await it.getByLabel('Filter VMs').fill('');
    await isAccessible(it);
});
