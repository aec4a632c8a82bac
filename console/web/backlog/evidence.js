// A closer look at a queue that is behind: its messages, their keys, and the threads of its client.

import {path, withQuery} from '../parts/address.js';
import {bar} from '../parts/curve.js';
import {copy, dialog} from '../parts/dialog.js';
import {button, empty, facts, loading, notice, ready} from '../parts/kit.js';
import {once, steady} from '../parts/screen.js';
import {table} from '../parts/table.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';
import {nameColumn, numberColumn} from './cells.js';

/** Some messages of a queue from an offset or position on; without one, the newest. */
const sampleOf = (topic, {broker, queueId}, start) =>
    once(withQuery(path`/topics/${topic}/sample`, {broker, queueId, ...start}));

/** An answer whose `first` is the message that the queue waits for. */
export function oldestOf(topic, queue) {
    const {diff, oldestOffset: offset, oldestPosition: position} = queue ?? {};
    return diff > 0 && (offset ?? position) !== null ? sampleOf(topic, queue, {offset, position}) : {data: {}};
}

export function showKeys(topic, queue) {
    dialog(() => ({
        title: t('evidence.keysOf', queue),
        body: ready(sampleOf(topic, queue), sample => table({
            id: 'keys',
            title: t('evidence.newest', sample),
            rows: sample.keys,
            empty: empty(t('evidence.noKeys')),
            columns: [
                nameColumn('key', {grow: true}),
                numberColumn('messages', true, {field: 'count'}),
                {cell: row => bar(row.count / sample.count)},
            ],
        })),
    }));
}

/** With a topic and a queue, the client is asked for the thread that has the queue's oldest message. */
export function showStack(group, client, topic, queue) {
    const title = t('evidence.stackOf', {client});
    dialog(() => {
        const sample = steady('oldest', oldestOf(topic, queue));
        if (!sample.data && !sample.error)
            return {title, wide: true, body: loading()};
        const messageId = sample.data?.first?.id;
        const answer = once(withQuery(path`/groups/${group}/clients/${client}/stack`, {messageId}));
        const actions = [
            answer.data?.stack && button(t('evidence.copy'), () => copy(answer.data.stack)),
            button(t('evidence.again'), answer.again),
        ];
        return {title, wide: true, body: ready(answer, report), actions};
    });
}

// A client begins each line with the name of its thread, and leaves an empty line between threads.
function threadsIn(stack) {
    return stack.trim().split(/\r?\n\r?\n/).map(block => {
        const [head, ...frames] = block.split('\n');
        const name = head.split('TID: ')[0].trim();
        const indented = frames.map(frame => `    ${frame.replace(name, '').trim()}`);
        return {name, text: [head.replace(/ *TID: /, '  TID: '), ...indented].join('\n')};
    });
}

const stacks = threads => h('pre', threads.map(({text}) => text).join('\n\n'));

// A Java client has a hundred threads: those that are busy with a message come first.
function report({threads, stack, properties}) {
    const all = stack ? threadsIn(stack) : [];
    const busy = all.filter(({name}) => threads?.split(',').includes(name));
    return [
        !stack && notice('plain', t('evidence.noStack')),
        busy.length > 0 && [h('h3', t('evidence.threads')), stacks(busy)],
        all.length > busy.length && (busy.length > 0
            ? h('details', h('summary', t('evidence.allThreads')), stacks(all))
            : [h('h3', t('evidence.allThreads')), stacks(all)]),
        h('details', h('summary', t('evidence.properties')), h('.mono', facts(Object.entries(properties)))),
    ].filter(Boolean);
}
