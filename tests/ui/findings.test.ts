import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { FINDING_GUIDES, type Statement } from '../../ui/src/core/safety.ts';
import { sentence } from '../../ui/src/core/sentence.ts';
import { wording } from '../../ui/src/core/wording.ts';
import { deCauses, deFindings } from '../../ui/src/words/de-findings.ts';

const read = (name: string) => readFileSync(join(process.env.UI ?? 'ui', '..', name), 'utf8');
const ENGLISH = { and: 'and', or: 'or' };

/** The rows of the catalogue, as the unit test monitor-catalogue has recorded them. */
const rows = read('tests/golden/findings.txt')
    .split(/^(?=\S)/m)
    .map((lines) => ({
        name: /^[^:]+/.exec(lines)![0],
        text: /^ {2}text +(.*)/m.exec(lines)![1]!,
        remedy: /^ {2}remedy +(.*)/m.exec(lines)?.[1],
    }));

/** The facts that a template names, and the values that it asks for. */
function factsOf(template?: string): string[] | undefined {
    if (template === undefined) return undefined;
    const names = [...template.matchAll(/\{(?:\?|\w+ )?([^:}]+)/g)].map(([, name]) => name!);
    return [...new Set(names)].sort();
}

test('templates are filled as in C', () => {
    const facts = { node: 'n1', vmid: 100, nodes: ['a', 'b', 'c'], one: ['a'], none: [], number: 1, age: 300 };
    const cases = {
        '{node} has {vmid}': 'n1 has 100',
        '{nodes}; {or nodes}; {words nodes}; {commas nodes}': 'a, b and c; a, b or c; a b c; a,b,c',
        '{one} {one:fails|fail}, {nodes:fails|fail}, {number:day|days}': 'a fails, fail, day',
        '{age} ago': '5 min ago',
        '{shell node} {shell job}': "n1 'it'\\''s [{node}]'",
        '{job}': "it's [{node}]",
        'a[ {lacks}][ {node}]': 'a n1',
        '[{lacks}|{none}|last]': 'last',
        '[{node}[ {lacks}| inner]|outer]': 'n1 inner',
        '[{node=n2}two|{node=n1}one]{?vmid}': 'one',
        '[{?node}|unless it has a node]': '',
        'needs {lacks}': undefined,
    };
    for (const [template, text] of Object.entries(cases))
        assert.equal(sentence(template, { ...facts, job: "it's [{node}]" }, ENGLISH), text, template);
});

test('every row of the catalogue is there in German, with the same facts, and nothing else', () => {
    assert.ok(rows.length > 150);
    assert.deepEqual(Object.keys(deFindings).sort(), rows.map(({ name }) => name).sort());
    for (const { name, text, remedy } of rows) {
        const german = deFindings[name]!;
        assert.deepEqual([factsOf(german[0]), factsOf(german[1])], [factsOf(text), factsOf(remedy)], name);
        for (const template of german) sentence(template!, {}, ENGLISH); /* throws if a bracket is open */
    }
    assert.deepEqual(
        Object.keys(deCauses).filter((kind) => !rows.some(({ name }) => name.split('/')[0] === kind)),
        [],
    );
});

test('a remedy that refers to the guide has a link, and every consequence a row in the guide', () => {
    const citing = rows.filter(({ remedy }) => remedy?.includes(' guide')).map(({ name }) => name);
    assert.deepEqual(Object.keys(FINDING_GUIDES).sort(), citing.sort());
    const kinds = rows.flatMap(({ name }) => /^(.*)\/preflight$/.exec(name)?.[1] ?? []);
    const guide = read('docs/guide/preflight.md');
    assert.ok(kinds.includes('quorum-lost'));
    assert.deepEqual(
        kinds.filter((kind) => !guide.includes(`\`${kind}\``)),
        [],
    );
});

const german = wording({ rows: deFindings, causes: deCauses, clause: (text) => `<${text}>`, and: 'und', or: 'oder' });
const found = (kind: string, facts: object): Statement => ({ kind, severity: 'warning', text: 'English', ...facts });

test("a finding is worded from its kind and facts, or else keeps the server's text", () => {
    const down = { vmid: 102, nodes: ['a', 'b'], reason: 'why' };
    const cases: [Statement, string][] = [
        [found('vm-stays-down', down), 'VM 102 würde nicht neu starten, wenn a und b ausfallen: <why>'],
        [
            found('vm-stays-down', { ...down, case: 'disarmed', nodes: [], cause: 'disarmed' }),
            'VM 102 würde nicht laufen: HA ist entschärft',
        ],
        [found('ha-waiting', { ...down, cause: 'disarmed' }), 'VM 102 läuft nicht: <why>'],
        [found('vm-stays', { case: 'preflight', vmid: 1, node: 'a', cause: 'not-ha' }), 'VM 1 bleibt auf a'],
        [found('node-down', {}), 'English'],
        [found('node-down', { node: 'a', case: 'of-a-later-release' }), 'English'],
        [found('of-a-later-release', { node: 'a' }), 'English'],
    ];
    for (const [finding, text] of cases) {
        assert.equal(german.text(finding), text);
        assert.equal(wording().text(finding), 'English');
    }
});

test("the catalogue's remedy does not replace one that a check has supplied", () => {
    const held = (facts: object) => found('ha-held', { vmid: 100, remedy: 'Do it: now', ...facts });
    assert.equal(german.remedy(held({})), 'Worauf sie wartet, zeigt: ha-manager explain 100');
    assert.equal(german.remedy(held({ 'own-remedy': 1 })), '<Do it: now>');
    const wait = held({ 'own-remedy': 1, 'lead-in': 'Do it', command: 'now' });
    assert.deepEqual([german.remedy(wait), wording().remedy(wait)], ['<Do it>:', 'Do it:']);
});
