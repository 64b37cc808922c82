// The manual as HTML: each Markdown file in docs/ becomes a page of the same path in the console's files.
import Slugger from 'github-slugger';
import { Marked } from 'marked';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

const PARTS = { guide: 'Guide', reference: 'Reference', internals: 'Internals' };
const SERVED = /\.(md|png|svg|json)$/;
/** A page with fewer sections needs no list of them. */
const SECTIONS_MIN = 4;

const escape = (text) => text.replace(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`);
const withoutTags = (html) => html.replace(/<[^>]*>/g, '');
const list = (links) => `<ul>${links.map(([href, html]) => `<li><a href="${href}">${html}</a></li>`).join('\n')}</ul>`;

/** The path that serves a file of the source tree. Files outside docs/ share one directory. */
function servedPath(file) {
    const path = file.startsWith('docs/') ? file : `docs/project/${file.replaceAll('/', '-')}`;
    return path.replace(/\/README\.md$/, '/index.md').replace(/\.md$/, '.html');
}

/**
 * Converts Markdown to { title, body }. Headings get the anchors that GitHub gives them, and HTML in the text stays text.
 * `resolveLink` returns the address for a link, or undefined to show only its text.
 */
function render(markdown, resolveLink) {
    const slugger = new Slugger();
    const headings = [];
    const marked = new Marked({
        tokenizer: { url: () => undefined }, // A bare address is an example, such as https://node1:8006.
        renderer: {
            html: ({ text }) => escape(text.replace(/<!--[^]*?-->/g, '')),
            heading({ tokens, depth }) {
                const html = this.parser.parseInline(tokens);
                const text = withoutTags(html);
                const id = slugger.slug(text.replace(/&#?\w+;/g, ''));
                headings.push({ depth, id, text });
                return `<h${depth} id="${id}">${html}</h${depth}>\n`;
            },
            link({ href, tokens }) {
                const address = resolveLink(href);
                const html = this.parser.parseInline(tokens);
                return address === undefined ? html : `<a href="${escape(address)}">${html}</a>`;
            },
            image({ href, text }) {
                const address = escape(resolveLink(href) ?? href);
                return `<img src="${address}" alt="${escape(text)}" />`;
            },
        },
    });
    // Wide tables and commands scroll by themselves, also by keyboard.
    const html = marked
        .parse(markdown)
        .replaceAll('<table>', '<div class="table" tabindex="0"><table>')
        .replaceAll('</table>', '</table></div>')
        .replaceAll('<pre>', '<pre tabindex="0">');
    const sections = headings.filter(({ depth }) => depth === 2).map(({ id, text }) => [`#${id}`, text]);
    const contents =
        sections.length < SECTIONS_MIN ? '' : `<details><summary>On this page</summary>${list(sections)}</details>`;
    return { title: headings[0]?.text, body: html.replace('</h1>', () => `</h1>${contents}`) };
}

/** Adds a list of pages for each part of the manual that has no README.md, and one of all parts. */
function addIndexes(pages) {
    const listOf = (part, from) =>
        list(
            [...pages]
                .filter(([path]) => path.startsWith(`docs/${part}/`) && !path.endsWith('/index.html'))
                .map(([path, { title }]) => [relative(from, path), title])
                .sort(([, a], [, b]) => a.localeCompare(b, 'en')),
        );
    const add = (path, title, body) => pages.has(path) || pages.set(path, { title, body: `<h1>${title}</h1>${body}` });
    const parts = Object.entries(PARTS);
    for (const [part, title] of parts) add(`docs/${part}/index.html`, title, listOf(part, `docs/${part}`));
    add('docs/index.html', 'Manual', parts.map(([part, title]) => `<h2>${title}</h2>${listOf(part, 'docs')}`).join(''));
}

/**
 * Writes the manual of the source tree `root` into `folder`/docs. `template` is the HTML around each page.
 * Returns the files and directories that the result depends on.
 */
export function writeManual(root, folder, template) {
    const write = (path, content) => {
        mkdirSync(dirname(join(folder, path)), { recursive: true });
        writeFileSync(join(folder, path), content);
    };
    const entries = readdirSync(join(root, 'docs'), { recursive: true })
        .sort()
        .map((name) => `docs/${name}`);
    const directories = [
        'docs',
        ...entries.filter((entry) => statSync(join(root, entry), { throwIfNoEntry: false })?.isDirectory()),
    ];
    const files = new Set(entries.filter((entry) => SERVED.test(entry) && !entry.includes('/.')));

    // A document outside docs/ is included if the manual links to it. Links to other source files become text.
    const resolveLink = (from, href) => {
        if (/^(#|[a-z]+:)/.test(href)) return href;
        const [name, anchor] = href.split('#');
        let file = join(dirname(from), name).replace(/\/$/, '');
        if (directories.includes(file)) file += '/README.md';
        else if (!files.has(file) && existsSync(join(root, file))) {
            if (!SERVED.test(file) || !from.startsWith('docs/')) return undefined;
            files.add(file);
        }
        return relative(dirname(servedPath(from)), servedPath(file)) + (anchor ? `#${anchor}` : '');
    };

    const pages = new Map();
    for (const file of files) {
        const content = readFileSync(join(root, file));
        if (file.endsWith('.md')) {
            const { title = escape(file), body } = render(content.toString(), (href) => resolveLink(file, href));
            pages.set(servedPath(file), { title, body });
        } else {
            write(servedPath(file), content);
        }
    }
    addIndexes(pages);
    for (const [path, page] of pages) {
        const values = { ...page, root: relative(dirname(path), '.') };
        write(
            path,
            template.replace(/\$\{(\w+)\}/g, (_, name) => values[name]),
        );
    }
    return [...directories, ...files].map((path) => join(root, path));
}
