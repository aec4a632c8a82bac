// Turns keys, and the codes that the server sends, into the words of the chosen language.

import en from '../words/en.js';
import zh from '../words/zh.js';
import {preferences} from './preferences.js';

const WORDS = {en, zh};

export const hasWord = key => Object.hasOwn(en, key);

/**
 * Fills in {name}, numbers with separators; {name|queue|queues} is the word that suits that number.
 * The result is undefined if the chosen language lacks the key.
 */
export function translated(key, values) {
    return WORDS[preferences.language][key]?.replace(/\{(\w+)(?:\|(.*?)\|(.*?))?\}/g, (_, name, one, many) => {
        if (one !== undefined)
            return String(values[name]) === '1' ? one : many;
        return values[name]?.toLocaleString('en') ?? '–';
    });
}

export function t(key, values = {}) {
    if (hasWord(key))
        return translated(key, values);
    console.warn(`no words for ${key}`);
    return key;
}
