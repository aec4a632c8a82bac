// What the tables of topics, groups and queues share, so that a lag looks the same wherever it stands.

import {path, query, setQuery, withQuery} from '../parts/address.js';
import {sparkline} from '../parts/curve.js';
import {bytes, count, duration, rate, time} from '../parts/format.js';
import {icon} from '../parts/icons.js';
import {age, badge, choice, link, moment, name, notice, tag, unknown} from '../parts/kit.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';

const TONES = {
    unknown: 'plain', fine: 'good', relayed: 'info', neverCommitted: 'plain',
    deadLetters: 'warn', tooSlow: 'warn', uneven: 'warn', differing: 'warn', ahead: 'warn', lost: 'warn',
    nobody: 'bad', stuck: 'bad',
};
const TREND_POINTS = 6;     // the arrow compares with a minute ago
export const SMALL_LAG = 20;    // healthy groups wobble by some messages: that fills no bar and turns no arrow

export const toneOf = state => TONES[state];
export const isTroubled = state => ['warn', 'bad'].includes(toneOf(state));
export const alarmTone = ({state}) => isTroubled(state) ? toneOf(state) : null;
export const stateBadge = state => badge(toneOf(state), t(`state.${state}`));

export const topicHref = topic => path`/topics/${topic}`;
export const groupHref = group => path`/groups/${group}`;

/** A field of a row in a format, or the dash with the row's reason. */
export const shown = (row, field, format = count) => row[field] === null ? unknown(row.why) : format(row[field]);

export const estimatedBytes = value => value ? `≈ ${bytes(value)}` : bytes(value);

/** What a reader must know before he trusts the numbers of a row. */
export const doubts = row => [
    age(row.asOf),
    row.why === 'partial' && h('span.age', {title: t('why.partial')}, icon('warn'), t('backlog.partial')),
];

/** "Normal" is said only of a topic that is nothing else. */
export const topicKinds = ({type, traits}) =>
    (type === 'normal' && traits.length > 0 ? traits : [type, ...traits]).map(kind => t(`type.${kind}`));

export function retentionText({retention}) {
    const text = retention?.millis === null ? t('keptBy.forever') : duration(retention?.millis);
    return retention?.differs ? t('keptBy.differs', {text}) : text;
}

export const retention = topic => topic.retention
    ? h('span', {title: t(`keptBy.${topic.retention.by}`)}, retentionText(topic)) : unknown('notSupported');

export const groupTags = group =>
    [group.paused && tag(t('groups.paused')), group.broadcasting && tag(t('groups.broadcasting'))];

export const lettersHref = group => withQuery('/dead-letters', {group});

/** Those that wait. RocketMQ's brokers tell only how many there are in all. */
export const deadLetters = group => shown(group, 'deadLetters',
    n => n ? link(lettersHref(group.name), count(group.deadLettersWaiting ?? n)) : '0');

export function doneIn(row) {
    if (row.lag === 0)
        return duration(0);
    return row.doneInMillis === null ? unknown(row.why ?? 'notFalling') : duration(row.doneInMillis);
}

export function missingBrokers(missing = []) {
    return missing.map(({broker, why, since}) => notice('warn', h('.row',
        h('strong', t('backlog.missing', {broker})), t(`why.${why ?? 'unknown'}`), age(since),
        h('.actions', link('/cluster', t('nav.cluster'))))));
}

export const column = (field, more) => ({field, title: t(`column.${field}`), ...more});
export const numberColumn = (field, number = count, more = {}) => column(field, {number, ...more});
export const nameColumn = (field, more) => column(field, {cell: row => row[field] && name(row[field]), ...more});

/** Only a cluster with access control knows its clients' users. */
export const userColumn = clients => clients.some(({user}) => user) && nameColumn('user');

export const momentColumn = (field, more) => numberColumn(field, time, {
    cell: row => row[field] || !row.why ? h('span.muted', moment(row[field])) : null,
    text: row => row[field] && time(row[field]),
    ...more,
});

export const stateColumn = more =>
    column('state', {cell: row => stateBadge(row.state), text: row => t(`state.${row.state}`), ...more});

export const lagTimeColumn = more => numberColumn('lagMillis', duration, {hint: t('hint.lagMillis'), ...more});

function trend(row) {
    const recent = row.trend.filter(point => point !== null).slice(-TREND_POINTS);
    const change = isTroubled(row.state) || row.lag > SMALL_LAG ? recent.at(-1) - recent[0] : 0;
    const direction = {1: 'up', [-1]: 'down'}[Math.sign(change)];
    return h('.inline.trend', {title: direction && t(`trend.${direction}`)},
        sparkline(row.trend, alarmTone(row), SMALL_LAG), direction && icon(direction));
}

export const flowColumns = lagHint => [
    numberColumn('inRate', rate, {minor: true}),
    numberColumn('outRate', rate, {minor: true}),
    numberColumn('lag', lag => lag ? h('b', count(lag)) : '0', {hint: lagHint}),
    lagTimeColumn(),
    {title: t('column.trend'), hint: t('hint.trend'), cell: trend, minor: true},
];

export const flowFigures = row => [
    [t('column.lag'), shown(row, 'lag')],
    [t('column.lagMillis'), shown(row, 'lagMillis', duration)],
    [t('column.inRate'), shown(row, 'inRate', rate)],
    [t('column.outRate'), shown(row, 'outRate', rate)],
];

/** "All | With problems", and the parameter `state` of the API that goes with it. */
export const troubleChoice = () =>
    choice([['', t('backlog.all')], ['problems', t('backlog.troubled')]], query('only'), only => setQuery({only}));
export const chosenStates = () => query('only') && Object.keys(TONES).filter(isTroubled).join(',');
