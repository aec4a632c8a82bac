// Where is my message? One field takes any id, a key, or a topic with a text and filters.

import {hitsCard, messageTable, searchField, searching} from '../messages/results.js';
import {transactionTable} from '../messages/waiting.js';
import {query} from '../parts/address.js';
import {card, facts, heading, tabs} from '../parts/kit.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';

const EXAMPLES = {
    id: '7F00000100002A9F00000000000A41C2',
    key: 'order-20417',
    text: 'topic:Orders text:Ann Smith',
    allTopics: 'topic:* text:Ann Smith',
    field: 'topic:Orders field:order.id=20417',
    sql: "topic:Orders sql:region = 'east' AND amount > 100",
    charset: 'topic:Orders charset:GBK text:张三',
    topic: 'topic:Orders',
    tag: 'topic:Orders tag:paid after:10m',
    range: 'topic:Orders after:14:30 before:14:35',
    queue: 'topic:Orders broker:broker-a queue:3',
    offset: 'topic:Orders broker:broker-a queue:3 offset:1200',
};

const examples = () => card({title: t('find.examples')},
    h('.examples', facts(Object.entries(EXAMPLES).map(([code, text]) => [h('code', text), t(`example.${code}`)]))));

const finder = () => [
    searchField(t('find.hint')),
    query('q') ? searching({}, search => [hitsCard(search), messageTable(search)]) : examples(),
];

export default function messagesPage() {
    return [
        heading({title: t('nav.messages')}),
        tabs([
            {id: 'search', title: t('tab.search'), draw: finder},
            {id: 'transactions', title: t('tab.transactions'), draw: () => transactionTable(null)},
        ]),
    ];
}
