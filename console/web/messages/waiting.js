// The messages that are in no queue yet: a topic's timers, and the transactions that are undecided or were given up.
// Brokers search their tables for these lists, so they are asked for once, and again after a change.

import {missingBrokers} from '../backlog/cells.js';
import {path, query, withQuery} from '../parts/address.js';
import {time} from '../parts/format.js';
import {badge, button, empty, filter, name, ready} from '../parts/kit.js';
import {openPlan} from '../parts/plan.js';
import {once, steady} from '../parts/screen.js';
import {needs} from '../parts/session.js';
import {command} from '../parts/table-text.js';
import {table} from '../parts/table.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';
import {shortId} from './results.js';

/**
 * @typedef {Record<'broker' | 'topic' | 'msgId' | 'offsetMsgId' | 'keys' | 'tags' | 'state' | 'producerGroup'
 *     | 'lastAnswer', string> & Record<'bornAt' | 'dueAt' | 'checks', number>} Row
 * @typedef {{rows: Row[], more: boolean, missing: object[]}} List
 * @typedef {{data?: List, again: () => void}} Answer
 */

/**
 * What is typed is looked for as a key, and then as an id.
 * @param {string} source
 * @param {?string} topic
 * @returns {Answer}
 */
function ask(source, topic) {
    const typed = query('q').trim();
    const byKey = topic && typed ? once(withQuery(source, {topic, key: typed})) : null;
    return byKey && byKey.data?.rows.length !== 0 ? byKey : once(withQuery(source, {topic, id: typed}));
}

/**
 * @param {'timers' | 'transactions'} id
 * @param {?string} topic
 * @param {(again: () => void) => object} optionsOf the table's columns and command
 */
function waitingTable(id, topic, optionsOf) {
    const answer = ask(`/${id}`, topic);
    return ready(steady(id, answer), (/** @type {List} */ {rows, more, missing}) => [
        missingBrokers(missing),
        table({
            id, rows, title: t(`tab.${id}`), key: (/** @type {Row} */ row) => `${row.broker} ${row.offsetMsgId}`,
            beside: filter(t(topic ? 'find.idOrKey' : 'message.id')),
            actions: button(t('waiting.refresh'), answer.again),
            empty: empty(t(missing.length > 0 ? 'why.partial' : `noWaiting.${id}`), null, {icon: 'messages'}),
            footer: more && t('waiting.more'),
            ...optionsOf(answer.again),
        }),
    ]);
}

/**
 * @param {keyof Row} field
 * @param {string} title
 * @param {object} [more]
 */
const nameColumn = (field, title, more) =>
    ({field, title, cell: (/** @type {Row} */ row) => name(row[field]), ...more});

/**
 * @param {'bornAt' | 'dueAt'} field
 * @param {string} title
 * @param {object} [more]
 */
function timeColumn(field, title, more) {
    const text = (/** @type {Row} */ row) => time(row[field]);
    return {field, title, text, cell: (/** @type {Row} */ row) => h('time', text(row)), ...more};
}

const idColumn = () => ({field: 'msgId', title: t('message.id'), cell: (/** @type {Row} */ row) =>
    h('a.mono', {href: path`/messages/${row.offsetMsgId}`, title: row.msgId}, shortId(row.msgId))});

/**
 * @param {Record<string, string>} texts the button of each action
 * @param {() => void} onApplied
 */
const actionColumn = (texts, onApplied) => ({cell: (/** @type {Row} */ {topic, offsetMsgId: id}) =>
    h('.actions', Object.entries(texts).map(([action, text]) =>
        button(text, () => openPlan(action, {topic, id}, {onApplied}), {kind: 'small', refused: needs('operator')})))});

/** @param {string} topic */
export const timerTable = topic => waitingTable('timers', topic, again => ({
    sort: 'dueAt', command: command`timer list ${topic}`,
    columns: [
        timeColumn('dueAt', t('waiting.due')),
        idColumn(),
        nameColumn('keys', t('message.keys'), {grow: true}),
        nameColumn('tags', t('message.tag'), {minor: true}),
        timeColumn('bornAt', t('message.born'), {minor: true}),
        nameColumn('broker', t('column.broker'), {minor: true}),
        actionColumn({cancelTimers: t('waiting.cancel')}, again),
    ],
}));

/** @param {Row} row */
const checksOf = ({checks, lastAnswer}) => lastAnswer
    ? t('waiting.checksAnswered', {checks, answer: t(`answer.${lastAnswer}`)}) : String(checks);

/** @param {?string} topic without one, those of all topics, which have no keys */
export const transactionTable = topic => waitingTable('transactions', topic, again => ({
    sort: 'state', command: topic ? command`tx list --topic ${topic}` : command`tx list`,
    columns: [
        {field: 'state', title: t('column.state'), cell: (/** @type {Row} */ {state}) =>
            badge(state === 'GIVEN_UP' ? 'bad' : 'info', t(`transaction.${state}`))},
        idColumn(),
        topic ? nameColumn('keys', t('message.keys'), {grow: true}) : {field: 'topic', title: t('column.topic'),
            grow: true, cell: (/** @type {Row} */ row) => name(row.topic, path`/topics/${row.topic}?tab=transactions`)},
        nameColumn('producerGroup', t('topic.producerGroup')),
        timeColumn('bornAt', t('message.born'), {minor: true}),
        {field: 'checks', title: t('waiting.checks'), cell: checksOf, minor: true},
        actionColumn({resumeTransaction: t('waiting.resume'), commitTransaction: t('waiting.commit'),
            rollbackTransaction: t('waiting.rollback')}, again),
    ],
}));
