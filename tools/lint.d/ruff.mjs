// ruff.mjs FILE...: runs ruff on Python files. Debian does not package ruff; this is its authors' WebAssembly build.
import { readFileSync } from 'node:fs';
import ruff from '@astral-sh/ruff-wasm-nodejs';

const settings = {
    'target-version': 'py311',
    'line-length': 125,
    lint: { select: ['E', 'W', 'F', 'B', 'UP', 'SIM', 'PLE', 'PLW'] },
};
const workspace = new ruff.Workspace(settings, ruff.PositionEncoding.Utf32);

for (const file of process.argv.slice(2)) {
    for (const { start_location: at, code, message } of workspace.check(readFileSync(file, 'utf8'))) {
        console.log(`${file}:${at.row}:${at.column}: ${code} ${message}`);
        process.exitCode = 1;
    }
}
