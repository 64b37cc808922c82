import js from '@eslint/js';
import typescript from 'typescript-eslint';

export default [
    js.configs.recommended,
    ...typescript.configs.recommended,
    { languageOptions: { globals: { console: 'readonly', process: 'readonly' } } },
    // As in tsc: a leading underscore marks a name that is unused on purpose.
    { rules: { '@typescript-eslint/no-unused-vars': ['error', { argsIgnorePattern: '^_', varsIgnorePattern: '^_' }] } },
];
