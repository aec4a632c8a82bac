// The search field and what it finds: shared by the page Messages, a topic's tab, and the dead letters of a group.

import {path, query, setQuery, withQuery} from '../parts/address.js';
import {bar} from '../parts/curve.js';
import {dialog} from '../parts/dialog.js';
import {SECOND, bytes, count, exactTime, shortTime, time} from '../parts/format.js';
import {icon} from '../parts/icons.js';
import {
    badge, button, card, empty, facts, failure, field as labelled, loading, name, notice, ready, tag as tagged,
    unknown,
} from '../parts/kit.js';
import {openPlan} from '../parts/plan.js';
import {once, redraw, remember} from '../parts/screen.js';
import {needs, session} from '../parts/session.js';
import {command, shellWord} from '../parts/table-text.js';
import {table} from '../parts/table.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';
import {fromBase64, hex} from './body.js';
import {Search} from './search.js';
import {OFFSETS_SHOWN, periodOf, queueTerms, readTerms, withOffsets, withPhraseAsText, withRange} from './terms.js';

const BARS = 48;
const CHARACTERS_BEFORE_MATCH = 14;
const SUGGESTED_TOPICS = 200;
const DEAD_PREFIX = '%DLQ%';
const ALL_TOPICS = '*';
const TIMER_TOPICS = ['rmq_sys_wheel_timer', 'SCHEDULE_TOPIC_XXXX'];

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

/**
 * draw(search) for the words in the address, together with the parameters that the page has `fixed`. In a topic, a
 * phrase that is no id or key is then looked for in bodies and properties.
 */
export function searching({source = '/messages', fixed, tails}, draw) {
    const {parameters, phrase, wrong} = readTerms(query('q'));
    if (wrong)
        return notice('warn', t('find.wrongTerm', {word: wrong}));
    if (parameters.from > parameters.to)
        return notice('warn', t('find.reversed', {from: time(parameters.from), to: time(parameters.to)}));
    const all = {...parameters, ...fixed};
    // The brokers' index has the sender's bytes, so a key in another charset is found only by reading a topic.
    if (!all.topic && (!all.key || (all.charset && /\P{ASCII}/u.test(all.key))))
        return topicChooser(t('find.needsTopic'));
    if ((all.text || all.field) && !session.seesBodies)
        return notice('warn', t('find.needsBodies'));
    const begin = asked => remember(`search ${round} ${tails} ${all.topic} ${asked.key} ${query('q')}`,
        () => new Search(source, asked, tails), old => old.end());
    const {key, ...others} = all;
    const mayBeText = Boolean(phrase) && !all.text && session.seesBodies;
    const byKey = begin(all);
    const hasNoKey = mayBeText && !tails && byKey.page && !byKey.page.next && !byKey.page.why
        && byKey.rows.length === 0;
    const search = hasNoKey && all.topic ? begin({...others, text: key}) : byKey;
    const asText = () => setQuery({q: withPhraseAsText(query('q'))});
    return [
        search.error && failure(search.error),
        missingNotice(search.missing),
        search.page?.why === 'capped' && notice('warn', t('find.capped')),
        hasNoKey && !all.topic && topicChooser(t('find.noKey', {phrase})),
        mayBeText && all.topic && search === byKey && (tails || byKey.rows.length > 0) && notice('plain', h('.row.offer',
            t('find.byKey'), h('.actions', button(t('find.inBodies'), asText, {kind: 'small'})))),
        search.page ? draw(search) : !search.error && loading(),
    ];
}

// Bodies are searched topic by topic. Those with the newest messages are suggested.
function topicChooser(text) {
    const topics = once(withQuery('/topics', {sort: '-lastMessageAt', fields: 'messages', limit: SUGGESTED_TOPICS}));
    const choose = topic => setQuery({q: `topic:${topic} ${query('q')}`});
    const onsubmit = event => {
        event.preventDefault();
        choose(event.currentTarget.elements.topic.value.trim());
    };
    return notice('info', h('form.row.offer.topic-chooser', {onsubmit}, text, h('.actions',
        h('input', {name: 'topic', list: 'topics', required: true, autocomplete: 'off', spellcheck: 'false',
            placeholder: t('column.topic'), 'aria-label': t('column.topic')}),
        h('datalist', {id: 'topics'}, topics.data?.rows.map(row => h('option', {value: row.name}))),
        button(t('find.inTopic'), null, {submit: true}), button(t('find.inAllTopics'), () => choose(ALL_TOPICS)))));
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

const addressOf = (row, {charset}) => withQuery(path`/messages/${row.offsetMsgId}`, {charset});

const previewOf = ({preview, previewBase64}) => preview ?? (previewBase64 && hex(fromBase64(previewBase64)));

// Ids of one sender differ at their end.
export const shortId = id => id.length > 18 ? `${id.slice(0, 4)}…${id.slice(-12)}` : id;

// The server's excerpt has the match in its middle, which a narrow column would cut off.
function excerptCell(excerpt, {text, field}) {
    const wanted = text ?? field.slice(field.indexOf('=') + 1).trim();
    const lower = letters => letters.replace(/[A-Z]+/g, run => run.toLowerCase());
    const at = wanted ? lower(excerpt).indexOf(lower(wanted)) : -1;
    if (at < 0)
        return h('code.muted', excerpt);
    const before = [...excerpt.slice(0, at)];
    return h('code.muted', before.length > CHARACTERS_BEFORE_MATCH && '…',
        before.slice(-CHARACTERS_BEFORE_MATCH).join(''),
        h('mark', excerpt.slice(at, at + wanted.length)), excerpt.slice(at + wanted.length));
}

// A narrow window keeps what was asked for: the match, or else the ids.
function columnsOf(parameters, more) {
    const inBodies = Boolean(parameters.text ?? parameters.field);
    const label = (field, title) => ({field, title, cell: row => name(row[field])});
    const queueOf = row => `${row.brokerName} / ${row.queueId}`;
    const content = row => !session.seesBodies ? unknown('noBodies')
        : row.excerpt ? excerptCell(row.excerpt, parameters) : h('code.muted', previewOf(row));
    const others = [
        {field: 'msgId', title: t('message.id'),
            cell: row => h('a.mono', {href: addressOf(row, parameters), title: row.msgId}, shortId(row.msgId))},
        (parameters.topic ?? ALL_TOPICS) === ALL_TOPICS && {...label('storedIn', t('column.topic')), minor: false},
        label('tags', t('message.tag')),
        label('keys', t('message.keys')),
        ...more ?? [{field: 'size', title: t('message.size'), number: bytes, minor: true}],
    ];
    return [
        {field: 'storeTimestamp', title: t('message.stored'), text: row => exactTime(row.storeTimestamp),
            cell: row => h('.inline', h('time', stamp(row.storeTimestamp)),
                TIMER_TOPICS.includes(row.storedIn) && tagged(t('message.isTimer')))},
        {field: 'queueId', title: t('column.queueId'), value: queueOf, cell: row => name(queueOf(row)),
            minor: inBodies},
        {field: 'queueOffset', title: t('message.offset'), number: true, minor: inBodies},
        ...others.filter(Boolean).map(column => ({minor: inBodies, ...column})),
        {field: 'preview', title: t(inBodies ? 'message.match' : 'message.firstBytes'), grow: true, minor: !inBodies,
            sortable: false, value: row => row.excerpt ?? previewOf(row), cell: content},
    ];
}

function passedOverText({passedOver}) {
    return Object.entries(passedOver).filter(([, n]) => n > 0).map(([cause, n]) => t(`passedOver.${cause}`, {n}))
        .join(' · ');
}

function progress(search) {
    const {page: {method, left, next}, covered, skipped, running} = search;
    const bodies = passedOverText(search);
    const passedOver = bodies && h('span.toned.warn', t('find.passedOver', {bodies}));
    if (search.tails)
        return h('.row', badge('good', t('shell.live')),
            t(skipped ? 'find.tailSkipped' : 'find.tailing', {n: skipped}), passedOver);
    return h('.row.progress', bar(next ? covered / (covered + Math.max(left, 1)) : 1),
        t(next && left === 0 ? 'find.mayBeMore'
            : method === 'scan' && search.isComplete ? 'find.searchedAll' : `covered.${method}`,
            {covered, total: covered + left}),
        passedOver,
        next && h('.actions', running ? button(t('find.stop'), () => search.stop(), {kind: 'small', icon: 'pause'})
            : button(t('find.goOn'), () => search.goOn(), {kind: 'small', icon: 'play'})));
}

function nothingFound(search) {
    const {parameters, page, tails, running, covered, withoutField} = search;
    const {topic, key, text, field, sql, tag, broker, queueId, minOffset, maxOffset, from, to} = parameters;
    if (page.why === 'noSuchTopic')
        return empty(t('find.noSuchTopic'), topic);
    if (tails)
        return empty(t('find.waiting'), null, {icon: 'messages'});
    if (running)
        return empty(t('find.running'));
    const range = `${from ? time(from) : '…'} – ${to ? time(to) : t('life.now')}`;
    const bodies = passedOverText(search);
    const checks = [page.next && 'stopped', key && 'key', text && 'text', field && 'field', sql && 'sql', tag && 'tag',
        minOffset >= 0 && 'offset', (from || to) && 'clock', 'parked', 'expired'];
    return [
        empty(t(search.isComplete ? 'find.nothing' : 'find.nothingYet')),
        h('.columns.nothing',
            h('div', h('h3', t('find.searched')), facts([
                [t('column.topic'), topic && topic !== ALL_TOPICS ? topic : t('find.allTopics')],
                key && [t('find.idOrKey'), h('code', key)],
                ...Object.entries({text, field, sql})
                    .map(([code, value]) => value && [t(`find.${code}`), h('code', value)]),
                tag && [t('message.tag'), tag],
                broker && [t('column.broker'), broker],
                queueId >= 0 && [t('column.queueId'), queueId],
                minOffset >= 0 && [t('message.offset'), [...new Set([minOffset, maxOffset])].map(count).join(' – ')],
                [t('message.stored'), from || to ? range : t('find.anyTime')],
                page.method === 'scan' && [t('column.messages'), count(covered)],
                bodies && [t('find.notSearched'), bodies],
                withoutField > 0 && [t('find.withoutField'), count(withoutField)],
            ])),
            h('div', h('h3', t('find.check')),
                h('ul', checks.filter(Boolean).map(code => h('li', t(`check.${code}`)))))),
    ];
}

// The command takes no offsets.
function commandOf({topic, key, text, field, sql, tag, broker, queueId, minOffset, from, to, charset}) {
    const named = {key, text, field, sql, tag, brokerName: broker, queueId, since: from, until: to, charset};
    const options = Object.entries(named)
        .filter(([, value]) => value !== undefined).map(([option, value]) => `--${option} ${shellWord(value)}`);
    const verb = topic && topic !== ALL_TOPICS ? command`message find ${topic}` : command`message find --all-topics`;
    return minOffset === undefined && [verb, ...options].join(' ');
}

function offsetPager({minOffset, maxOffset}) {
    const turn = (text, refused, ...range) =>
        button(text, () => setQuery({q: withOffsets(query('q'), ...range)}), {refused});
    return minOffset >= 0 && [
        turn(t('find.earlier'), minOffset === 0 && t('find.atStart'),
            Math.max(0, minOffset - OFFSETS_SHOWN), minOffset - 1),
        turn(t('find.later'), null, maxOffset + 1),
    ];
}

function exportButton(search, text, rows) {
    const running = search.exported && t('find.exporting', {n: search.exported.length});
    return button(running || text, () => search.save(rows),
        {icon: 'download', refused: running || (!session.seesBodies && t('why.noBodies'))});
}

/** Dead letters go back to their group alone, or are discarded; any other message is sent again to its topic. */
export function resendButtons(rows) {
    const [{storedIn}] = rows, ids = rows.map(row => row.offsetMsgId);
    const options = reason => ({icon: 'send', refused: needs('operator') || reason});
    if (storedIn.startsWith(DEAD_PREFIX) && rows.every(row => row.storedIn === storedIn)) {
        const group = storedIn.slice(DEAD_PREFIX.length);
        // Whoever picks only letters that no longer wait means to resend them again. The preview warns of that.
        const again = rows.every(({state}) => state === 'resent' || state === 'discarded') || undefined;
        const open = (action, more) => () => openPlan(action, {group, ids, ...more}, {onApplied: searchAgain});
        return [button(t('dead.resend'), open('resendDeadLetters', {again}), options()),
            button(t('dead.discard'), open('discardDeadLetters'), {refused: needs('admin')})];
    }
    return button(t('action.sendAgain'), () => openPlan('sendAgain', {id: ids[0]}, {onApplied: searchAgain}),
        options(rows.length > 1 ? t('find.oneAtATime') : storedIn !== rows[0].topic && t('message.isRetry')));
}

// A replay takes the conditions of the search, so it also covers hits that are not shown yet. It takes no offsets.
function replayButton({parameters, page, tails}) {
    const {topic, key, minOffset} = parameters;
    const why = !topic || topic === ALL_TOPICS ? t('find.replayInTopic') : minOffset >= 0 && t('find.replayByKey');
    const args = () => page.method === 'offsetId' ? {topic, id: key} : {...parameters, period: periodOf(query('q'))};
    return !tails && !topic?.startsWith(DEAD_PREFIX) && button(t('action.replayMessages'),
        () => openPlan('replayMessages', args()), {icon: 'undo', refused: needs('operator') || why});
}

// The progress stands above the rows, so that new hits do not push Stop out of sight.
export function messageTable(search, {columns, actions} = {}) {
    const {rows, parameters, page, tails} = search;
    const exportAll = exportButton(search, t(tails ? 'find.exportShown' : 'find.exportAll'), tails ? rows : undefined);
    return table({
        id: 'messages', title: t('find.found', {n: rows.length}), rows, key: row => row.offsetMsgId,
        href: row => addressOf(row, parameters),
        sort: parameters.minOffset >= 0 && !page.next ? 'queueOffset' : '-storeTimestamp',
        columns: columnsOf(parameters, columns), command: commandOf(parameters),
        selection: ticked => [resendButtons(ticked), exportButton(search, t('find.exportSelected'), ticked)],
        actions: [offsetPager(parameters), rows.length > 0 && [actions, replayButton(search), exportAll]],
        above: () => page.why !== 'noSuchTopic' && h('.search-status', progress(search)), empty: nothingFound(search),
    });
}

function askForOffset(topic) {
    const number = (id, title, value) =>
        labelled(title, h('input', {name: id, type: 'number', min: 0, required: true, value}));
    const {parameters: now = {}} = readTerms(query('q'));
    dialog(close => ({
        title: t('find.toOffset'),
        body: ready(once(path`/topics/${topic}`), ({brokers}) => [
            labelled(t('column.broker'), h('select', {name: 'broker'},
                brokers.map(broker => h('option', {value: broker, selected: broker === now.broker}, broker)))),
            h('.form-pair', number('queueId', t('column.queueId'), now.queueId ?? 0),
                number('offset', t('message.offset'))),
        ]),
        actions: [button(t('plan.cancel'), close), button(t('find.show'), null, {kind: 'primary', submit: true})],
        onsubmit: ({broker, queueId, offset}) => {
            setQuery({q: broker && queueTerms(broker, Number(queueId), Number(offset)), tail: null});
            close();
        },
    }));
}

/** The tab Messages of a topic. */
export function topicMessages(topic) {
    const tails = Boolean(query('tail'));
    const toggle = button(t(tails ? 'find.stopTail' : 'find.tail'), () => setQuery({tail: tails ? null : 1}),
        {icon: tails ? 'pause' : 'play'});
    return [
        searchField(t('find.hintInTopic'), button(t('find.toOffset'), () => askForOffset(topic)), toggle),
        searching({fixed: {topic}, tails}, messageTable),
    ];
}
