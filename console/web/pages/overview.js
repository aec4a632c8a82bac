// Overview: is anything wrong, and since when?

import {column, missingBrokers, momentColumn} from '../backlog/cells.js';
import {post} from '../parts/api.js';
import {toast} from '../parts/dialog.js';
import {DAY, HOUR, count, duration, rate, shortTime} from '../parts/format.js';
import {historyCard} from '../parts/history.js';
import {badge, card, empty, figures, heading, link, menu, moment, name, ready, tag, unknown} from '../parts/kit.js';
import {live} from '../parts/screen.js';
import {needs} from '../parts/session.js';
import {table} from '../parts/table.js';
import {h} from '../parts/view.js';
import {hasWord, t} from '../parts/words.js';

const TONES = {critical: 'bad', warning: 'warn'};
const SILENCES = [HOUR, 4 * HOUR, DAY, 7 * DAY];

export default function overviewPage() {
    const answer = live('/overview');
    const [problems, history] = [problemTable(), curves()];
    return [
        heading({title: t('nav.overview'), subtitle: answer.data && t('overview.size', answer.data)}),
        ready(answer, overview =>
            [missingBrokers(overview.missing), totals(overview), problems, history, failoverStrip(overview.failovers)]),
    ];
}

function totals(overview) {
    const shown = (value, format) => value === null ? unknown(overview.missing[0]?.why) : format(value);
    return figures([
        [t('column.inRate'), shown(overview.inRate, rate)],
        [t('column.outRate'), shown(overview.outRate, rate)],
        [t('overview.lag'), shown(overview.lag, count)],
        [t('overview.sendP99'), shown(overview.sendP99Millis, duration)],
        [t('overview.replicas'), count(overview.replicasUp), `/ ${overview.replicas}`],
    ]);
}

const kindOf = ({kind}) => hasWord(`problem.${kind}`) ? t(`problem.${kind}`) : t(`state.${kind}`);
const placesOf = ({group, topic, broker, replica}) => [group, topic, !group && broker, replica].filter(Boolean);
const meaningOf = problem => t(`meaning.${problem.kind}`, problem);

function valueOf({kind, value}) {
    const values = {n: Math.round(value), span: duration(value)};
    return value === null ? '' : t(hasWord(`measure.${kind}`) ? `measure.${kind}` : 'measure.messages', values);
}

const what = problem => badge(problem.silencedUntil ? 'plain' : TONES[problem.severity], kindOf(problem));

function where(problem) {
    const [first = t('nav.cluster'), ...rest] = placesOf(problem);
    return h('.inline', name(first, problem.link), rest.map(title => h('span.name.muted', {title}, `· ${title}`)));
}

function meaning(problem) {
    const {silencedUntil, silencedBy} = problem;
    return silencedUntil ? tag(t('overview.silenced', {until: shortTime(silencedUntil), user: silencedBy}))
        : name(meaningOf(problem));
}

function silenceMenu({id, silencedUntil}) {
    const item = (text, millis) => ({
        text,
        run: () => post('/silences', {id, millis}).catch(error => toast(error.message, 'bad')),
        refused: needs('operator'),
    });
    return menu(null, [
        silencedUntil && item(t('overview.endSilence'), 0),
        ...SILENCES.map(millis => item(t('overview.silenceFor', {span: duration(millis)}), millis)),
    ], {icon: 'silence', kind: 'quiet small', title: t('overview.silence')});
}

function problemTable() {
    return table({
        id: 'problems',
        title: t('overview.problems'),
        source: ['/problems'],
        key: problem => problem.id,
        href: problem => problem.link,
        footer: false,
        empty: h('.good', empty(t('overview.allFine'), t('overview.allFineHint'), {icon: 'good'})),
        command: 'mqadmin group lag',
        columns: [
            column('what', {cell: what, text: kindOf}),
            column('where', {cell: where, text: problem => placesOf(problem).join(' ')}),
            column('meaning', {cell: meaning, text: meaningOf, grow: true, minor: true}),
            momentColumn('since'),
            column('value', {cell: valueOf, text: valueOf, number: true}),
            {cell: problem => h('.actions', link(problem.link, t('overview.look')), silenceMenu(problem))},
        ].map(each => ({...each, sortable: false})),
    });
}

function curves() {
    const rates = [['in', t('backlog.in')], ['out', t('backlog.out')]];
    return historyCard({title: t('backlog.history')}, [
        {id: 'rates', title: t('backlog.rates'), format: rate, lines: rates},
        {id: 'lag', title: t('overview.lag'), lines: [['lag']]},
        {id: 'sendP99', title: t('overview.sendP99'), format: duration, axis: duration, lines: [['sendP99']]},
    ]);
}

function failoverStrip(terms) {
    const failover = ({broker, previous, leader, gapMillis, electedAt}) => h('a', {href: '/cluster'},
        h('span', h('b', broker), ` ${previous} → ${leader}`),
        h('small', moment(electedAt), ' · ', t('overview.gap', {gap: duration(gapMillis)})));
    return card({key: 'failovers', title: t('overview.failovers')}, terms.length ? h('.failovers', terms.map(failover))
        : h('p.muted', needs('viewer', 'failoverHistory') ?? t('overview.noFailovers')));
}
