// Curves of /history, with the failovers as marks. Their time range is in the address: `range`, or after dragging
// across a curve `from` and `to`.

import {query, setQuery, withQuery} from './address.js';
import {curve} from './curve.js';
import {DAY, HOUR, MINUTE, duration, shortTime} from './format.js';
import {button, card, choice, ready} from './kit.js';
import {live, steady} from './screen.js';
import {session} from './session.js';
import {h} from './view.js';
import {t} from './words.js';

const RANGES = new Map([['10m', 10 * MINUTE], ['1h', HOUR], ['6h', 6 * HOUR], ['1d', DAY], ['7d', 7 * DAY]]);

const chosenRange = () => RANGES.has(query('range')) ? query('range') : '1h';

const failoverText = ({broker, previous, leader, gapMillis}) =>
    t('curve.failoverOf', {broker, previous, leader, gap: duration(gapMillis)});

function rangeChoice() {
    const choose = range => setQuery({range, from: null, to: null});
    if (query('from')) {
        const text = [query('from'), query('to', Date.now())].map(at => shortTime(Number(at))).join(' – ');
        return button(text, () => choose(query('range')), {icon: 'close'});
    }
    const refused = ms => ms > DAY && session.lacking.includes('longHistory') && t('curve.needsPrometheus');
    return choice([...RANGES].map(([range, ms]) => [range, duration(ms), refused(ms)]), chosenRange(), choose);
}

// A console that has run for five minutes shows those, not 55 minutes of nothing before them.
function fromFirstPoint({times, series, marks}) {
    const first = Math.max(0, times.findIndex((_, index) => series.some(({values}) => values[index] !== null)));
    return {
        times: times.slice(first),
        values: new Map(series.map(({name, values}) => [name, values.slice(first)])),
        marks: marks.filter(term => term.electedAt >= times[first])
            .map(term => ({at: term.electedAt, text: failoverText(term)})),
    };
}

/** Each of `curves` has the options of `curve`, and `lines`: [name of a series, title]. `stacked`: one time axis. */
export function historyCard({title, stacked}, curves) {
    const series = curves.flatMap(({lines}) => lines.map(([name]) => name)).join(',');
    const from = query('from', -RANGES.get(chosenRange()));
    const answer = steady('history', live(withQuery('/history', {series, from, to: query('to')})));
    const onzoom = (begin, end) => setQuery({from: Math.floor(begin), to: Math.ceil(end)});
    return card({key: 'history', title, actions: rangeChoice()}, ready(answer, history => {
        const {times, values, marks} = fromFirstPoint(history);
        const range = [times[0], Math.max(times.at(-1), ...marks.map(({at}) => at + history.step / 2))];
        return h(stacked ? '.stack' : '.columns.curves', curves.map(({lines, ...options}) => curve({
            ...options, times, marks, range, onzoom,
            series: lines.map(([name, text]) => ({title: text, values: values.get(name) ?? []})),
        })));
    }));
}
