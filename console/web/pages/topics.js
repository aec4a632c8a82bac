// Topics: which have a backlog, are busy, are dead?

import {actionButton, createTopic, definitionActions, deleteTopics} from '../backlog/actions.js';
import * as cells from '../backlog/cells.js';
import {query, setQuery} from '../parts/address.js';
import {count} from '../parts/format.js';
import {empty, filter, heading, menu, name} from '../parts/kit.js';
import {table} from '../parts/table.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';

const {column, numberColumn, topicHref} = cells;
const TRAITS = ['static', 'compacted', 'lite', 'priority', 'mixed'];
const TYPES = ['normal', 'fifo', 'delay', 'transaction', ...TRAITS, 'retry', 'dlq', 'system', 'all'];

/** Selects the topics whose column "Type" has this word. */
const kindFilter = kind => TRAITS.includes(kind) ? {trait: kind} : {type: kind, trait: kind === 'normal' ? 'none' : ''};

export default function topicsPage() {
    const filters = {q: query('q'), ...kindFilter(query('type')), state: cells.chosenStates()};
    const create = () => actionButton(createTopic(), {kind: 'primary', icon: 'plus'});
    return [
        heading({title: t('nav.topics'), actions: [menu(t('topics.definitions'), definitionActions()), create()]}),
        table({
            id: 'topics',
            source: ['/topics', filters],
            sort: '-state',
            key: topic => topic.name,
            href: topic => topicHref(topic.name),
            beside: [filter(t('topics.filter')), typeChoice(), cells.troubleChoice()],
            above: list => cells.missingBrokers(list.missing),
            selection: topics => actionButton(deleteTopics(topics.map(topic => topic.name))),
            empty: Object.values(filters).some(Boolean) ? empty(t('topics.noMatch'), t('topics.noMatchHint'))
                : empty(t('topics.none'), t('topics.noneHint'), {icon: 'topics', action: create()}),
            command: 'mqadmin statsAll',
            columns: columns(),
        }),
    ];
}

function typeChoice() {
    const onchange = event => setQuery({type: event.target.value});
    return h('select', {'aria-label': t('column.type'), value: query('type'), onchange},
        h('option', {value: ''}, t('topics.own')), TYPES.map(type => h('option', {value: type}, t(`type.${type}`))));
}

function columns() {
    const title = topic => h('.inline', name(topic.name, topicHref(topic.name)), cells.doubts(topic));
    const kinds = topic => cells.topicKinds(topic).join(' · ');
    const state = topic => topic.groups === 0 ? h('span.muted', t('topics.unread')) : cells.stateBadge(topic.state);
    return [
        column('topic', {field: 'name', cell: title, grow: true}),
        column('type', {cell: topic => h('span.muted', kinds(topic)), text: kinds, minor: true}),
        column('retention', {cell: cells.retention, text: cells.retentionText, sortable: false, minor: true}),
        cells.stateColumn({cell: state}),
        ...cells.flowColumns(t('hint.topicLag')),
        numberColumn('groups'),
        numberColumn('queues', count, {minor: true}),
        numberColumn('bytes', cells.estimatedBytes, {hint: t('hint.bytes'), minor: true}),
        cells.momentColumn('lastMessageAt'),
    ];
}
