// test.mjs FOLDER FILE…: bundles tests into FOLDER and runs them with node:test; prints TAP.
import { build } from 'esbuild';
import { spawnSync } from 'node:child_process';
import { basename, resolve } from 'node:path';

const [folder, ...files] = process.argv.slice(2);
const outdir = resolve(folder);
await build({
    entryPoints: files.map((file) => resolve(file)),
    outdir,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node26',
    external: ['playwright-core', 'axe-core', 'esbuild'],
    nodePaths: [resolve(import.meta.dirname, 'node_modules')],
    logLevel: 'warning',
});
const bundles = files.map((file) => resolve(outdir, basename(file).replace(/\.ts$/, '.mjs')));
process.exit(spawnSync(process.execPath, ['--test', '--test-reporter=tap', ...bundles], { stdio: 'inherit' }).status ?? 1);
