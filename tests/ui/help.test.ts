import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { guideAddress, HELP, helpTopic } from '../../ui/src/core/help.ts';
import { FINDING_GUIDES } from '../../ui/src/core/safety.ts';

/* The manual in the build directory, and everything that points into it. */
const root = join(process.env.UI ?? 'ui', '..');
const www = join(process.env.BUILD ?? 'build', 'www');
const read = (...path: string[]) => readFileSync(join(...path), 'utf8');
const filesIn = (directory: string, ending: RegExp) =>
    readdirSync(directory, { recursive: true })
        .map(String)
        .filter((name) => ending.test(name));
const matches = (text: string, pattern: RegExp) => [...text.matchAll(pattern)].map((match) => match[1]!);

const pages = new Map(filesIn(www, /^docs\/.*\.html$/).map((name) => [name, read(www, name)]));

function exists(address: string, from = 'index.html'): boolean {
    const [name, anchor] = address.split('#');
    const file = name ? join(dirname(from), name) : from;
    return anchor ? (pages.get(file)?.includes(` id="${anchor}"`) ?? false) : existsSync(join(www, file));
}

test('each page of docs/ is served, under a name that quorate-proxyd accepts', () => {
    const wanted = filesIn(join(root, 'docs'), /\.md$/).map(
        (name) => `docs/${name.replace('README', 'index').replace(/md$/, 'html')}`,
    );
    assert.ok(wanted.length > 50);
    assert.deepEqual(
        wanted.filter((name) => !pages.has(name) || !/^docs(\/\w[\w.-]*){1,3}$/.test(name)),
        [],
    );
});

test('links, anchors and pictures of the manual exist, and nothing is loaded from outside', () => {
    const broken = [...pages].flatMap(([name, html]) =>
        [
            ...matches(html, /<a href="(?!https?:)([^"]*)"/g),
            ...matches(html, /<(?:img src|link [^>]*href|script [^>]*src)="([^"]*)"/g),
        ]
            .filter((address) => !exists(address, name))
            .map((address) => `${name}: ${address}`),
    );
    assert.deepEqual(broken, []);
});

test('the pages and anchors that the console links to exist', () => {
    assert.deepEqual(
        Object.entries({ ...HELP, ...FINDING_GUIDES })
            .filter(([, topic]) => !exists(guideAddress(topic)))
            .map((row) => row.join(': ')),
        [],
    );
});

test('each tab of the console has a row in HELP', () => {
    const files = { dc: 'datacenter', guest: 'guest', node: 'node', storage: 'storage' };
    const missing = Object.entries(files).flatMap(([area, file]) => {
        const source = read(root, `ui/src/pages/${file}.tsx`);
        /* The lists that are given to a Page, without the tabs inside a tab. */
        const lists = matches(source, /\btabs(?::\s|=\{)\[([^]*?)\n {8,12}\]/g);
        const tabs = matches(lists.join(), /\bid: '([^']+)'/g);
        assert.ok(tabs.length > 0, file);
        return tabs.map((tab) => `${area}/${tab}`).filter((route) => !(route in HELP));
    });
    assert.deepEqual(missing, []);
});

test('the longest match of a route chooses the topic', () => {
    assert.equal(helpTopic('dc', 'ha', 'fencing'), HELP['dc/ha/fencing']);
    assert.equal(helpTopic('dc', 'ha', 'status'), HELP['dc/ha']);
    assert.equal(helpTopic('guest', 'no-such-tab'), HELP.guest);
});

test('the headings and files that messages refer to exist', () => {
    const messages = filesIn(join(root, 'src'), /\.[ch]$/)
        .map((name) => read(root, 'src', name).replace(/"\s+"/g, ''))
        .join();
    const headings = matches(messages, /'([^'"\n]+)' in the guide\b/g);
    assert.ok(headings.includes('Link mode'));
    assert.deepEqual(
        headings.filter((heading) => ![...pages.values()].some((html) => html.includes(`">${heading}</h`))),
        [],
        'no such heading',
    );
    assert.deepEqual(
        matches(messages, /\/usr\/share\/doc\/quorate\/([\w/-]+\.md)/g).filter(
            (name) => !existsSync(join(root, 'docs', name)),
        ),
        [],
        'no such file',
    );
});
