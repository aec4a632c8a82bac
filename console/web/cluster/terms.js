// Who has led a broker group when: a band for each replica along the time, and a mark at each change of leader. The
// address has the range, `span`, and the chosen term, `term`.

import {query, setQuery} from '../parts/address.js';
import {DAY, HOUR, MINUTE, SECOND, clock, count, duration, exactTime, time} from '../parts/format.js';
import {choice} from '../parts/kit.js';
import {h, svg} from '../parts/view.js';
import {hasWord, t} from '../parts/words.js';
import {axis, gridLine, percentOf} from './raft.js';

const SPANS = new Map([['10m', 10 * MINUTE], ['1h', HOUR], ['1d', DAY]]);
const TICKS = [[SECOND, 5, 10, 30], [MINUTE, 1, 2, 5, 15, 30], [HOUR, 1, 3, 6, 12], [DAY, 1, 2, 7, 30]]
    .flatMap(([unit, ...counts]) => counts.map(n => n * unit));
const TICKS_MAX = 5;
const TOP_PX = 26, BAND_PX = 26, BAR_PX = 12;   // as in cluster.css
const LABEL_PX = 110;                           // of the window's width: two labels that are closer would touch

export const idOf = ({broker, term}) => `${broker}:${term}`;
export const causeOf = ({cause}) => hasWord(`ended.${cause}`) ? t(`ended.${cause}`) : t('raft.unknown');

function scaleOf(terms) {
    const now = Math.max(Date.now(), terms[0].electedAt + SECOND);
    const span = SPANS.get(query('span')) ?? Math.max(10 * SECOND, now - terms.at(-1).electedAt);
    const step = TICKS.find(length => span / length <= TICKS_MAX) ?? span / TICKS_MAX;
    const ticks = Array.from({length: TICKS_MAX + 1}, (_, index) => (Math.floor(now / step) - index) * step);
    const place = at => Math.max(0, 1 - (now - (at ?? now)) / span);
    const label = at => span > DAY ? time(at).slice(5, 16) : clock(at).slice(0, step < MINUTE ? 8 : 5);
    return {place, ticks: ticks.map(at => [place(at), label(at)]).filter(([share]) => share > .04 && share < .96)};
}

// The chosen one first, then the newer before the older, as far as there is room.
function labelled(terms, chosen, place) {
    const kept = [];
    for (const term of [chosen, ...terms].filter(({gapMillis}) => gapMillis !== null))
        if (kept.every(other => Math.abs(place(other.electedAt) - place(term.electedAt)) > LABEL_PX / innerWidth))
            kept.push(term);
    return kept;
}

function gapMark(term, {place, middleOf}, hasLabel) {
    const [from, to] = [place(term.electedAt - term.gapMillis), place(term.electedAt)];
    const x = percentOf(to), bottom = Math.max(middleOf(term.previous), middleOf(term.leader));
    return svg('g.change', {class: term.cause === 'replaced' ? 'plain' : 'warn'},
        svg('rect', {x: percentOf(from), width: percentOf(to - from), y: TOP_PX, height: bottom + BAR_PX - TOP_PX}),
        svg('line', {x1: x, x2: x, y1: TOP_PX - 6, y2: bottom}),
        svg('circle', {cx: x, cy: middleOf(term.leader), r: 5}),
        hasLabel && svg('text', {x, y: 14}, gapOf(term)));
}

export const gapOf = ({gapMillis}) => gapMillis === null ? duration(null) : t('unit.milliseconds', {n: gapMillis});

function office(term, layout, isChosen, hasLabel) {
    const [from, to] = [layout.place(term.electedAt), layout.place(term.endedAt)];
    const choose = () => setQuery({term: idOf(term)});
    return to > 0 && svg('g.office', {
        key: term.term, role: 'button', tabindex: 0, 'aria-pressed': String(isChosen), 'data-leader': term.leader,
        onclick: choose, onkeydown: event => void (event.key === 'Enter' && choose()),
    },
    svg('title', t('terms.office', {...term, time: time(term.electedAt)})),
    svg('rect.band', {x: percentOf(from), width: percentOf(Math.max(0, to - from)), rx: 3,
        y: layout.middleOf(term.leader) - BAR_PX / 2, height: BAR_PX}),
    term.previous && from > 0 && gapMark(term, layout, hasLabel));
}

function details(term) {
    const facts = [
        ['term', count(term.term)],
        ['leader', term.previous ? `${term.previous} → ${term.leader}` : term.leader],
        ['electedAt', exactTime(term.electedAt)],
        ['cause', term.previous ? causeOf(term) : t('terms.first')],
        ...term.previous
            ? [['gapMillis', gapOf(term)], ['parked', count(term.parked)], ['refused', count(term.refused)]] : [],
    ];
    return h('dl.term-facts', facts.map(([name, value]) => h('div', h('dt', t(`terms.${name}`)), h('dd', value))));
}

/** `terms` are those of this group, newest first. */
export function termsDrawing(group, terms) {
    const leaders = terms.flatMap(term => [term.leader, term.previous ?? term.leader]);
    const ids = [...new Set([...group.replicas.map(({id}) => id), ...leaders])];
    const layout = {...scaleOf(terms), middleOf: id => TOP_PX + (ids.indexOf(id) + .5) * BAND_PX};
    const chosen = terms.find(term => idOf(term) === query('term')) ?? terms[0];
    const withLabel = labelled(terms, chosen, layout.place);
    const height = TOP_PX + ids.length * BAND_PX;
    const spans = [...[...SPANS].map(([span, ms]) => [span, duration(ms)]), ['', t('terms.all')]];
    const led = id => terms.filter(term => term.leader === id).length;
    return h('.lanes.terms',
        h('.row', h('h3', t('terms.title')), h('.actions', choice(spans, query('span'), span => setQuery({span})))),
        h('.lane',
            h('.band-names', ids.map(id => h('span', id))),
            svg('svg.lane-drawing', {height},
                layout.ticks.map(([share]) => gridLine(share, TOP_PX, height)),
                ids.map(id => svg('rect.track',
                    {width: '100%', y: layout.middleOf(id) - BAR_PX / 2, height: BAR_PX, rx: 3})),
                terms.toReversed().map(term => office(term, layout, term === chosen, withLabel.includes(term)))),
            h('.band-notes', ids.map(id => h('small', led(id) > 0 && t('terms.led', {n: led(id)}))))),
        axis(layout.ticks),
        details(chosen));
}
