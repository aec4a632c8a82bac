// One message: what has happened to it, what each group has made of it, and what is in it.

import {bodyCard, partStarts} from '../messages/body.js';
import {
    UNDER_WAY, eventName, fateBadge, fateReason, lasting, lifeDrawing, resultName, worstFirst,
} from '../messages/life.js';
import {resendButtons, stamp} from '../messages/results.js';
import {queueAddress} from '../messages/terms.js';
import {path, query, setQuery, withQuery} from '../parts/address.js';
import {exactTime} from '../parts/format.js';
import {button, card, choice, facts, heading, link, name, notice, ready, tabs} from '../parts/kit.js';
import {openPlan} from '../parts/plan.js';
import {live, once, remember, steady} from '../parts/screen.js';
import {needs} from '../parts/session.js';
import {command} from '../parts/table-text.js';
import {table} from '../parts/table.js';
import {h} from '../parts/view.js';
import {hasWord, t} from '../parts/words.js';

const EARLIER_SHOWN = 5;        // messages before this one, in the list that its place leads to
const LIVE_MAX_BYTES = 65536;   // each look at a life has the brokers read all copies of the message

export default function messagePage({id}) {
    // Retries share the sender's id. The topic says which copy is meant, and a tab's link would drop it.
    const topic = remember(`topic of ${id}`, () => query('topic'));
    const named = remember(`charset of ${id}`, () => ({charset: ''}));
    named.charset = query('charset', named.charset);
    const answer = steady('message',
        once(withQuery(path`/messages/${id}`, {topic, charset: named.charset, partFrom: partStarts().at(-1)})));
    const message = answer.data;
    return [
        heading({
            title: message?.msgId ?? id, parent: ['/messages', t('nav.messages')],
            subtitle: message && subtitleOf(message),
            actions: message && [charsetChoice(message, named), resendButtons([message])],
        }),
        message && keyNotice(id, message, topic),
        ready(answer, details),
        answer.error && h('p', link(withQuery('/messages', {q: id}), t('palette.findMessage', {q: id}))),
    ];
}

// The address may have a key instead of an id, and several messages may share that.
function keyNotice(key, {keys}, topic) {
    const all = withQuery('/messages', {q: [topic && `topic:${topic}`, `key:"${key}"`].filter(Boolean).join(' ')});
    return keys.split(' ').includes(key) && notice('plain', h('.row', t('message.byKey', {key}),
        h('.actions', link(all, t('message.allWithKey')))));
}

// A search or the address may name any other charset.
function charsetChoice({partBase64, propertiesBase64}, named) {
    const choose = charset => {
        named.charset = charset;
        setQuery({charset, at: null, as: null});
    };
    const chosen = named.charset.toUpperCase() || 'UTF-8';
    return (partBase64 || propertiesBase64 || named.charset)
        && choice([...new Set(['UTF-8', 'GBK', chosen])].map(charset => [charset, charset]), chosen, choose);
}

// Each text is isolated, so that a tag in Arabic or Hebrew does not change places with a key.
function subtitleOf(message) {
    const texts = [message.storedIn, message.tags, message.keys].filter(Boolean);
    return h('span.name', {title: texts.join(' · ')}, texts.map((text, index) => [index > 0 && ' · ', h('bdi', text)]));
}

function details(message) {
    const ask = message.storedSize > LIVE_MAX_BYTES ? once : live;
    const life = ask(withQuery(path`/messages/${message.offsetMsgId}/life`, {traceTopic: query('traceTopic')}));
    const verb = command`message describe ${message.offsetMsgId}`;
    const tab = (id, title, draw) => ({id, title, draw});
    return [
        card({title: t('life.title'), flush: true}, ready(life, told => [lifeDrawing(told), remarks(told)])),
        tabs([
            tab('content', t('message.content'), () => h('.message-parts', bodyCard(message), aboutCards(message))),
            tab('groups', t('nav.groups'), () => ready(life, told => groupTable(told, message, verb))),
            tab('events', t('life.events'), () => ready(life, told => eventTable(told, verb))),
        ]),
    ];
}

function remarks({events, groups, unknown, unknownCodes}) {
    const isTraced = events.some(({event}) => event === 'sent' || event === 'handled');
    const notes = [groups.length === 0 && t('life.noGroups'), !isTraced && t('life.noTraces')].filter(Boolean);
    return [
        unknown.length > 0 && notice('warn',
            [...new Set(unknownCodes)].map(code => h('p', {title: unknown.join('\n')}, t(`gap.${code}`)))),
        notes.length > 0 && h('footer', notes.join(' ')),
    ];
}

function aboutCards(message) {
    const topicLink = topic => link(path`/topics/${topic}?tab=messages`, topic);
    const {storedIn, brokerName, queueId, queueOffset} = message;
    const neighbours = queueAddress(storedIn, brokerName, queueId, Math.max(0, queueOffset - EARLIER_SHOWN));
    const properties = Object.entries(message.properties).sort();
    return h('.stack',
        card({title: t('message.about')}, facts([
            [t('column.topic'), topicLink(message.storedIn)],
            message.topic && message.topic !== message.storedIn && [t('message.firstTopic'), topicLink(message.topic)],
            [t('message.place'), link(neighbours, t('message.placeValue', message))],
            [t('message.offsetId'), h('code', message.offsetMsgId)],
            [t('message.born'), `${exactTime(message.bornTimestamp)} · ${message.bornHost}`],
            [t('message.stored'), `${exactTime(message.storeTimestamp)} · ${message.storeHost}`],
            message.reconsumeTimes > 0 && [t('dead.tries'), message.reconsumeTimes],
        ])),
        card({title: t('message.properties')},
            message.propertiesBase64 && notice('plain', t('message.notUtf8')),
            facts(properties.map(([key, value]) => [h('code', key), h('code', value)]))));
}

// A client is given the original if that is still there: a dead letter is of a topic that it does not know.
function groupTable({events, groups, topic, msgId}, message, verb) {
    const id = (events.find(({event, group}) => event === 'stored' && !group) ?? message).offsetMsgId;
    const planButton = (text, action, args) =>
        button(t(text), () => openPlan(action, args), {kind: 'small', refused: needs('operator')});
    const remedies = ({group, state}) => [
        UNDER_WAY.includes(state) ? planButton('life.skip', 'skipMessage', {group, topic, id: msgId})
            : ['dead', 'skipped'].includes(state) ? planButton('dead.resend', 'resendDeadLetters', {group, key: msgId})
                : planButton('life.replay', 'replayMessages', {group, topic, id: msgId}),
        planButton('action.deliverMessage', 'deliverMessage', {id, group}),
    ];
    return table({
        id: 'fates', title: t('life.perGroup'), rows: worstFirst(groups), key: row => row.group, command: verb,
        columns: [
            {field: 'group', title: t('column.group'), cell: row => name(row.group, path`/groups/${row.group}`)},
            {field: 'state', title: t('column.state'), cell: fateBadge},
            {field: 'attempts', title: t('dead.tries'), hint: t('life.atLeast'), number: true},
            {field: 'reason', title: t('life.how'), value: fateReason, grow: true},
            {cell: row => h('.actions', remedies(row))},
        ],
    });
}

function particulars(event) {
    const took = event.costMs ?? event.commitDelayMs, result = event.result ?? event.outcome;
    return [
        event.topic && `${event.topic} · ${t('message.placeValue', {...event, brokerName: event.broker})}`,
        event.index >= 0 && t('life.entry', event),
        event.attempt > 0 && t('life.attemptNumber', event),
        event.dueTime > 0 && t('life.due', {time: stamp(event.dueTime)}),
        result && resultName(result),
        hasWord(`letter.${event.letter}`) && t(`letter.${event.letter}`),
        took >= 0 && lasting(took),
    ].filter(Boolean).join(' · ');
}

function eventTable({events}, verb) {
    return table({
        id: 'events', title: t('life.events'), rows: events, command: verb,
        columns: [
            {field: 'time', title: t('arg.time'), cell: row => h('time', stamp(row.time)),
                text: row => exactTime(row.time)},
            {field: 'event', title: t('life.event'), value: eventName},
            {field: 'group', title: t('life.group'), cell: row => name(row.group)},
            {field: 'who', title: t('life.who'), cell: row => name(row.who)},
            {field: 'particulars', title: t('life.particulars'), value: particulars, grow: true,
                cell: row => name(particulars(row), row.offsetMsgId && path`/messages/${row.offsetMsgId}`)},
        ],
    });
}
