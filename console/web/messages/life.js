// The life of a message as a drawing: one time axis, and a lane for its producer, the broker, and each consumer group.
//
// A send takes a millisecond and a retry waits for hours, so no even scale shows both. Here the distance between two
// neighbouring moments grows with the logarithm of the time between them: order is exact, and lengths are written out.
//
// A lane is a list of marks {shape, from, to, tone, text, title}; `to` is Infinity for what has not ended.

import {path} from '../parts/address.js';
import {duration, time} from '../parts/format.js';
import {badge, name} from '../parts/kit.js';
import {h, svg} from '../parts/view.js';
import {hasWord, t} from '../parts/words.js';
import {stamp} from './results.js';

const LANES_MAX = 50;
const MARKS_MAX = 100;                          // of one lane
const LEFT = 4, RIGHT = 90, NOW = 97;           // percent of the width
const TICK_ROOM = 10, LABEL_ROOM = 7;           // the same: the least that a text needs
const BAR_LABEL_ROOM = 2;
const BARS_WITH_TEXT_MAX = 20;                  // of one lane
const MIDDLE = 30;                              // pixels from the top of a lane
const TONES = {finished: 'good', delivered: 'info', resent: 'info', waiting: 'warn', retrying: 'warn', reset: 'warn',
    dead: 'bad', skipped: 'bad', discarded: 'bad'};
const WORST_FIRST = ['dead', 'skipped', 'discarded', 'reset', 'retrying', 'waiting', 'delivered', 'resent', 'finished',
    'passed', 'filtered', 'unknown'];
export const UNDER_WAY = ['retrying', 'waiting', 'delivered'];

// ---- words ----

const CODES = new Map([['on a majority', 'onAMajority'], ['given back', 'givenBack'], ['given up', 'givenUp'],
    ['returned null', 'returnedNull'], ['rolled back', 'rolledBack'],
    ['COMMIT_MESSAGE', 'committed'], ['ROLLBACK_MESSAGE', 'rolledBack'], ['UNKNOW', 'undecided']]);
const codeOf = words => CODES.get(words) ?? words;
export const eventName = ({event}) => t(`event.${codeOf(event)}`);
export const resultName = result => hasWord(`handled.${codeOf(result)}`) ? t(`handled.${codeOf(result)}`) : result;
export const fateBadge = ({state}) => badge(TONES[state] ?? 'plain', t(`fate.${state}`));
const periodOf = ({since, until}) => until && [...new Set([since, until].map(time))].join(' – ');
export const fateReason = group => [t(`reason.${group.reason}`, {n: group.ahead}), periodOf(group)]
    .filter(Boolean).join(' · ');
export const worstFirst = groups =>
    groups.toSorted((a, b) => WORST_FIRST.indexOf(a.state) - WORST_FIRST.indexOf(b.state));
export const lasting = ms => ms === 0 ? `< ${duration(1)}` : duration(ms);

// ---- from events to lanes ----

const only = (events, ...kinds) => events.filter(({event}) => kinds.includes(event));
const known = value => typeof value === 'number' ? value : null;
const toneOf = result => result === 'success' ? 'good' : result === 'unknown' ? 'info' : 'bad';

function markOf(event, shape, tone, more) {
    const took = known(event.costMs ?? event.commitDelayMs);
    const title = [stamp(event.time), eventName(event), event.result && resultName(event.result), event.who]
        .filter(Boolean).join(' · ');
    return {shape, tone, took, from: event.time, to: event.time + took, title, ...more};
}

// Thin lines through the time between marks, and on to now.
function withWaits(marks, since, isOpen) {
    const waits = [];
    for (const {from, to} of marks) {
        if (from > since)
            waits.push({shape: 'wait', from: since, to: from, took: from - since});
        since = Math.max(since, to);
    }
    if (isOpen)
        waits.push({shape: 'wait', tone: 'warn', from: since, to: Infinity, took: Math.max(0, Date.now() - since)});
    return [...waits, ...marks];
}

function producerLane(events) {
    const labelOf = event => event.event === 'decided' ? resultName(event.result) : eventName(event);
    const [sent] = only(events, 'sent'), [first] = only(events, 'stored', 'parked');
    const marks = only(events, 'sent', 'decided', 'recalled').map(event => event.event === 'sent'
        ? markOf(event, 'bar', toneOf(event.result))
        : markOf(event, 'dot', 'plain', {label: labelOf(event)}));
    return {
        key: ' producer', title: t('life.producer'), who: sent?.group || first?.bornHost,
        marks: sent || !first ? marks : [markOf(first, 'ring', 'plain'), ...marks],
        end: sent ? [badge(toneOf(sent.result), resultName(sent.result)), h('small', sent.who)]
            : h('small', t('life.untraced')),
    };
}

function brokerLane(events) {
    const own = events.filter(({group}) => !group);
    const copies = only(own, 'stored', 'parked'), commits = only(own, 'on a majority');
    const marks = copies.flatMap((copy, index) => {
        const received = markOf(copy, 'ring', 'info');
        const commit = commits[index] && markOf(commits[index], 'bar', 'info');
        const at = (commit ?? received).to;
        const label = t(copy.event === 'stored' ? 'life.visible' : 'event.parked');
        return [commit, received, {...commit ?? received, shape: 'dot', from: at, took: null, label}].filter(Boolean);
    });
    const isParked = copies.at(-1)?.event === 'parked', outcome = copies.at(-1)?.outcome;
    const {replicas} = commits.at(-1) ?? {};
    return {
        key: ' broker', title: t('column.broker'), who: copies[0]?.broker,
        marks: withWaits(marks, marks[0]?.from, isParked && (outcome ?? 'undecided') === 'undecided'),
        visibleAt: marks.find(({label}) => label === t('life.visible'))?.to,
        end: copies.length === 0 ? h('small', t('life.noCopy')) : [
            isParked ? badge('warn', outcome ? resultName(outcome) : t('event.parked'))
                : badge('good', eventName(commits[0] ?? copies[0])),
            replicas && h('small', t('life.replicas', {replicas: replicas.replaceAll(',', ', ')})),
        ],
    };
}

// Without a client's own record, an attempt lasts from its delivery until it is given back.
function attemptsOf(events, {state}) {
    const handled = only(events, 'handled');
    const told = new Set(handled.map(({attempt}) => attempt));
    const untold = only(events, 'delivered', 'given back', 'dead').flatMap((event, index, all) => {
        const next = all[index + 1];
        if (event.event !== 'delivered')
            return all[index - 1]?.event === 'delivered' || told.size > 0 ? [] : markOf(event, 'bar', 'bad');
        if (told.has(event.attempt))
            return [];
        return next && next.event !== 'delivered'
            ? markOf(event, 'bar', 'bad', {text: event.attempt, to: next.time, took: next.time - event.time})
            : markOf(event, 'bar', !next && state === 'finished' ? 'good' : 'info', {text: event.attempt});
    });
    return handled.map(event => markOf(event, 'bar', toneOf(event.result), {text: known(event.attempt)}))
        .concat(untold);
}

function groupLane(group, events, visibleAt) {
    const marks = [
        ...attemptsOf(events, group),
        ...only(events, 'filtered').map(event => markOf(event, 'ring', 'plain')),
        ...only(events, 'dead').map(event => markOf(event, 'cross', 'bad')),
    ].sort((a, b) => a.from - b.from).slice(-MARKS_MAX);
    return {
        key: group.group, title: name(group.group, path`/groups/${group.group}`),
        who: only(events, 'delivered', 'filtered').at(-1)?.who || only(events, 'handled').at(-1)?.who,
        marks: withWaits(marks, visibleAt, UNDER_WAY.includes(group.state)),
        end: [h('span', {title: fateReason(group)}, fateBadge(group)), h('small', group.reason === 'behind'
            ? t('life.ahead', {n: group.ahead}) : group.attempts > 0 && t('life.attempts', {n: group.attempts}))],
    };
}

// ---- from lanes to shapes ----

/** A map from each moment to its place. */
function scaleOf(lanes) {
    const ends = lanes.flatMap(({marks}) => marks.flatMap(({from, to}) => [from, to]));
    const moments = [...new Set(ends)].filter(Number.isFinite).sort((a, b) => a - b);
    let length = 0;
    const reached = moments.map((at, index) => length += index && Math.log2(1 + at - moments[index - 1]) + 1);
    const width = (RIGHT - LEFT) * Math.min(1, length / 20);    // two milliseconds shall not fill the drawing
    return new Map(moments.map((at, index) => [at, LEFT + width * reached[index] / (length || 1)]));
}

function ticksOf(scale) {
    const ticks = [], [first] = scale.keys();
    for (const [at, x] of scale)
        if (at === first || (x - ticks.at(-1).x >= TICK_ROOM && x < RIGHT - 1))
            ticks.push({x, text: at === first ? '0' : `+${duration(at - first)}`});
    return [...ticks.filter(({text}, index) => text !== ticks[index - 1]?.text), {x: NOW, text: t('life.now')}];
}

const line = (kind, x1, x2) => svg('line', {class: kind, x1: `${x1}%`, x2: `${x2}%`, y1: MIDDLE, y2: MIDDLE});
const words = (kind, x, y, text) => svg('text', {class: kind, x: `${x}%`, y}, text);
const circle = (kind, x, r) => svg('circle', {class: kind, cx: `${x}%`, cy: MIDDLE, r});

const SHAPES = {
    wait: (x1, x2) => line(x2 === NOW ? 'wait open' : 'wait', x1, x2),
    bar: (x1, x2) => [line('rim', x1, x2), line('span', x1, x2)],
    dot: x => circle('dot', x, 4.5),
    ring: x => circle('ring', x, 4),
    cross: x => svg('svg', {x: `${x}%`, y: MIDDLE}, svg('path.cross', {d: 'M15 -4l8 8m0 -8l-8 8'})),
};

function drawMark({shape, tone = 'plain', from, to, took, text, label, title}, scale, hasRoom) {
    const x1 = scale.get(from), x2 = scale.get(to) ?? NOW, middle = (x1 + x2) / 2;
    const length = took !== null && lasting(took);
    const [room, y] = shape === 'wait' ? [LABEL_ROOM, MIDDLE + 15] : [BAR_LABEL_ROOM, MIDDLE - 14];
    return svg('g', {class: tone, 'data-shape': shape}, svg('title', [title, length].filter(Boolean).join(' · ')),
        SHAPES[shape](x1, x2),
        hasRoom && text && words('count', middle, MIDDLE + 3.5, text),
        hasRoom && length && x2 - x1 >= room && words('took', middle, y, length),
        label && words('label', x1, MIDDLE + 22, label));
}

// The texts of many attempts would run into each other. Only the last one keeps its own; the others have tooltips.
function drawMarks(marks, scale) {
    const bars = marks.filter(({shape}) => shape === 'bar');
    const bare = new Set(bars.length > BARS_WITH_TEXT_MAX ? bars.slice(0, -1) : []);
    return marks.map(mark => drawMark(mark, scale, !bare.has(mark)));
}

function legend() {
    const item = (shape, tone, text) => h('span.legend', h('span.sample', {class: `${shape} ${tone}`}), text);
    return h('figcaption', item('ring', 'info', t('life.received')), item('dot', 'info', t('life.safe')),
        item('span', 'good', t('life.attempt')), item('span', 'bad', t('life.failedAttempt')),
        item('wait', 'plain', t('life.wait')), item('wait open', 'warn', t('life.open')),
        h('small', t('life.scale')));
}

export function lifeDrawing({events, groups}) {
    const broker = brokerLane(events), byGroup = Map.groupBy(events, ({group}) => group);
    const lanes = [producerLane(events), broker, ...worstFirst(groups).slice(0, LANES_MAX)
        .map(group => groupLane(group, byGroup.get(group.group) ?? [], broker.visibleAt ?? events[0].time))];
    const scale = scaleOf(lanes), ticks = ticksOf(scale);
    const grid = () => ticks.map(({x}) => svg('line.grid', {x1: `${x}%`, x2: `${x}%`, y2: '100%'}));
    return h('figure.life',
        h('.scroller',
            h('.life-lane.life-axis', h('time', stamp(events[0].time)),
                svg('svg', ticks.map(({x, text}) => words('', x, 20, text)))),
            lanes.map(({key, title, who, marks, end}) => h('.life-lane', {key, 'data-lane': key.trim()},
                h('.life-who', h('strong', title), who && h('small', name(who))),
                svg('svg', grid(), drawMarks(marks, scale)),
                h('.life-end', end)))),
        legend());
}
