// build.mjs [--watch] [--depfile FILE --target NAME] FOLDER: the console as static files, ready to be served.
import { build, context } from 'esbuild';
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { gzipSync } from 'node:zlib';
import { writeManual } from './manual.mjs';

const here = import.meta.dirname;
const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { watch: { type: 'boolean' }, depfile: { type: 'string' }, target: { type: 'string' } },
});
const folder = resolve(positionals[0] ?? 'www');
const fresh = `${folder}.new`;

/** Each page names what was built for it: `{{app.js}}` becomes app-3KXW5T7Q.js. Returns the manual's sources. */
function writePages(outputs) {
    const built = new Map();
    for (const [file, output] of Object.entries(outputs)) {
        if (output.entryPoint) {
            const name = basename(output.entryPoint).replace(/\.tsx?$/, '.js');
            built.set(name, relative(fresh, resolve(here, file)));
        }
    }
    const fill = (page) => readFileSync(join(here, 'src', page), 'utf8').replace(/\{\{(.+?)\}\}/g, (_, name) => {
        if (!built.has(name)) throw new Error(`${page}: nothing was built from ${name}`);
        return built.get(name);
    });
    for (const page of ['index.html', 'console.html']) writeFileSync(join(fresh, page), fill(page));
    writeFileSync(join(fresh, 'favicon.svg'), readFileSync(join(here, 'src', 'favicon.svg')));
    return writeManual(dirname(here), fresh, fill('manual.html'));
}

/** The bundler strips licence comments, so the notices of every bundled package go into one file. */
function writeNotices(inputs) {
    const read = (file) => readFileSync(resolve(here, file), 'utf8');
    const packages = new Set(inputs.flatMap((file) => file.match(/^.*node_modules\/(@[^/]+\/)?[^/]+/)?.[0] ?? []));
    const sections = [...packages].sort().map((root) => {
        const { name, version } = JSON.parse(read(join(root, 'package.json')));
        const files = readdirSync(resolve(here, root), { recursive: true }).filter((file) => /(^|\/)LICENSE(\.txt|\.MPL-2\.0)?$/.test(file));
        if (files.length === 0) throw new Error(`${name}: the package has no licence file`);
        // A leading comment that states terms of its own, as in noVNC's DES code.
        const own = inputs
            .filter((file) => file.startsWith(`${root}/`))
            .map((file) => read(file).match(/^\/\*[^]*?\*\//)?.[0] ?? '')
            .filter((comment) => /Redistribution|@license/.test(comment));
        return [`===== ${name} ${version} =====`, ...files.sort().map((file) => read(join(root, file))), ...own].join('\n\n');
    });
    writeFileSync(join(fresh, 'notices.txt'), sections.join('\n\n'));
}

/** Compressed once here instead of at each request. */
function compress() {
    for (const name of readdirSync(fresh, { recursive: true })) {
        if (!/\.(html|js|css|json|svg|txt)$/.test(name)) continue;
        const content = readFileSync(join(fresh, name));
        if (content.length > 1024) writeFileSync(join(fresh, `${name}.gz`), gzipSync(content, { level: 9 }));
    }
}

const finish = {
    name: 'finish',
    setup(plugin) {
        plugin.onStart(() => {
            rmSync(fresh, { recursive: true, force: true });
            mkdirSync(fresh, { recursive: true });
        });
        plugin.onEnd(({ errors, metafile }) => {
            if (errors.length > 0) return;
            const manual = writePages(metafile.outputs);
            writeNotices(Object.keys(metafile.inputs));
            compress();
            rmSync(folder, { recursive: true, force: true });
            renameSync(fresh, folder);
            if (values.depfile) {
                const inputs = [...Object.keys(metafile.inputs), ...manual].map((file) => resolve(here, file).replaceAll(' ', '\\ '));
                writeFileSync(values.depfile, `${values.target}: ${inputs.join(' ')}\n`);
            }
        });
    },
};

const options = {
    absWorkingDir: here,
    entryPoints: ['src/app.tsx', 'src/styles/app.css', 'src/console/console.ts', 'src/console/console.css',
        'src/manual/manual.ts', 'src/manual/manual.css'],
    entryNames: '[name]-[hash]',
    chunkNames: '[name]-[hash]',
    outdir: fresh,
    bundle: true,
    splitting: true,
    minify: !values.watch,
    format: 'esm',
    target: 'es2022',
    jsx: 'automatic',
    jsxImportSource: 'preact',
    metafile: true,
    legalComments: 'none',
    logLevel: 'warning',
    plugins: [finish],
};

if (values.watch) {
    await (await context(options)).watch();
} else {
    await build(options);
}
