import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bootDevices, joinProperties, splitProperties } from '../../ui/src/core/schema.ts';
import { bulkResults } from '../../ui/src/core/bulk.ts';
import { doings, endOf } from '../../ui/src/core/doings.ts';
import { applyRows, EventParser } from '../../ui/src/core/events.ts';
import {
    formatNet,
    formatProperties,
    fromStored,
    namingRemovedKeys,
    parseNet,
    parseProperties,
    toStored,
} from '../../ui/src/core/properties.ts';
import { guestState, isMissing, isStuck, parseFilter, searchKey, type Resource } from '../../ui/src/core/resource.ts';
import { consentText, secondFactor, storedConsent } from '../../ui/src/core/login.ts';
import { isLate, isOutOfSync } from '../../ui/src/core/replication.ts';
import { progressOf } from '../../ui/src/core/progress.ts';
import { parseFields, ruleText } from '../../ui/src/core/rule.ts';
import { reach, type LinkEnd } from '../../ui/src/core/links.ts';
import { episodes, parseEvent, recordsOf } from '../../ui/src/core/timeline.ts';
import { bytes, byText, compare, duration, joinCommand, linksOf, percent } from '../../ui/src/core/text.ts';
import { treeItems } from '../../ui/src/core/tree.ts';
import { newestFirst, outcome, parseUpid } from '../../ui/src/core/upid.ts';

const guest = (vmid: number, more: Partial<Resource> = {}): Resource => ({
    id: `qemu/${vmid}`,
    type: 'qemu',
    vmid,
    name: `guest${vmid}`,
    node: 'node1',
    status: 'running',
    ...more,
});

test('a property string keeps the keys that its form does not change', () => {
    const key = (name: string, more = {}) => ({ name, required: false, 'default-key': false, ...more });
    const agent = [key('enabled', { 'default-key': true, 'x-boolean': true }), key('type')];
    assert.deepEqual(splitProperties(agent, 'yes,type=isa'), { enabled: '1', type: 'isa' });
    assert.equal(joinProperties(agent, 'enabled=on,type=isa,newer=7', { type: '' }), '1,newer=7');
    assert.equal(joinProperties(agent, '', { enabled: '0' }, true), 'enabled=0');
    assert.deepEqual(bootDevices('order=scsi0;net0'), ['scsi0', 'net0']);
    assert.deepEqual(bootDevices('cdn'), []);
});

test('figures read as people write them', () => {
    const cases: [string, string][] = [
        [bytes(0), '0 B'],
        [bytes(1536), '1.5 KiB'],
        [bytes(8 * 2 ** 30), '8.0 GiB'],
        [bytes(undefined), '–'],
        [percent(0.034), '3.4 %'],
        [percent(1), '100 %'],
        [percent(NaN), '–'],
        [duration(0), '0s'],
        [duration(59), '59s'],
        [duration(3600), '1h'],
        [duration(93784), '1d 2h'],
        [duration(-3), '0s'],
    ];
    for (const [shown, wanted] of cases) assert.equal(shown, wanted);
    assert.deepEqual(['web10', 'web2', undefined, 'Web1'].sort(compare), ['Web1', 'web2', 'web10', undefined]);
});

test('property strings survive a round trip', () => {
    const text = 'tank:vm-100-disk-0,size=8G,discard=on';
    assert.deepEqual(parseProperties(text, 'file'), {
        file: 'tank:vm-100-disk-0',
        size: '8G',
        discard: 'on',
    });
    assert.equal(formatProperties(parseProperties(text, 'file'), 'file'), text);
    const net = 'virtio=BC:24:11:00:00:01,bridge=vmbr0,tag=7';
    assert.equal(parseNet(net).model, 'virtio');
    assert.equal(formatNet(parseNet(net)), net);
    assert.equal(formatNet({ bridge: 'vmbr0', tag: '' }), 'virtio,bridge=vmbr0');
});

test('a change of cluster options names the keys that it removes', () => {
    const before = { ha: { tolerance: 9, grace: 5 }, migration: { type: 'secure', postcopy: 1 }, keyboard: 'de' };
    assert.deepEqual(namingRemovedKeys({ keyboard: 'fr' }, before), { keyboard: 'fr' });
    assert.deepEqual(namingRemovedKeys({ ha: 'grace=6' }, before), { ha: 'grace=6', delete: 'ha.tolerance' });
    assert.deepEqual(namingRemovedKeys({ delete: 'ha' }, before), { delete: 'ha,ha.tolerance,ha.grace' });
    assert.equal(namingRemovedKeys({ migration: 'insecure' }, before).delete, 'migration.postcopy');
});

test('filters: words, fields, and what is not wanted', () => {
    const row = guest(100, {
        name: 'web1',
        tags: 'prod;www',
        hastate: 'started',
    });
    const cases: [string, boolean][] = [
        ['', true],
        ['WEB 100', true],
        ['web 101', false],
        ['tag:prod', true],
        ['tag:www status:run', true],
        ['tag:test', false],
        ['-tag:prod', false],
        ['-db', true],
        ['ha:started', true],
        ['ha:none', false],
        ['node:node1 -', true],
        ['http://x', false],
    ];
    for (const [text, wanted] of cases) assert.equal(parseFilter(text)(row, searchKey(row)), wanted, text);
});

test('a guest that should run and does not is missing', () => {
    assert.equal(guestState(guest(1, { hastate: 'fence' })), 'fence');
    assert.equal(isMissing(guest(1, { hastate: 'started', status: 'stopped' })), true);
    assert.equal(isMissing(guest(1, { hastate: 'stopped', status: 'stopped' })), false);
    assert.equal(isMissing(guest(1, { status: 'stopped' })), false);
});

test('events come in pieces, comments are signs of life', () => {
    const parser = new EventParser();
    assert.deepEqual(parser.feed('id: n1-7\neve'), []);
    assert.deepEqual(parser.feed('nt: resource\r\ndata: [1,\ndata: 2]\n\n: still here\n\n'), [
        { type: 'resource', id: 'n1-7', data: '[1,\n2]' },
        { type: 'pulse', data: '' },
    ]);
    const rows = applyRows(
        new Map([
            ['a', { id: 'a', x: 1 }],
            ['b', { id: 'b', x: 1 }],
        ]),
        [
            { id: 'a', x: 2 },
            { id: 'b', x: 0, removed: 1 },
        ],
    );
    assert.deepEqual([...rows.values()], [{ id: 'a', x: 2 }]);
});

/** Nodes a, b and c on two links. @down: "a1b": a does not hear b on link 1. */
const ends = (...down: string[]): LinkEnd[] =>
    [...'abc'].flatMap((node) =>
        [0, 1].map((link) => {
            const peers = [...'abc'].filter((peer) => peer !== node);
            const isDown = (peer: string) => down.includes(node + link + peer);
            return {
                node,
                link,
                address: '',
                up: peers.filter((peer) => !isDown(peer)),
                down: peers.filter(isDown),
                unknown: [],
            };
        }),
    );

test('a node that has only just come has no link that is down', () => {
    const early = ends('a0c', 'a1c');
    assert.deepEqual(reach(early[0]!, early, [...'abc']), { up: ['b'], down: [], unknown: ['c'] });
});

test('tasks of one second stand in the order in which they began', () => {
    const task = (starttime: number, pid: string, ticks: string) => ({
        starttime,
        upid: `UPID:node1:${pid}:${ticks}:0:qmstart:100:root@pam:`,
    });
    const newest = [
        task(8, '00000001', '00000001'),
        task(7, '00000002', '100000000'),
        task(7, '000000B0', '000000FF'),
        task(7, '000000A9', '000000FF'),
    ];
    assert.deepEqual([...newest].reverse().sort(newestFirst), newest);
});

test('nodes with the same text are one line', () => {
    const many = Array.from({ length: 30 }, (_, n) => n + 1);
    const said = many.map((n) => ({ node: `node${n}`, text: n === 7 ? 'full' : 'offline' }));
    assert.deepEqual(byText(said), [
        { nodes: 'node1, node2, node3 +26', text: 'offline' },
        { nodes: 'node7', text: 'full' },
    ]);
});

test('a guest that stands still is not shown as running, and alarms unless somebody paused it', () => {
    assert.equal(guestState(guest(1, { status: 'running', qmpstatus: 'paused' })), 'paused');
    assert.equal(isStuck(guest(1, { status: 'running', qmpstatus: 'paused' })), false);
    assert.equal(isStuck(guest(1, { status: 'running', qmpstatus: 'io-error' })), true);
});

test('SSH keys are shown as they are typed', () => {
    const keys = 'ssh-ed25519 AAAA+b/c= ada@home\nssh-rsa AAAB 100%';
    assert.equal(
        toStored('sshkeys', `${keys}\n`),
        'ssh-ed25519%20AAAA%2Bb%2Fc%3D%20ada%40home%0Assh-rsa%20AAAB%20100%25',
    );
    assert.equal(fromStored('sshkeys', toStored('sshkeys', keys)), keys);
    assert.equal(fromStored('sshkeys', 'ssh-rsa AAAB 100%'), 'ssh-rsa AAAB 100%');
    assert.equal(toStored('description', '100 % mine'), '100 % mine');
});

test('who joins a cluster of two links names both', () => {
    const member = { name: 'node1', nodeid: '1', ring0_addr: '10.0.0.1', pve_addr: '10.0.0.1' };
    assert.equal(joinCommand('10.0.0.1', 'AB', linksOf(member)), 'pvecm add 10.0.0.1 --fingerprint AB');
    assert.equal(
        joinCommand('10.0.0.1', 'AB', linksOf({ ...member, ring1_addr: '10.1.0.1' })),
        'pvecm add 10.0.0.1 --fingerprint AB --link0 ADDRESS --link1 ADDRESS',
    );
});

test('what HA is doing: guests that wait for the same stand together, the most urgent first', () => {
    const status: Record<string, string> = { up: 'online', down: 'offline', mute: 'unknown' };
    const rows = [
        ['up', 'started', 'started'],
        ['up', 'migrate', 'started'],
        ['mute', 'started', 'started'],
        ['down', 'started', 'started'],
        ['down', 'fence', 'started'],
        ['down', 'stopped', 'stopped'],
        ['down', 'error', 'started'],
        ['down', 'ignored', 'ignored'],
        ['down', 'freeze', 'started'],
        ['down', 'recovery', 'started'],
    ].map(([node = '', state, request_state], n) => ({ sid: `vm:${n}`, node, state, request_state }));
    assert.deepEqual(
        doings(rows, (node) => status[node]).map(({ work, node, sids }) => `${work} ${node} ${sids}`),
        ['recovery down vm:9', 'left down vm:8', 'lost down vm:3,vm:4', 'silent mute vm:2', 'moving up vm:1'],
    );
});

test('no time is promised unless the end of every wait is known', () => {
    const lease = { what: 'fence', left_ms: 3000 };
    assert.equal(endOf([lease, { what: 'a manager', left_ms: 4000 }], 100), 104);
    assert.equal(endOf([lease, { what: 'a manager' }], 100), undefined);
    assert.equal(endOf([], 100), undefined);
});

test('the tree keeps the parents of what a filter finds', () => {
    const rows: Resource[] = [
        { id: 'node/node1', type: 'node', node: 'node1' },
        { id: 'node/node2', type: 'node', node: 'node2' },
        guest(100),
        guest(101, { node: 'node2', tags: 'a;b' }),
    ];
    const labels = (view: 'server' | 'tag', filter = '', closed: string[] = []) =>
        treeItems(rows, view, filter, new Set(closed)).map((item) => item.row?.vmid ?? item.label);
    assert.deepEqual(labels('server'), ['node1', 100, 'node2', 101]);
    assert.deepEqual(labels('server', 'guest101'), ['node2', 101]);
    assert.deepEqual(labels('server', '', ['server/node1']), ['node1', 'node2', 101]);
    assert.deepEqual(labels('tag'), ['a', 101, 'b', 101, '', 100]);
});

test('rules as the manager takes them', () => {
    assert.equal(
        ruleText({
            type: 'node-affinity',
            resources: 'vm:1',
            'node:n1': '2',
            'node:n2': '',
        }),
        'node-affinity new-rule resources=vm:1 nodes=n1:2 strict=0',
    );
    assert.equal(
        ruleText({ type: 'node-affinity', resources: 'vm:1', affinity: 'negative', avoided: 'n2,n3', 'node:n1': '2' }),
        'node-affinity new-rule resources=vm:1 nodes=n2,n3 strict=0 affinity=negative',
    );
    assert.equal(
        ruleText({
            type: 'resource-affinity',
            rule: 'web',
            resources: 'vm:1,vm:2',
            affinity: 'negative',
        }),
        'resource-affinity web resources=vm:1,vm:2 affinity=negative',
    );
    assert.equal(
        ruleText({
            type: 'resource-affinity',
            resources: 'vm:1',
            affinity: 'negative',
        }),
        undefined,
    );
    assert.equal(
        ruleText({ type: 'resource-affinity', resources: 'vm:1,vm:2', affinity: 'negative', domains: '1', strict: '' }),
        'resource-affinity new-rule resources=vm:1,vm:2 affinity=negative scope=domain strict=0',
    );
    assert.deepEqual(parseFields('n1:2,n2'), {
        'node:n1': '2',
        'node:n2': '0',
    });
});

test('decisions become stories with lanes', () => {
    assert.deepEqual(parseEvent('x sid=vm:1 nodes=["a","b"] why="no room, sorry"', 5, 'n1').fields, {
        sid: 'vm:1',
        nodes: '["a","b"]',
        why: 'no room, sorry',
    });
    const [last, first] = episodes([
        {
            n: 1,
            at_s: 100,
            node: 'n1',
            events: ['service-added sid=vm:1 node=n2'],
        },
        {
            n: 2,
            at_s: 500,
            node: 'n1',
            events: ['node-state node=n2 from=online to=unknown seconds=2'],
        },
        {
            n: 3,
            at_s: 504,
            node: 'n1',
            events: [
                'node-state node=n2 from=unknown to=fence',
                'service-state sid=vm:1 from=started to=fence node=n2',
            ],
        },
        {
            n: 4,
            at_s: 505,
            node: 'n1',
            events: [
                'node-state node=n2 from=fence to=unknown',
                'service-state sid=vm:1 from=fence to=recovery',
                'service-recovered sid=vm:1 from=n2 to=n1',
                'service-state sid=vm:1 from=recovery to=started node=n1',
            ],
        },
        { n: 7, at_s: 506, node: 'n3', events: ['service-runs sid=vm:1 node=n1 with=tcp'] },
        { n: 8, at_s: 606, node: 'n3', events: ['service-answers sid=vm:1 node=n1'] },
    ]);
    assert.equal(first!.events.length, 1);
    assert.deepEqual(last!.failed, ['n2']);
    assert.deepEqual(
        last!.lanes.map((lane) => [lane.name, lane.spans.map((span) => `${span.state} ${span.to - span.from}`)]),
        [
            ['n2', ['online 1', 'silent 2', 'unknown 4', 'fence 1', 'fenced 103']],
            ['vm:1', ['started 1', 'lost 6', 'fence 1', 'starting 1', 'unanswered 100', 'started 2']],
        ],
    );
    assert.equal(last!.lanes[1]!.spans.at(-1)!.node, 'n1');
    assert.deepEqual(recordsOf(last!), [
        { node: 'n1', first: 2, last: 4 },
        { node: 'n3', first: 7, last: 8 },
    ]);
});

test('a master that is switched off before it is missed, and a node lost in maintenance, are one story each', () => {
    const decided = (at_s: number, ...events: string[]) => ({ n: at_s, at_s, node: 'n1', events });
    const [second, first, changes] = episodes([
        decided(90, 'service-added sid=vm:1 node=n2'),
        decided(100, 'power-begun node=n2'),
        decided(102, 'node-state node=n2 from=online to=unknown seconds=4'),
        decided(
            300,
            'service-state sid=vm:1 from=started to=fence node=n3',
            'node-state node=n3 from=maintenance to=fence seconds=7',
        ),
    ]);
    const states = (lane: { spans: { state: string }[] }) => lane.spans.map(({ state }) => state).join(' ');
    assert.deepEqual([changes!.failed, first!.failed, second!.failed], [[], ['n2'], ['n3']]);
    assert.deepEqual(first!.lanes.map(states), ['online silent fence unknown']);
    assert.deepEqual(second!.lanes.map(states), ['maintenance silent fence', 'started lost fence']);
});

test('a log tells how far memory and each disk are', () => {
    const lines = [
        '2026-12-23 17:15:20 virtio0: transferred 0.5 GiB of 1.0 GiB (50.00%)',
        '2026-12-23 17:15:21 virtio0: transferred 1.0 GiB of 1.0 GiB (100.00%), ready',
        '2026-12-23 17:15:23 migration active, transferred 3.2 MiB of 128.0 MiB VM-state, 4.0 MiB/s, remaining 96.0 MiB, VM slowed by 20 %',
    ];
    assert.deepEqual(progressOf(lines), [
        { what: 'virtio0', share: 1 },
        { what: 'memory', share: 0.25 },
    ]);
    const first = 'migration active, transferred 0.0 B of 0.0 B VM-state, 0.0 MiB/s, remaining 0.0 B';
    assert.deepEqual(progressOf([first]), [{ what: 'memory', share: 0 }]);
    assert.deepEqual(progressOf(['transferred 12.50% of 2.0 GiB']), [{ what: '', share: 0.125 }]);
    assert.deepEqual(progressOf(['the guest is slowed by 20 %', 'TASK OK']), []);
});

test('task ids', () => {
    assert.deepEqual(parseUpid('UPID:node1:0000001A:00014A90:6B242899:qmstart:100:root@pam!ci:'), {
        node: 'node1',
        starttime: 0x6b242899,
        type: 'qmstart',
        id: '100',
        user: 'root@pam!ci',
    });
    assert.equal(parseUpid('nonsense'), undefined);
    assert.deepEqual([undefined, 'OK', 'WARNINGS: 2', 'no space'].map(outcome), ['running', 'ok', 'warn', 'error']);
});

test('a copy is late by its schedule, or by what its guest may lose', () => {
    const copy = { last_sync: 1000, max_loss: 60 };
    assert.equal(isLate(copy, 1060), false);
    assert.equal(isLate(copy, 1061), true);
    assert.equal(isLate({ ...copy, allowed: 'unlimited' }, 1061), true);
    assert.equal(isLate({ ...copy, allowed: '10' }, 1011), true);
    assert.equal(isLate({ ...copy, last_sync: 0 }, 1061), false);
    assert.equal(isLate({ ...copy, disable: 1 }, 1061), false);
});

test('a synchronous job is in sync or not, and max-loss 0 makes no scheduled job late', () => {
    const copy = { last_sync: 1000, max_loss: 60, allowed: '0' };
    assert.deepEqual([isLate(copy, 1060), isLate(copy, 1061), isOutOfSync(copy)], [false, true, false]);
    for (const inSync of [0, 1]) {
        assert.equal(isLate({ ...copy, 'in-sync': inSync }, 2000), false);
        assert.equal(isOutOfSync({ ...copy, 'in-sync': inSync }), inSync === 0);
    }
    assert.equal(isOutOfSync({ ...copy, 'in-sync': 0, disable: 1 }), false);
});

test('codes have six to eight digits', () => {
    assert.deepEqual(['123456', '1234567', '1234 5678', ' 1234-5678-1234-5678'].map(secondFactor), [
        'totp:123456',
        'totp:1234567',
        'totp:12345678',
        'recovery:1234-5678-1234-5678',
    ]);
});

test('the text before a login is base64, or itself', () => {
    assert.equal(consentText(storedConsent('Nur für\nBefugte')), 'Nur für\nBefugte');
    for (const text of ['', 'Keep out', 'Test']) assert.equal(consentText(text), text);
});

test('the log of a bulk task gives the result for each VM', () => {
    const results = bulkResults([
        'VM 100 on node1: UPID:node1:1:2:3:qmstart:100:root@pam:',
        'VM 101 on node1: UPID:node1:1:2:4:qmstart:101:root@pam:',
        'WARN: VM 102 on node2: VM is locked (backup)',
        'waiting 5 s for the startup delay of VM 105',
        'VM 100 started',
        'VM 106: requested from HA',
        'VM 103 on node1: UPID:node1:1:2:5:qmstart:103:root@pam:',
        'WARN: VM 103: WARNINGS: 1',
        'WARN: VM 104: timeout',
    ]);
    assert.deepEqual(Object.fromEntries(results), {
        100: { state: 'ok' },
        101: { state: 'busy' },
        102: { state: 'error', why: 'VM is locked (backup)' },
        103: { state: 'warn', upid: 'UPID:node1:1:2:5:qmstart:103:root@pam:' },
        104: { state: 'error', why: 'timeout' },
        106: { state: 'requested' },
    });
});
