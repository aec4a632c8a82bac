// One group: why is it behind, and what helps?

import {actionButton, groupActions, stackAction} from '../backlog/actions.js';
import * as cells from '../backlog/cells.js';
import {diagnosisCard, subscriptionText} from '../backlog/diagnosis.js';
import {liveReadings, readingCards} from '../backlog/readings.js';
import {relayProgress} from '../backlog/relays.js';
import {path} from '../parts/address.js';
import {count, rate} from '../parts/format.js';
import {historyCard} from '../parts/history.js';
import {empty, figures, heading, link, menu, name, notice, ready} from '../parts/kit.js';
import {live} from '../parts/screen.js';
import {session} from '../parts/session.js';
import {command} from '../parts/table-text.js';
import {table} from '../parts/table.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';

const {column, nameColumn} = cells;

export default function groupPage({name: group}) {
    const answer = live(path`/groups/${group}`);
    const readings = liveReadings(path`/groups/${group}/queues`);
    const clients = live(path`/groups/${group}/clients`);
    const history = curves(group);
    return [
        heading({title: group, parent: ['/groups', t('groups.title')], ...(answer.data && headingOf(answer.data))}),
        ready(answer, row => [
            cells.missingBrokers(readings.data?.missing),
            diagnosisCard(row, clients.data?.rows ?? []),
            row.deadLettersWaiting > 0 && notice('warn', h('.row', t('dead.wait', {n: row.deadLettersWaiting}),
                h('.actions', link(cells.lettersHref(group), t('dead.show'))))),
            readings.data?.rows.filter(({state}) => state === 'relayed').map(({topic}) => relayProgress(topic, group)),
            figures([
                ...cells.flowFigures(row),
                [t('column.doneIn'), cells.doneIn(row)],
                [t('column.retries'), cells.shown(row, 'retries')],
                [t('column.deadLetters'), cells.deadLetters(row)],
            ]),
            ready(readings, list => readingCards(list, 'topic')),
            ready(clients, list => clientTable(group, list)),
            history,
        ]),
    ];
}

function headingOf(row) {
    const [pauseOrResume, ...others] = groupActions(row);
    return {
        beside: [cells.stateBadge(row.state), cells.groupTags(row), cells.doubts(row)],
        actions: [actionButton(pauseOrResume), menu(null, others)],
    };
}

function clientTable(group, {rows, missing}) {
    return table({
        id: 'clients',
        title: t('column.clients'),
        rows,
        sort: 'id',
        key: client => client.id,
        empty: empty(t(missing.length ? 'why.partial' : 'groups.noClients'), null, {icon: 'client'}),
        footer: rows.length > 0 && session.lacking.includes('bulkStatistics') && t('groups.oneSubscription'),
        command: command`consumerConnection -g ${group}`,
        columns: [
            nameColumn('id', {grow: true}),
            cells.userColumn(rows),
            column('address'),
            column('language', {minor: true}),
            column('version', {minor: true}),
            column('subscription', {value: subscriptionText, cell: row => name(subscriptionText(row)), grow: true}),
            cells.numberColumn('queuesHeld', count, {field: 'queues'}),
            cells.momentColumn('lastPullAt'),
            {cell: client => actionButton(stackAction(group, client.id), {kind: 'small'})},
        ],
    });
}

function curves(group) {
    const line = (series, title) => [`group:${group}:${series}`, title];
    const rates = [line('in', t('backlog.in')), line('out', t('backlog.out'))];
    return historyCard({title: t('backlog.history'), stacked: true}, [
        {id: 'lag', title: t('column.lag'), lines: [line('lag')], height: 130},
        {id: 'rates', title: t('backlog.rates'), lines: rates, format: rate, height: 110},
        {id: 'clients', title: t('column.clients'), lines: [line('clients')], steps: true, height: 80},
    ]);
}
