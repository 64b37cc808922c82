import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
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

test('translations have the same gaps', () => {
    assert.deepEqual(
        Object.entries(de).filter(([text, german]) => gaps(text).join() !== gaps(german).join()),
        [],
    );
});

test('a sentence has a form for one and a form for more', () => {
    const protectedGuests = (n: number) => t('{n} running {n:guest is|guests are} not protected', { n });
    assert.equal(protectedGuests(1), '1 running guest is not protected');
    assert.equal(protectedGuests(0), '0 running guests are not protected');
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
