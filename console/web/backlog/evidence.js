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

/** Some messages of a queue from `offset` on; without one, the newest. */
export const sampleOf = (topic, {broker, queueId}, offset) =>
    steady('sample', once(withQuery(path`/topics/${topic}/sample`, {broker, queueId, offset})));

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
        const sample = queue?.diff > 0 ? sampleOf(topic, queue, queue.consumerOffset) : {data: {}};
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

function report({threads, stack, properties}) {
    return [
        threads && [h('h3', t('evidence.threads')), h('pre', threads)],
        stack ? [h('h3', t('evidence.allThreads')), h('pre', stack.trim().replace(/ {3,}/g, '  '))]
            : notice('plain', t('evidence.noStack')),
        h('details', h('summary', t('evidence.properties')), h('.mono', facts(Object.entries(properties)))),
    ].filter(Boolean);
}
