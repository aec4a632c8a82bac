// What is typed into the one search field, as parameters of the API: topic:Orders tag:paid after:10m, or an id or key.

import {path, withQuery} from '../parts/address.js';
import {DAY, HOUR, MINUTE, SECOND, exactTime, parseTime} from '../parts/format.js';

export const OFFSETS_SHOWN = 50;

const UNITS = {s: SECOND, m: MINUTE, h: HOUR, d: DAY};
const TERM = '(?:topic|tag|key|after|before|broker|queue|offset|text|field|sql|charset)[:：]';
// A value is quoted, or one word. That of text, field or sql may have blanks, and ends before the next term.
const LONG_VALUE = String.raw`(?<=(?:text|field|sql)[:：])(?!\s+${TERM}).+?(?=\s+${TERM}|$)`;
const WORD = new RegExp(String.raw`(${TERM})?(?:"(.*?)"(?=\s|$)|(${LONG_VALUE}|\S+))`, 'g');
const EMPTY_TERM = new RegExp(`^${TERM}$`);
const TERMS = {
    after: text => ({from: momentOf(text)}),
    before: text => ({to: momentOf(text)}),
    queue: text => ({queueId: /^\d{1,9}$/.test(text) ? Number(text) : NaN}),
    offset: offsetsOf,
};

// "10m" ago, "14:30" today, "2026-03-01", "2026-03-01T14:30", or milliseconds since 1970. Else NaN.
function momentOf(text) {
    const [, amount, unit] = text.match(/^(\d+)([smhd])$/) ?? [];
    if (unit)
        return Math.max(0, Date.now() - amount * UNITS[unit]);
    if (/^\d{13}$/.test(text))
        return Number(text);
    const [, day, hour] = text.match(/^(\d{4}-\d\d-\d\d)?[T ]?(\d\d:[\d:.]+)?$/) ?? [];
    return day || hour ? parseTime(`${day ?? exactTime(Date.now()).slice(0, 10)}T${hour ?? '00:00'}`) : NaN;
}

// "1200" or "1200-1250", also with the commas that the pages show.
function offsetsOf(text) {
    const [, first, last = first] = text.replaceAll(',', '').match(/^(\d{1,15})(?:-(\d{1,15}))?$/) ?? [];
    return {minOffset: Number(first), maxOffset: Number(last) >= Number(first) ? Number(last) : NaN};
}

const wordsOf = text => [...text.trim().matchAll(WORD)]
    .map(([word, term, quoted, plain]) => ({word, term: term?.slice(0, -1), value: quoted ?? plain.trim()}));

/**
 * {parameters, phrase}, or {wrong: the first word that cannot be read, or says a thing for the second time}.
 * The words without a term make the phrase, which is also the parameter `key`.
 */
export function readTerms(text) {
    const words = wordsOf(text), bare = words.filter(({term}) => !term);
    const phrase = bare.map(({value}) => value).join(' ');
    const parameters = phrase ? {key: phrase} : {};
    for (const {word, term, value} of words) {
        const read = !term ? {} : TERMS[term]?.(value) ?? {[term]: value};
        const isWrong = ([name, each]) => Number.isNaN(each) || name in parameters;
        if (value === '' || EMPTY_TERM.test(word) || Object.entries(read).some(isWrong))
            return {wrong: word};
        Object.assign(parameters, read);
    }
    return {parameters, phrase};
}

const replacing = (text, terms, ...added) =>
    [...wordsOf(text).filter(({term}) => !terms.includes(term)).map(({word}) => word), ...added].join(' ');

/** The range of time as it was typed. By it a replay knows that `after:10m` is the same search a minute later. */
export const periodOf = text =>
    wordsOf(text).filter(({term}) => term === 'after' || term === 'before').map(({word}) => word).sort().join(' ');

/** The same text for another range of time. */
export function withRange(text, from, to) {
    const written = ms => exactTime(ms).replace(' ', 'T');
    return replacing(text, ['after', 'before'], `after:${written(from)}`, `before:${written(to)}`);
}

/** The same text for other offsets. */
export const withOffsets = (text, first, last = first + OFFSETS_SHOWN - 1) =>
    replacing(text, ['offset'], `offset:${first}-${last}`);

/** The same text, with its phrase as a text to look for in bodies. */
export const withPhraseAsText = text => replacing(text, [undefined], `text:"${readTerms(text).phrase}"`);

/** The terms for the messages of a queue from an offset on. Without one, they are for its newest. */
export function queueTerms(broker, queueId, offset) {
    const terms = `broker:${broker} queue:${queueId}`;
    return offset === undefined ? terms : withOffsets(terms, offset);
}

export const queueAddress = (topic, ...place) =>
    withQuery(path`/topics/${topic}`, {tab: 'messages', q: queueTerms(...place)});
