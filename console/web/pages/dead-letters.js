// What has failed again and again: the groups that have dead letters, and with ?group= those of one.

import {lettersHref} from '../backlog/cells.js';
import {resultName} from '../messages/life.js';
import {messageTable, missingNotice, searchAgain, searchField, searching} from '../messages/results.js';
import {withRange} from '../messages/terms.js';
import {path, query, setQuery, withQuery} from '../parts/address.js';
import {curve} from '../parts/curve.js';
import {count, time} from '../parts/format.js';
import {historyCard} from '../parts/history.js';
import {badge, button, card, empty, figures, filter, heading, moment, name, ready, unknown} from '../parts/kit.js';
import {openPlan} from '../parts/plan.js';
import {live, steady} from '../parts/screen.js';
import {needs} from '../parts/session.js';
import {table} from '../parts/table.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';

// The plans take only these filters. Hits of any other filter must be ticked, or a plan would take too much.
const RESEND_FILTERS = ['tag', 'key', 'from', 'to', 'broker', 'queueId'];

const TONES = {waiting: 'warn', resent: 'good', discarded: 'plain', unknown: 'plain'};

const addressOf = ({group}) => lettersHref(group);
const none = () => empty(t('dead.none'), t('dead.meaning'), {icon: 'deadLetters'});

export default function deadLettersPage() {
    return query('group') ? lettersOf(query('group')) : allGroups();
}

// `which` is 'All' or 'Matching'.
function planButtons(which, args, {unsent}, kind) {
    const open = action => () => openPlan(action, args, {onApplied: searchAgain});
    const refused = role => needs(role) || (unsent === 0 && t('dead.noneWaits'));
    return [
        button(t(`resend.${which}`), open('resendDeadLetters'), {kind, refused: refused('operator')}),
        button(t(`discard.${which}`), open('discardDeadLetters'), {kind, refused: refused('admin')}),
    ];
}

const stateCell = ({state, resentAt}) =>
    h('span', {title: resentAt && time(resentAt)}, badge(TONES[state], t(`letter.${state}`)));

// ---- all groups ----

function allGroups() {
    return [
        heading({title: t('nav.deadLetters')}),
        ready(steady('groups', live(withQuery('/dead-letters', {q: query('q')}))), list => [
            missingNotice(list.missing),
            groupTable(list),
            list.total > 0 && historyCard({title: t('dead.overTime')},
                [{id: 'dead', steps: true, lines: [['deadLetters', t('column.deadLetters')]]}]),
        ]),
    ];
}

function groupTable({rows, total}) {
    const when = (field, title) =>
        ({field, title, number: true, cell: row => row[field] && moment(row[field]), text: row => time(row[field])});
    return table({
        id: 'dead', rows, key: row => row.group, href: addressOf, sort: '-lastAt', empty: !query('q') ? none() : null,
        beside: filter(t('column.group')), footer: total > rows.length && t('dead.newestOnly', {n: rows.length, total}),
        columns: [
            {field: 'group', title: t('column.group'), grow: true, cell: row => name(row.group, addressOf(row))},
            {field: 'count', title: t('column.deadLetters'), number: true},
            {field: 'unsent', title: t('dead.unsent'), hint: t('dead.unsentHint'), number: true},
            when('firstAt', t('dead.first')),
            when('lastAt', t('dead.last')),
            {cell: row => h('.actions', planButtons('All', {group: row.group}, row, 'small'))},
        ],
    });
}

// ---- one group ----

function lettersOf(group) {
    const answer = live(path`/dead-letters/${group}`);
    const actions = answer.data && [
        h('a.button', {href: path`/groups/${group}`}, t('dead.openGroup')),
        planButtons('All', {group}, answer.data),
    ];
    const where = {source: path`/dead-letters/${group}/messages`, fixed: {topic: `%DLQ%${group}`}};
    return [
        heading({title: group, parent: ['/dead-letters', t('nav.deadLetters')], actions}),
        ready(answer, sums => sums.count === 0 && sums.missing.length === 0 ? card({}, none()) : [
            summary(sums),
            searchField(t('find.hintInTopic')),
            searching(where, search => letterTable(search, sums)),
        ]),
    ];
}

function summary(sums) {
    const onzoom = (from, to) => setQuery({q: withRange(query('q'), from, to)});
    return [
        figures([
            [t('column.deadLetters'), count(sums.count)],
            [t('dead.unsent'), count(sums.unsent)],
            [t('dead.first'), moment(sums.firstAt)],
            [t('dead.last'), moment(sums.lastAt)],
        ]),
        card({key: 'curve'}, curve({
            id: 'letters', title: t('dead.overTime'), times: sums.times, series: [{values: sums.counts}],
            steps: true, onzoom,
        })),
    ];
}

function lastError({lastError: error}) {
    return error ? h('span', {title: `${error.client} · ${time(error.at)}`}, badge('bad', resultName(error.result)))
        : unknown('notTraced');
}

function letterTable(search, sums) {
    const {topic, ...filters} = search.parameters;
    const names = Object.keys(filters);
    const isStale = !query('q') && sums.lastAt > search.rows[0]?.storeTimestamp;
    return messageTable(search, {
        actions: [
            isStale && button(t('dead.showNew'), searchAgain, {icon: 'up'}),
            names.length > 0 && names.every(each => RESEND_FILTERS.includes(each))
                && search.page.method !== 'offsetId'
                && planButtons('Matching', {...filters, group: sums.group}, sums),
        ],
        columns: [
            {field: 'state', title: t('column.state'), cell: stateCell},
            {field: 'topic', title: t('message.firstTopic'), cell: row => name(row.topic)},
            {field: 'reconsumeTimes', title: t('dead.tries'), number: true},
            {field: 'lastError', title: t('dead.lastError'), hint: t('dead.lastErrorHint'),
                value: row => row.lastError?.result, cell: lastError},
        ],
    });
}
