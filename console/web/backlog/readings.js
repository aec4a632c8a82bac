// Consumer management. A reading is one group on one topic: a card with its totals and, queue by queue, RocketMQ's
// seven columns and ours. The page of a topic shows one for each group, the page of a group one for each topic.

import {queueAddress} from '../messages/terms.js';
import {query, setQuery, withQuery} from '../parts/address.js';
import {bar} from '../parts/curve.js';
import {SECOND, count, duration, rate, shortTime, time} from '../parts/format.js';
import {badge, button, link, menu, name, unknown} from '../parts/kit.js';
import {live, steady} from '../parts/screen.js';
import {command} from '../parts/table-text.js';
import {table} from '../parts/table.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';
import {actionButton, queueActions, readingActions} from './actions.js';
import * as cells from './cells.js';
import {headline} from './diagnosis.js';

const {alarmTone, column, numberColumn, shown} = cells;
const PAGE_READINGS = 6;    // as many as a curve has colours
const STILL_MS = 10 * SECOND;   // clients commit every 5 s: a shorter rest means nothing

export const liveReadings = path => steady('readings',
    live(withQuery(path, {after: query('after'), queueAt: query('queueAt'), limit: PAGE_READINGS})));

/** `by` is what tells the cards apart: 'group' or 'topic'. */
export const readingCards = (readings, by) => [readings.rows.map(reading => readingCard(reading, by)), pager(readings)];

function pager({after, total, rows}) {
    const turn = (text, to) => button(text, () => setQuery({after: to > 0 ? to : null}));
    return rows.length < total && h('.actions',
        h('span.muted', t('backlog.page', {from: after + 1, to: after + rows.length, total})),
        after > 0 && turn(t('backlog.previous'), after - PAGE_READINGS),
        after + rows.length < total && turn(t('backlog.next'), after + PAGE_READINGS));
}

// The server gives the page of queues that has the position `queueAt`. All cards turn together.
function queuePager({queues, queuesAfter: after, worstQueueAt: worst, diagnosis: {queues: total}}) {
    const end = after + queues.length;
    const show = position => setQuery({queueAt: position > 0 ? position : null});
    const turn = (key, position) => button(t(key), () => show(position), {kind: 'small'});
    const onchange = ({currentTarget: input}) => {
        show(Math.min(total, Math.floor(input.value)) - 1);
        input.value = '';
    };
    return h('.row', t('backlog.queuePage', {from: after + 1, to: end, total}), h('.actions',
        worst !== null && (worst < after || worst >= end) && turn('backlog.worstQueue', worst),
        after > 0 && turn('backlog.previous', after - 1),
        end < total && turn('backlog.next', end),
        h('input.jump', {type: 'number', min: 1, max: total, onchange,
            placeholder: t('backlog.toRow'), 'aria-label': t('backlog.toRow')})));
}

const usesPop = ({queues}) => queues.some(({pop}) => pop);
const popColumn = field => numberColumn(field, count, {hint: t(`hint.${field}`), minor: true});

function readingCard(reading, by) {
    const {group, topic, state, queues, diagnosis} = reading;
    const [reset, skip, ...others] = readingActions({group, topic});
    const allAlike = queues.every(queue => queue.state === state);
    return table({
        id: `${by}:${reading[by]}`,
        title: [h('span.kind', t(`column.${by}`)),
            link(by === 'group' ? cells.groupHref(group) : cells.topicHref(topic), reading[by])],
        beside: [cells.stateBadge(state), usesPop(reading) && badge('info', 'POP'), cells.doubts(reading)],
        actions: state !== 'relayed' && [actionButton(reset), actionButton(skip), menu(null, others)],
        above: () => h('.totals', totals(reading), by === 'group' && cells.isTroubled(state)
            && h('p', headline(diagnosis), ' · ', link(cells.groupHref(group), t('diagnosis.open')))),
        footer: queues.length < diagnosis.queues && queuePager(reading),
        rows: queues,
        key: queue => `${queue.broker} ${queue.queueId}`,
        tone: queue => !allAlike && alarmTone(queue),
        columns: queueColumns(reading),
        command: command`consumerProgress -g ${group} -t ${topic} -s true`,
    });
}

function totals(reading) {
    return [
        [t('backlog.totalDiff'), shown(reading, 'lag')],
        [t('column.lagMillis'), shown(reading, 'lagMillis', duration)],
        [t('column.outRate'), shown(reading, 'outRate', rate)],
        [t('column.doneIn'), cells.doneIn(reading)],
        [t('column.lastTimestamp'), lastTime(reading)],
    ].map(([label, value]) => h('span', label, h('b.number', value)));
}

const lastTime = ({lastTimestamp: at, why}) =>
    at ? h('time', {title: time(at)}, shortTime(at)) : unknown(why ?? 'never');

function queueColumns(reading) {
    const greatest = Math.max(cells.SMALL_LAG, ...reading.queues.map(({diff}) => diff));
    const diff = queue => queue.diff === null ? null
        : h('.inline.measure', h('b', count(queue.diff)), bar(queue.diff / greatest, alarmTone(queue)));
    const client = queue => queue.client ? name(queue.client) : unknown(queue.why ?? 'noPull');
    const nextMessages = ({broker, queueId, consumerOffset: offset, diff: waiting}) => offset === null ? null
        : waiting > 0 ? link(queueAddress(reading.topic, broker, queueId, offset), count(offset)) : count(offset);
    return [
        cells.nameColumn('broker'),
        numberColumn('queueId', String, {cell: queue => queue.queueId}),
        column('client', {cell: client, grow: true}),
        numberColumn('brokerOffset'),
        numberColumn('consumerOffset', count, {cell: nextMessages}),
        numberColumn('diff', count, {cell: diff}),
        numberColumn('lastTimestamp', time,
            {hint: t('hint.lastTimestamp'), cell: lastTime, text: ({lastTimestamp: at}) => at ? time(at) : null}),
        cells.lagTimeColumn({minor: true}),
        numberColumn('ready', count, {hint: t('hint.ready'), minor: true}),
        numberColumn('inFlight', count, {hint: t('hint.inFlight'), minor: true}),
        ...usesPop(reading) ? ['retried', 'maxAttempt'].map(popColumn) : [],
        column('stillSince', {hint: t('hint.stillSince'), cell: movement, text: queue => movement(queue).textContent}),
        {cell: queue => menu(null, queueActions(reading, queue), {kind: 'quiet small'})},
    ];
}

function movement(queue) {
    const still = queue.stillSince ? Date.now() - queue.stillSince : 0;
    if (queue.diff === null)
        return unknown(queue.why);
    if (['ahead', 'lost', 'relayed'].includes(queue.state))
        return cells.stateBadge(queue.state);
    const isUnread = queue.diff > 0 && !queue.stillSince && Date.now() - queue.lastPullAt > STILL_MS;
    if (isUnread || queue.state === 'nobody')
        return h('span.toned', {class: alarmTone(queue) ?? 'plain'}, t('backlog.unread'));
    if (still > STILL_MS || queue.state === 'stuck')
        return h('time.toned', {class: alarmTone(queue)}, t('backlog.still', {span: duration(still || null)}));
    return h('span.muted', t(queue.diff ? 'backlog.moving' : 'backlog.atEnd'));
}
