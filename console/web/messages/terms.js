// What is typed into the one search field, as parameters of the API: topic:Orders tag:paid after:10m, or an id or key.

import {DAY, HOUR, MINUTE, SECOND, exactTime, parseTime} from '../parts/format.js';

const UNITS = {s: SECOND, m: MINUTE, h: HOUR, d: DAY};
const WORD = /(?:(topic|tag|key|after|before|broker|queue):)?(?:"([^"]*)"|(\S+))/g;
const TERMS = {
    after: ['from', momentOf],
    before: ['to', momentOf],
    queue: ['queueId', text => /^\d{1,9}$/.test(text) ? Number(text) : NaN],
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

/** {parameters}, or {wrong: the first word that cannot be read, or says a thing for the second time}. */
export function readTerms(text) {
    const parameters = {};
    for (const [word, term = 'key', quoted, plain] of text.matchAll(WORD)) {
        const [name, read] = TERMS[term] ?? [term, String];
        const value = read(quoted ?? plain);
        if (Number.isNaN(value) || value === '' || name in parameters)
            return {wrong: word};
        parameters[name] = value;
    }
    return {parameters};
}

/** The same text for another range of time. */
export function withRange(text, from, to) {
    const others = [...text.matchAll(WORD)].filter(([, term]) => term !== 'after' && term !== 'before');
    const written = ms => exactTime(ms).replace(' ', 'T');
    return [...others.map(([word]) => word), `after:${written(from)}`, `before:${written(to)}`].join(' ');
}
