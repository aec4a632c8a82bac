// One topic: who consumes it and how far they are, its queues, its stored and waiting messages, senders and settings.

import {actionButton, keysAction, topicActions, topicSettings} from '../backlog/actions.js';
import * as cells from '../backlog/cells.js';
import {liveReadings, readingCards} from '../backlog/readings.js';
import {topicMessages} from '../messages/results.js';
import {queueAddress} from '../messages/terms.js';
import {timerTable, transactionTable} from '../messages/waiting.js';
import {relayProgress} from '../backlog/relays.js';
import {path} from '../parts/address.js';
import {bar} from '../parts/curve.js';
import {count, rate} from '../parts/format.js';
import {historyCard} from '../parts/history.js';
import {card, empty, figures, heading, link, menu, name, ready, tabs, tag, unknown} from '../parts/kit.js';
import {live} from '../parts/screen.js';
import {command} from '../parts/table-text.js';
import {table} from '../parts/table.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';

const {column, missingBrokers, momentColumn, nameColumn, numberColumn} = cells;
const TABS = {
    consumers, queues, messages: topicMessages, timers: timerTable, transactions: transactionTable, clients, route,
    settings,
};
const PERM_READ_WRITE = 6;

export default function topicPage({name: topic}) {
    const answer = live(path`/topics/${topic}`);
    const relays = relayProgress(topic);
    const content = tabs(Object.keys(TABS).map(id => ({id, title: t(`tab.${id}`), draw: () => TABS[id](topic)})));
    return [
        heading({title: topic, parent: ['/topics', t('nav.topics')], ...(answer.data && headingOf(answer.data))}),
        ready(answer, row => [
            figures([
                ...cells.flowFigures(row),
                [t('column.messages'), cells.shown(row, 'messages')],
                [h('span.hinted', {title: t('hint.bytes')}, t('column.bytes')),
                    cells.shown(row, 'bytes', cells.estimatedBytes)],
                [t('column.queues'), count(row.queues)],
                [t('column.retention'), cells.retention(row)],
            ]),
            relays,
            content,
        ]),
    ];
}

function headingOf(row) {
    const [send, ...others] = topicActions(row.name);
    return {
        beside: [cells.topicKinds(row).map(tag), cells.doubts(row)],
        actions: [actionButton(send, {icon: 'send'}), menu(null, others)],
    };
}

function consumers(topic) {
    return ready(liveReadings(path`/topics/${topic}/groups`), readings => {
        const lines = readings.rows.map(({group}) => [`reading:${topic}@${group}:lag`, group]).sort();
        return [
            missingBrokers(readings.missing),
            readingCards(readings, 'group'),
            lines.length ? historyCard({title: t('topic.lagByGroup')}, [{id: 'lag', lines, height: 180}])
                : card({}, empty(t('topic.noGroups'), t('topic.noGroupsHint'), {icon: 'groups'})),
        ];
    });
}

function queues(topic) {
    const locks = queue => queue.locks.map(({group, client}) => `${group}: ${client}`).join(', ');
    const holder = queue => queue.locks.length ? name(locks(queue)) : unknown(queue.why ?? 'noLock');
    const share = (queue, all) => bar(queue.messages / Math.max(...all.map(({messages}) => messages)));
    const rates = ['in', 'out'].map(series => [`topic:${topic}:${series}`, t(`backlog.${series}`)]);
    return [
        table({
            id: 'queues',
            title: t('tab.queues'),
            source: [path`/topics/${topic}/queues`],
            key: queue => `${queue.broker} ${queue.queueId}`,
            above: list => missingBrokers(list.missing),
            command: command`topic status ${topic}`,
            columns: [
                nameColumn('broker'),
                numberColumn('queueId', String,
                    {cell: ({broker, queueId}) => link(queueAddress(topic, broker, queueId), queueId)}),
                numberColumn('minOffset'),
                numberColumn('maxOffset'),
                numberColumn('messages'),
                {cell: share, grow: true},
                numberColumn('inRate', rate),
                momentColumn('lastMessageAt'),
                column('locks', {hint: t('hint.locks'), text: locks, cell: holder}),
                {cell: queue => h('.actions', actionButton(keysAction(topic, queue), {kind: 'quiet small'}))},
            ].map(each => ({...each, sortable: false})),
        }),
        historyCard({title: t('backlog.rates')}, [{id: 'rates', lines: rates, format: rate}]),
    ];
}

function clients(topic) {
    const id = producer => h('.inline', name(producer.id), producer.sends && tag(t('topic.sendsHere')));
    return ready(live(path`/topics/${topic}/clients`), ({senders, rows, missing}) => [
        missingBrokers(missing),
        table({
            id: 'senders',
            title: t('topic.senders'),
            rows: senders,
            empty: empty(t('topic.noSenders'), null, {icon: 'messages'}),
            columns: [column('address'), numberColumn('messages'), momentColumn('lastMessageAt')],
        }),
        table({
            id: 'producers',
            title: t('topic.producers'),
            rows,
            empty: empty(t('topic.noProducers'), null, {icon: 'client'}),
            command: rows[0] && [...new Set(rows.map(({group}) => group))]
                .map(group => command`producerConnection -g ${group} -t ${topic}`).join('\n'),
            columns: [
                column('id', {cell: id, grow: true}),
                nameColumn('group', {title: t('topic.producerGroup')}),
                cells.userColumn(rows),
                ...['address', 'language', 'version'].map(field => column(field)),
            ],
        }),
    ]);
}

function route(topic) {
    const addresses = isLeader => row =>
        row.addresses.filter(({brokerId}) => (brokerId === 0) === isLeader).map(({address}) => address).join(', ');
    return ready(live(path`/topics/${topic}/route`), ({rows}) => table({
        id: 'route',
        title: t('topic.route'),
        rows,
        command: command`topic route ${topic} --list`,
        columns: [
            nameColumn('broker'),
            column('leader', {value: addresses(true)}),
            column('followers', {value: addresses(false)}),
            column('perm', {cell: ({perm}) => [t(`perm.${perm & PERM_READ_WRITE}`), h('span.muted', ` (${perm})`)]}),
            numberColumn('readQueueNums'),
            numberColumn('writeQueueNums'),
        ],
    }));
}

function settings(topic) {
    return ready(live(path`/topics/${topic}/settings`), ({rows, missing}) => [
        missingBrokers(missing),
        table({
            id: 'settings',
            title: t('tab.settings'),
            actions: actionButton(topicSettings(topic)),
            rows,
            columns: [
                column('setting', {field: 'name', cell: row => h('code', row.name)}),
                column('value', {cell: row => h(row.value === row.default ? 'span' : 'b', name(row.value))}),
                column('default', {cell: row => h('span.muted', row.default)}),
                nameColumn('broker'),
            ],
        }),
    ]);
}
