// Says in the page's language why input is refused. The servers explain that in English, and the browser in its own
// language.

import chinese from '../words/refusals.js';
import {preferences} from './preferences.js';
import {hasWord, t} from './words.js';

/** @type {(keyof ValidityState)[]} */
const FLAWS = ['badInput', 'valueMissing', 'rangeUnderflow', 'rangeOverflow', 'stepMismatch', 'patternMismatch'];
const PLACEHOLDER = /\{(\w+)\}/g;

/** @param {string} sentence */
function patternOf(sentence) {
    const escaped = sentence.replace(/[.*+?^$()|[\]\\]/g, String.raw`\$&`);
    return new RegExp(`^${escaped.replace(PLACEHOLDER, '(?<$1>.*?)')}$`, 's');
}

const TRANSLATIONS = Object.entries(chinese).map(([sentence, text]) => ({pattern: patternOf(sentence), text}));

/**
 * @param {string} name
 * @param {string} value
 * @returns {string}
 */
function filledIn(name, value) {
    if (name === 'cause')
        return explained(value);
    return name === 'field' && hasWord(`arg.${value}`) ? t(`arg.${value}`) : value;
}

/**
 * A server's sentence in the chosen language. One that words/refusals.js lacks stays as it is.
 * @param {string} detail
 * @returns {string}
 */
export function explained(detail) {
    for (const {pattern, text} of preferences.language === 'zh' ? TRANSLATIONS : []) {
        const found = pattern.exec(detail);
        if (found)
            return text.replace(PLACEHOLDER, (_, name) => filledIn(name, found.groups?.[name] ?? ''));
    }
    return detail;
}

/** Replaces the browser's messages about fields, in all forms from now on. */
export function explainInvalidFields() {
    document.addEventListener('invalid', event => {
        const field = /** @type {HTMLInputElement} */ (event.target);
        const flaw = FLAWS.find(name => field.validity[name]);
        field.setCustomValidity(flaw ? t(`invalid.${flaw}`, {min: field.min, max: field.max}) : '');
    }, true);
    // A field with a message of ours counts as invalid, also when a script has filled it since.
    for (const name of ['input', 'click']) {
        document.addEventListener(name, () => document.querySelectorAll(':is(input, textarea):invalid')
            .forEach(field => /** @type {HTMLInputElement} */ (field).setCustomValidity('')), true);
    }
}
