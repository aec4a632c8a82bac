// ESLint's recommended rules, with the globals of the place where each file runs.
import js from '@eslint/js';
import globals from 'globals';

const inBrowser = ['console/web/**', 'tests/console/**'];

export default [
    js.configs.recommended,
    {rules: {'eqeqeq': ['error', 'smart'], 'no-var': 'error', 'prefer-const': 'error'}},
    {files: inBrowser.map(folder => `${folder}/*.js`), languageOptions: {globals: {...globals.browser, Dygraph: 'readonly'}}},
    {ignores: inBrowser, languageOptions: {globals: globals.node}},
];
