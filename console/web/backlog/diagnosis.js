// Why a group is behind and what helps: the server's diagnosis in words, its evidence, and a button for each cure.

import {path} from '../parts/address.js';
import {count, duration, rate} from '../parts/format.js';
import {icon} from '../parts/icons.js';
import {facts, moment, name, unknown} from '../parts/kit.js';
import {steady} from '../parts/screen.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';
import {actionButton, cureAction} from './actions.js';
import {toneOf, topicHref} from './cells.js';
import {oldestOf} from './evidence.js';

function valuesOf(diagnosis) {
    const {queue, inRate, outRate, doneInMillis} = diagnosis;
    return {...queue, ...diagnosis, inRate: rate(inRate), outRate: rate(outRate), doneIn: duration(doneInMillis)};
}

export const headline = diagnosis => t(`cause.${diagnosis.cause}`, valuesOf(diagnosis));

export function diagnosisCard({name: group, diagnosis}, clients) {
    const {state, cause, cures} = diagnosis;
    return cause !== 'none' && !['fine', 'relayed'].includes(state) && h('section.diagnosis.card', {class: toneOf(state)},
        h('.finding',
            h('h2', icon(toneOf(state)), headline(diagnosis)),
            h('p', t(`explain.${cause}`, valuesOf(diagnosis))),
            facts([
                ...state === 'differing' ? subscriptionsOf(clients) : [],
                ...state !== 'differing' || diagnosis.since ? evidence(diagnosis) : [],
            ])),
        cures.length > 0 && h('.cures',
            h('h3', t('diagnosis.cures')),
            cures.map(cure => cureRow(cure, cureAction(cure, group, diagnosis), diagnosis))));
}

// Some cures are outside the console, such as starting a client: they have no button.
const cureRow = (cure, action, diagnosis) =>
    h('.cure', {key: cure}, h('p', t(`cure.${cure}`, diagnosis)), action && actionButton(action));

export const subscriptionText = ({subscriptions}) => subscriptions.filter(({topic}) => !topic.startsWith('%RETRY%'))
    .map(({topic, expression}) => `${topic}: ${expression}`).sort().join(', ');

const subscriptionsOf = clients => clients.map(client => [client.id, h('code', subscriptionText(client))]);

function evidence({state, topic, queue, since}) {
    const isAbout = (...states) => queue && states.includes(state);
    const client = queue?.client ? h('strong', queue.client) : unknown('noPull');
    const message = state === 'lost' ? null : steady('oldest', oldestOf(topic, queue)).data?.first;
    return [
        isAbout('stuck') && message?.shardingKey && [t('diagnosis.blockedKey'), h('strong', name(message.shardingKey))],
        isAbout('stuck', 'uneven', 'tooSlow') && [t('column.client'), client],
        isAbout('nobody') && [t('diagnosis.lastClient'), client],
        isAbout('nobody') && [t('column.lastPullAt'), moment(queue.lastPullAt)],
        topic && [t('column.topic'), name(topic, topicHref(topic))],
        isAbout('stuck', 'uneven', 'lost', 'ahead') && [t('column.queueId'), t('diagnosis.queue', queue)],
        queue?.diff > 0 && state !== 'lost' && (message || queue.oldestOffset !== null)
            && [t(state === 'stuck' ? 'diagnosis.unfinished' : 'diagnosis.oldest'), oldestMessage(message, queue)],
        since && [t('column.since'), moment(since)],
    ];
}

function oldestMessage(message, queue) {
    if (!message)
        return t('diagnosis.offset', {offset: count(queue.oldestOffset)});
    return [
        h('.mono', name(message.id || message.offsetId, path`/messages/${message.offsetId}`)),
        h('.row.muted',
            message.keys && name(t('diagnosis.key', message)),
            message.tags && name(t('diagnosis.tag', message)),
            moment(message.storedAt)),
    ];
}
