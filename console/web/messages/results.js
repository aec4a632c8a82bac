// The search field and what it finds: shared by the page Messages, a topic's tab, and the dead letters of a group.

import {path, query, setQuery} from '../parts/address.js';
import {bar} from '../parts/curve.js';
import {SECOND, bytes, exactTime, shortTime, time} from '../parts/format.js';
import {icon} from '../parts/icons.js';
import {badge, button, card, empty, facts, failure, loading, name, notice, unknown} from '../parts/kit.js';
import {openPlan} from '../parts/plan.js';
import {redraw, remember} from '../parts/screen.js';
import {needs, session} from '../parts/session.js';
import {command} from '../parts/table-text.js';
import {table} from '../parts/table.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';
import {hex} from './body.js';
import {fromBase64, labelOf, readGbk} from './charset.js';
import {Search} from './search.js';
import {readTerms, withRange} from './terms.js';

const BARS = 48;
const DEAD_PREFIX = '%DLQ%';

let round = 0;

/** The same words are searched once more. */
export function searchAgain() {
    round++;
    redraw();
}

export function searchField(placeholder, ...actions) {
    const onsubmit = event => {
        event.preventDefault();
        setQuery({q: event.currentTarget.elements.q.value.trim()});
        searchAgain();
    };
    return h('form.message-search', {role: 'search', onsubmit},
        h('label.filter', icon('search'), h('input', {
            type: 'search', name: 'q', value: query('q'), placeholder, 'aria-label': placeholder, spellcheck: 'false',
        })),
        button(t('shell.search'), null, {kind: 'primary', submit: true}), actions);
}

/** draw(search) for the words in the address, together with the parameters that the page has `fixed`. */
export function searching({source = '/messages', fixed, tails}, draw) {
    const {parameters, wrong} = readTerms(query('q'));
    if (wrong)
        return notice('warn', t('find.wrongTerm', {word: wrong}));
    const all = {...parameters, ...fixed};
    if (!all.topic && !all.key)
        return notice('warn', t('find.needsTopic'));
    const search = remember(`search ${round} ${tails} ${all.topic} ${query('q')}`,
        () => new Search(source, all, tails), old => old.end());
    return [
        search.error && failure(search.error),
        missingNotice(search.missing),
        search.page?.why === 'capped' && notice('warn', t('find.capped')),
        search.page ? draw(search) : !search.error && loading(),
    ];
}

export function missingNotice(missing) {
    const details = new Map(missing.map(({broker, detail}) => [broker, detail]));
    return details.size > 0 && notice('warn', h('strong', t('find.partial', {brokers: [...details.keys()].join(', ')})),
        [...details.values()].map(detail => h('p.muted', detail)));
}

// ---- hits over time ----

export function hitsCard({rows}) {
    if (rows.length < 2)
        return null;
    const times = rows.map(row => row.storeTimestamp);
    const last = Math.max(...times), span = Math.ceil((last - Math.min(...times) + 1) / (BARS - 1));
    const startOf = index => (Math.floor(last / span) - BARS + 1 + index) * span;
    const hits = Map.groupBy(times, at => at - at % span);
    const most = Math.max(...[...hits.values()].map(list => list.length));
    const column = (_, index) => {
        const from = startOf(index), n = hits.get(from)?.length ?? 0;
        const onclick = () => setQuery({q: withRange(query('q'), from, from + span - 1)});
        const title = t('find.bar', {n, time: stamp(from)});
        return h('button', {type: 'button', disabled: !n, tabindex: -1, title, onclick},
            h('i', {style: {height: `${100 * n / most}%`}}));
    };
    const label = span < SECOND ? stamp : shortTime;
    return card({key: 'hits', title: t('find.overTime'), beside: h('small', t('find.overTimeHint', {n: rows.length}))},
        h('figure.hits', h('small', most), h('.hits-bars', Array.from({length: BARS}, column)),
            h('figcaption', [0, BARS / 2, BARS].map(index => h('time', label(startOf(index)))))));
}

// ---- the table ----

/** With milliseconds, and without the date if that is today's. */
export const stamp = ms => shortTime(ms) + exactTime(ms).slice(19);

const addressOf = row => path`/messages/${row.offsetMsgId}`;

function previewOf({preview, previewBase64, size}) {
    const data = previewBase64 && fromBase64(previewBase64);
    return data ? readGbk(data, data.length < size)?.text ?? hex(data) : preview;
}

// Ids of one sender differ at their end.
const shortId = id => id.length > 18 ? `${id.slice(0, 4)}…${id.slice(-12)}` : id;

function columnsOf(showsTopic, more) {
    const label = (field, title) => ({field, title, value: row => labelOf(row, field),
        cell: row => name(labelOf(row, field))});
    return [
        {field: 'storeTimestamp', title: t('message.stored'), text: row => exactTime(row.storeTimestamp),
            cell: row => h('time', stamp(row.storeTimestamp))},
        {field: 'msgId', title: t('message.id'),
            cell: row => h('a.mono', {href: addressOf(row), title: row.msgId}, shortId(row.msgId))},
        showsTopic && label('storedIn', t('column.topic')),
        label('tags', t('message.tag')),
        label('keys', t('message.keys')),
        ...more ?? [{field: 'size', title: t('message.size'), number: bytes}],
        {field: 'preview', title: t('message.firstBytes'), grow: true, minor: true, sortable: false, value: previewOf,
            cell: row => session.seesBodies ? h('code.muted', previewOf(row)) : unknown('noBodies')},
    ];
}

function progress(search) {
    const {page: {method, left, next, budget}, covered, skipped, busy} = search;
    if (search.tails)
        return h('.row', badge('good', t('shell.live')),
            t(skipped ? 'find.tailSkipped' : 'find.tailing', {n: skipped}));
    return h('.row.progress', bar(next ? covered / (covered + left) : 1),
        t(`covered.${method}`, {covered, total: covered + left}),
        next && h('.actions', t('find.budget', {budget}),
            button(t('find.goOn'), () => search.goOn(), {kind: 'small', refused: busy && t('shell.loading')})));
}

function nothingFound({parameters: {topic, key, tag, broker, queueId, from, to}, page, tails}) {
    if (page.why === 'noSuchTopic')
        return empty(t('find.noSuchTopic'), topic);
    if (tails)
        return empty(t('find.waiting'), null, {icon: 'messages'});
    const range = `${from ? time(from) : '…'} – ${to ? time(to) : t('life.now')}`;
    const checks = [page.next && 'budget', key && 'key', tag && 'tag', (from || to) && 'clock', 'parked', 'expired'];
    return [
        empty(t(page.complete ? 'find.nothing' : 'find.nothingYet')),
        h('.columns.nothing',
            h('div', h('h3', t('find.searched')), facts([
                [t('column.topic'), topic ?? t('find.allTopics')],
                key && [t('find.idOrKey'), h('code', key)],
                tag && [t('message.tag'), tag],
                broker && [t('column.broker'), broker],
                queueId >= 0 && [t('column.queueId'), queueId],
                [t('message.stored'), from || to ? range : t('find.anyTime')],
            ])),
            h('div', h('h3', t('find.check')),
                h('ul', checks.filter(Boolean).map(code => h('li', t(`check.${code}`)))))),
    ];
}

function commandOf({topic, key, tag = '*', from = 0, to}) {
    const verb = topic
        && (key ? command`queryMsgByKey -t ${topic} -k ${key}` : command`printMsg -t ${topic} -s ${tag}`);
    return verb && [verb, from && `-b ${from}`, to && `-e ${to}`].filter(Boolean).join(' ');
}

function exportButton(search, text, rows) {
    const running = search.exported && t('find.exporting', {n: search.exported.length});
    return button(running || text, () => search.save(rows),
        {icon: 'download', refused: running || (!session.seesBodies && t('why.noBodies'))});
}

/** Dead letters go back to their group alone; any other message is sent again to its topic. */
export function resendButton(rows) {
    const [{storedIn}] = rows, ids = rows.map(row => row.offsetMsgId);
    const options = reason => ({icon: 'send', refused: needs('operator') || reason});
    if (storedIn.startsWith(DEAD_PREFIX) && rows.every(row => row.storedIn === storedIn)) {
        const group = storedIn.slice(DEAD_PREFIX.length);
        return button(t('dead.resend'), () => openPlan('resendDeadLetters', {group, ids}), options());
    }
    return button(t('action.sendAgain'), () => openPlan('sendAgain', {id: ids[0]}, {onApplied: searchAgain}),
        options(rows.length > 1 ? t('find.oneAtATime') : storedIn !== rows[0].topic && t('message.isRetry')));
}

export function messageTable(search, {columns, actions} = {}) {
    const {rows, parameters} = search;
    return table({
        id: 'messages', title: t('find.found', {n: rows.length}), rows, key: row => row.offsetMsgId, href: addressOf,
        sort: '-storeTimestamp', columns: columnsOf(!parameters.topic, columns), command: commandOf(parameters),
        selection: ticked => [resendButton(ticked), exportButton(search, t('find.exportSelected'), ticked)],
        actions: rows.length > 0 && [actions, exportButton(search, t('find.exportAll'))],
        empty: nothingFound(search), footer: search.page.why !== 'noSuchTopic' && progress(search),
    });
}

/** The tab Messages of a topic. */
export function topicMessages(topic) {
    const tails = Boolean(query('tail'));
    const toggle = button(t(tails ? 'find.stopTail' : 'find.tail'), () => setQuery({tail: tails ? null : 1}),
        {icon: tails ? 'pause' : 'play'});
    return [searchField(t('find.hintInTopic'), toggle), searching({fixed: {topic}, tails}, messageTable)];
}
