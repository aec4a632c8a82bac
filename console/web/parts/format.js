// Numbers and times as texts. What is unknown (null) becomes a dash, never 0. Times and durations are in milliseconds.

import {preferences} from './preferences.js';
import {t} from './words.js';

export const DASH = '–';
export const SECOND = 1000, MINUTE = 60 * SECOND, HOUR = 60 * MINUTE, DAY = 24 * HOUR;

const SPANS = [[DAY, 'unit.days'], [HOUR, 'unit.hours'], [MINUTE, 'unit.minutes'], [SECOND, 'unit.seconds']];
const SIZES = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

const known = format => value => value === null || value === undefined || Number.isNaN(value) ? DASH : format(value);
const numbers = options => new Intl.NumberFormat('en', options).format;
const twoDigits = numbers({maximumSignificantDigits: 2, maximumFractionDigits: 2, roundingPriority: 'lessPrecision'});

export const count = known(numbers({maximumFractionDigits: 0}));
export const compact = known(numbers({notation: 'compact', maximumSignificantDigits: 3}));
export const rate = known(value => Math.abs(value) < 10 ? twoDigits(value) : count(value));
export const percent = known(share => `${rate(share * 100)}%`);

export const bytes = known(value => {
    const power = Math.max(0, SIZES.findLastIndex((_, index) => value >= 1024 ** index));
    return `${rate(value / 1024 ** power)} ${SIZES[power]}`;
});

/** The two largest units: "3 d 4 h", "2 min 5 s"; short ones as "1.4 s", "230 ms". */
export const duration = known(ms => {
    if (ms > 0 && ms < SECOND)
        return t('unit.milliseconds', {n: rate(ms)});
    if (ms < MINUTE)
        return t('unit.seconds', {n: rate(Math.max(0, ms) / SECOND)});
    const [[large, largeUnit], [small, smallUnit]] = SPANS.filter(([span]) => ms >= span);
    const rest = Math.floor(ms % large / small);
    return t(largeUnit, {n: Math.floor(ms / large)}) + (rest ? ` ${t(smallUnit, {n: rest})}` : '');
});

/** "2026-03-01 14:05:09.123", in the chosen zone. */
export const exactTime = known(ms => {
    const shift = preferences.zone === 'utc' ? 0 : new Date(ms).getTimezoneOffset() * MINUTE;
    return new Date(ms - shift).toJSON()?.replace('T', ' ').slice(0, -1) ?? DASH;
});
export const time = known(ms => exactTime(ms).slice(0, 19));
export const clock = known(ms => exactTime(ms).slice(11, 19));

/** Leaves out the date if it is today's. */
export const shortTime = known(ms => time(ms).startsWith(time(Date.now()).slice(0, 10)) ? clock(ms) : time(ms));

/** Reads the value of an <input type="datetime-local"> in the chosen zone. */
export const parseTime = text => Date.parse(text.replace(' ', 'T') + (preferences.zone === 'utc' ? 'Z' : ''));

export const ago = known(ms => {
    const past = Date.now() - ms;
    if (past < 3 * SECOND)
        return t('time.now');
    const [span, unit] = SPANS.find(([length]) => past >= length);
    return t('time.ago', {span: t(unit, {n: Math.floor(past / span)})});
});
