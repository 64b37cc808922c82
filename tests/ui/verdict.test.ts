import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
    idsOf,
    judge,
    pageOf,
    vmidRanges,
    vmidsOf,
    type Facts,
    type Finding,
    type ServerVerdict,
} from '../../ui/src/core/safety.ts';

const server = (level: ServerVerdict['level'], ...findings: Finding[]): ServerVerdict => ({
    level,
    findings,
    accepted: findings.filter((finding) => finding.accepted).length,
    survives: { failures: 1, 'only-ha': 0 },
});
const calm: Facts = { server: server('safe'), mayLook: true, quorate: true, nodes: [], deaf: [] };
const down = (node: string, more: Partial<Finding> = {}): Finding => ({
    kind: 'node-down',
    severity: 'fault',
    text: `${node} is down`,
    node,
    ...more,
});

test("the verdict is the server's, and never greener than what the window knows", () => {
    const cases: [Partial<Facts>, string][] = [
        [{}, 'ok'],
        [{ server: server('at-risk') }, 'warn'],
        [{ server: server('trouble') }, 'bad'],
        [{ server: server('unknown') }, 'unknown'],
        [{ server: undefined }, 'unknown'],
        [{ staleFor: 100 }, 'unknown'],
        [{ mayLook: false }, 'unknown'],
        [{ quorate: false }, 'bad'],
        [{ deaf: ['node1'] }, 'warn'],
        [{ nodes: [{ name: 'node2', online: false }] }, 'bad'],
        [{ nodes: [{ name: 'node2', online: true, silent: true }] }, 'bad'],
    ];
    for (const [change, level] of cases)
        assert.equal(judge({ ...calm, ...change }).level, level, JSON.stringify(change));
});

test('an old verdict has its age, and promises nothing', () => {
    const { causes, survives } = judge({ ...calm, staleFor: 120 });
    assert.deepEqual([causes[0]?.values.age, survives], ['2m', undefined]);
    assert.equal(judge(calm).survives?.failures, 1);
});

test('a node that is down is named once, and not if that was accepted', () => {
    const nodes = [{ name: 'a', online: false }];
    const accepted = { reason: 'repair', user: 'ada', time: 1 };
    assert.equal(judge({ ...calm, nodes, server: server('trouble', down('a')) }).causes.length, 1);
    const { level, causes } = judge({ ...calm, nodes, server: server('safe', down('a', { accepted })) });
    assert.deepEqual([level, causes], ['ok', []]);
});

test('each group is one line, which also counts the findings that the server has left out', () => {
    const nodes = Array.from({ length: 30 }, (_, n) => ({ name: `node${n}`, online: false }));
    const warning: Finding = { kind: 'no-backup', severity: 'warning', text: '' };
    const stale: Finding = { kind: 'stale-report', severity: 'unknown', text: '' };
    const same = (count: number) => ({ same: { count, ids: [] } });
    const findings = [down('node0'), down('node1', { more: 28 }), warning, warning, stale];
    const groups = [down('node0', { ...same(1), more: 28 }), { ...warning, ...same(1) }, stale];
    assert.deepEqual(
        judge({ ...calm, nodes, server: { ...server('trouble', ...findings), groups } }).causes.map(
            ({ level, count }) => [level, count],
        ),
        [
            ['bad', 30],
            ['unknown', 1],
            ['warn', 2],
        ],
    );
});

test('a group has the IDs and the VMs of all its findings', () => {
    const group = down('a', { id: 'x', vmid: 107, same: { count: 3, ids: ['y', 'z', 'w'], vmids: [102, 100, 101] } });
    assert.deepEqual(idsOf(group), ['x', 'y', 'z', 'w']);
    assert.deepEqual(vmidRanges(vmidsOf(group)), ['100-102', '107']);
});

test('a finding leads to the page where it is fixed', () => {
    const page = (kind: string, more = {}) => pageOf({ kind, severity: 'warning', text: '', ...more });
    assert.equal(page('replica-sync', { vmid: 100 }), '/guest/100/replication');
    assert.equal(page('no-backup-job', { vmid: 100 }), '/dc/backup');
    assert.equal(page('vm-stays-down', { vmid: 100 }), '/guest/100/ha');
    assert.equal(page('no-backup', { vmid: 100, same: { vmids: [101] } }), '/dc/backup');
    assert.equal(page('a-new-kind', { node: 'node2' }), '/node/node2');
});
