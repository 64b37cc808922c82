import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { reteller } from '../../ui/src/core/retell.ts';
import { deManager } from '../../ui/src/words/de-manager.ts';
import { de } from '../../ui/src/words/de.ts';
import { t } from '../../ui/src/words/words.ts';

/** Sentences stand in English in the source: t('…'), or later('…') where they are shown elsewhere. */
const CALL = /\b(?:t|later)\(\s*(?:'((?:[^'\\]|\\.)*)'|"([^"]*)")/g;
const source = join(process.env.UI ?? 'ui', 'src');
const files = readdirSync(source, { recursive: true })
    .map(String)
    .filter((name) => /\.tsx?$/.test(name));
const sentences = new Set(
    files.flatMap((name) =>
        [...readFileSync(join(source, name), 'utf8').matchAll(CALL)].map(([, single, double]) =>
            (single ?? double)!.replace(/\\(.)/g, '$1'),
        ),
    ),
);
const gaps = (text: string) => (text.match(/\{\w+\}/g) ?? []).sort();

test('every sentence is there in German, and nothing else', () => {
    assert.ok(sentences.size > 500);
    assert.deepEqual(
        [...sentences].filter((text) => !(text in de)),
        [],
        'missing',
    );
    assert.deepEqual(
        Object.keys(de).filter((text) => !sentences.has(text)),
        [],
        'no longer used',
    );
});

test('no sentence is translated in two files', () => {
    const keys = files
        .filter((name) => /^words\/de(?!-manager|-events|-findings)/.test(name))
        .flatMap((name) => readFileSync(join(source, name), 'utf8').match(/^ {4}('.*?'|".*?"|\w+):/gm) ?? []);
    assert.deepEqual(
        keys.filter((key, n) => keys.indexOf(key) !== n),
        [],
    );
});

test('translations have the same gaps', () => {
    assert.deepEqual(
        Object.entries(de).filter(([text, german]) => gaps(text).join() !== gaps(german).join()),
        [],
    );
});

test('a sentence has a form for one and a form for more', () => {
    const protectedGuests = (n: number) => t('{n} running {n:VM is|VMs are} not protected', { n });
    assert.equal(protectedGuests(1), '1 running VM is not protected');
    assert.equal(protectedGuests(0), '0 running VMs are not protected');
});

test('every state that the API gives a service has a shape and a word', () => {
    const api = readFileSync(join(source, '../../src/api/ha/status.c'), 'utf8');
    const states = [.../\nshown_state\([\s\S]*?\n\}/.exec(api)![0].matchAll(/"([^"]+)"/g)].map(([, state]) => state!);
    const shapes = readFileSync(join(source, 'parts/status.tsx'), 'utf8');
    assert.ok(states.includes('recovery-held'));
    assert.deepEqual(
        states.filter((state) => !new RegExp(`^    '?${state}'?: \\[`, 'm').test(shapes)),
        [],
    );
});

test('what is retold of the manager is what its source says', () => {
    const files = ['insight/event_sentence', 'model/event', 'insight/explain', 'insight/explain_state', 'insight/explain_lrm', 'placement/planned_move', 'insight/waits', 'insight/what_if', 'placement/view', 'insight/admission', 'insight/admission_statements', 'insight/statement', 'insight/outcome', 'insight/failover_time', 'model/disks', 'model/ends', 'placement/group_plan'].map((name) => `ha/core/${name}.c`);
    const code = [...files, 'monitor/checks/cluster/host_conditions.c', 'ha/core/model/obstacles.h', 'needs/needs_start.c', 'api/ha/status.c', 'api/ha/insight.c', 'cfs/host/vitals.c', 'preflight/node.c', 'preflight/protection.c', 'api/preflight/preflight.c', 'ha/protect_plan.c', 'ops/ha/protect.c', 'guest/config/down.c', 'guest/node/crash.c', 'notify/core/ha_notice.c', 'notify/outage.c', 'backup/report.c', 'replication/state/report.c', 'replication/core/job_health.c']
        .map((name) => readFileSync(join(source, '../../src', name), 'utf8'))
        .join()
        .replace(/"\s+"/g, '');
    /* The source puts some sentences together from parts: word by word for those, else piece by piece. */
    const isThere = (piece: string) =>
        code.includes(piece) || (piece.length < 60 && piece.split(/[ ,():]+/).every((word) => code.includes(word)));
    assert.deepEqual(
        Object.keys(deManager).filter((english) => !english.split(/%[st]/).every(isThere)),
        [],
    );
});

test('sentences within sentences are retold, names and what is not known stay', () => {
    const retell = reteller(deManager);
    const cases = {
        'it runs on offline': 'er läuft auf offline',
        "chosen despite: rule 'a.b' prefers node2": "gewählt, trotz: Regel 'a.b' bevorzugt node2",
        'if node1 fails, it does not run: its rules leave no node':
            'wenn node1 ausfällt, läuft er nicht: seine Regeln lassen keinen Knoten übrig',
        'node node1 may take its lease again': 'node1 darf seine Lease wieder übernehmen',
        "Replication Job: '102-0' failed": 'Replikationsauftrag 102-0 ist fehlgeschlagen',
        "replica on node 'node1': it is incomplete": 'Replikat auf node1: es ist unvollständig',
        "node 'node1' is offline": 'node1 ist offline',
        'it was recovered from its replica on node2; at most 149 s of writes are lost':
            'er wurde vom Replikat auf node2 gestartet: Höchstens 149 s an Schreibvorgängen sind verloren',
        'this and that, or $1': 'this and that, or $1',
        '': '',
    };
    for (const [english, german] of Object.entries(cases)) assert.equal(retell(english), german);
});
