import assert from 'node:assert/strict';
import { eachForItself, go, isAccessible, journey, logIn, on, shoot, tabTo, typeIn } from './browser.ts';

/* The largest cluster, and the longest day. Of the 32 nodes one runs; the others have no vote, and are down. */

eachForItself();

const NODES = 32;
const sh = (script: string, ...words: string[]) => on('node1', 'sh', '-ec', script, ...words);

journey('the heap stays flat over 10,000 events', async (it) => {
    await logIn(it);
    await go(it, '/dc/guests');
    await it.getByText('There are no guests yet.').waitFor();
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

journey('32 nodes, 3,000 guests', async (it) => {
    const others = Array.from({ length: NODES - 1 }, (_, n) => n + 2);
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
        for i in $(seq 1000 3999); do echo "name: many$i" > node$((i % ${NODES} + 1))/qemu-server/$i.conf; done`);
    sh(
        'echo "$0" > /etc/pve/corosync.conf',
        conf.replace(first, first + others.map(entry).join('')).replace(/config_version: \d+/, 'config_version: 100'),
    );
    await it.goBack();
    await go(it, '/dc/nodes');
    await it.getByRole('cell', { name: `node${NODES}`, exact: true }).waitFor();
    await go(it, '/dc/guests');
    await it.getByText(/3000 guests/).waitFor({ timeout: 300_000 });
});

type Deed = [selector: string, how: 'type' | 'click' | 'scroll', what?: string];
const FILTERS = ['m', 'ma', 'many1', 'many12', 'many123', '', '3', '39', 'node:node1 many2', ''];
const TABS = ['overview', 'nodes', 'storage', 'ha', 'guests'];
const DEEDS: Record<string, Deed[]> = {
    filter: FILTERS.map((text) => ['.toolbar input[type=search]', 'type', text]),
    'filter of the tree': FILTERS.map((text) => ['.tree-head input', 'type', text]),
    sort: [3, 3, 4, 4, 5, 5, 8, 8, 3, 2].map((n) => [`main th:nth-child(${n}) button`, 'click']),
    scroll: [1, 2, 3, 30, 31, 60, 89, 45, 10, 0].map((n) => ['main .table.long', 'scroll', `${n * 1000}`]),
    choice: FILTERS.map(() => ['main th input', 'click']),
    'change of the page': [...TABS, ...TABS].map((tab) => [`.tabs a[href="#/dc/${tab}"]`, 'click']),
};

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

for (const [name, deeds] of Object.entries(DEEDS)) {
    journey(`a ${name} is drawn within 100 ms`, async (it) => {
        await go(it, '/dc/guests');
        await it.getByText(/3000 guests/).waitFor();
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
        const p50 = (all: number[]) => [...all].sort((one, other) => one - other)[all.length >> 1]!;
        console.log(`# ${name}: p50 ${p50(times)} ms, slowest ${Math.max(...times)} ms; computed: ${work.join(' ')}`);
        assert.ok(p50(times) <= 100, `${p50(times)} ms`);
    });
}

journey('they are found by keyboard, and few are in the document', async (it) => {
    await go(it, '/dc/overview');
    await it.getByRole('table', { name: 'If a node fails now' }).waitFor();
    await shoot(it, 'scale-overview');
    await go(it, '/dc/guests');
    await tabTo(it.getByRole('link', { name: 'Skip to the page' }), 'Enter');
    await typeIn(it.getByLabel('Filter guests'), 'many10');
    await tabTo(it.getByRole('link', { name: '1005', exact: true }));
    sh('rm /etc/pve/nodes/*/qemu-server/1003.conf');
    await it.getByText(/^99 guests/).waitFor();
    assert.equal(await it.evaluate(() => document.activeElement?.textContent), '1005');
    await it.getByLabel('Filter guests').fill('');
    const elements = await it.evaluate(() => document.querySelectorAll('*').length);
    await isAccessible(it);
    await shoot(it, 'scale');
    assert.ok(elements < 3000, `${elements} elements`);
});
