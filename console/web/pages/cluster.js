// The broker groups: who leads, whether all follow, what a failure would cost; their members, settings and nameservers.

import {raftDrawing, roleOf, toneOf} from '../cluster/raft.js';
import {scaling} from '../cluster/scaling.js';
import {causeOf, gapOf, idOf, termsDrawing} from '../cluster/terms.js';
import {go, path, query, setQuery, withQuery} from '../parts/address.js';
import {bar} from '../parts/curve.js';
import {bytes, count, duration, exactTime, rate} from '../parts/format.js';
import {age, badge, button, card, empty, filter, heading, menu, moment, name, notice, ready, tabs, tag}
    from '../parts/kit.js';
import {openPlan} from '../parts/plan.js';
import {live, once} from '../parts/screen.js';
import {needs} from '../parts/session.js';
import {command} from '../parts/table-text.js';
import {table} from '../parts/table.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';

const TABS = {replication, failovers, members, scaling, nameservers, configuration};
const TONES = {fine: 'good', degraded: 'warn', noSpare: 'warn', noLeader: 'bad', down: 'bad'};
const MIGRATION_TONES = {none: 'plain', committed: 'good', aborted: 'warn'};
const DRAWN_MAX = 8;    // groups; a click in the table brings any other to the top

const column = (field, more) => ({field, title: t(`cluster.${field}`), ...more});
const named = field => column(field, {cell: row => row[field] && name(row[field])});
const allReplicas = brokers =>
    brokers.flatMap(group => group.replicas.map(replica => ({...replica, name: group.name})));
const noBrokers = () => card({}, empty(t('cluster.none'), t('cluster.noneHint'), {icon: 'cluster'}));

export default function clusterPage() {
    const tab = ([id, draw]) => ({id, title: t(`tab.${id}`), draw: () => ready(live('/cluster'), draw)});
    return [heading({title: t('nav.cluster')}), migrationsTable(), tabs(Object.entries(TABS).map(tab))];
}

// The table is absent unless the setting migrationTargets names a group.
function migrationsTable() {
    const rows = live('/cluster/migrations').data?.rows ?? [];
    const ofMigration = (field, more) => ({field, title: t(`migration.${field}`), ...more});
    const phaseOf = ({error, phase}) => error ? badge('bad', t('why.unreachable'))
        : badge(MIGRATION_TONES[phase] ?? 'info', t(`migration.${phase}`));
    const progressOf = ({firstPosition, position, sourceEnd}) =>
        sourceEnd > firstPosition && bar((position - firstPosition) / (sourceEnd - firstPosition));
    return rows.length > 0 && table({
        id: 'migrations', title: t('migration.title'), rows, key: row => row.address,
        columns: [
            column('name', {value: row => row.broker ?? row.address}),
            ofMigration('phase', {cell: phaseOf}),
            {cell: progressOf},
            ofMigration('messages', {number: count}),
            ofMigration('lag', {number: bytes, value: row => row.error ? null : row.sourceEnd - row.position}),
            ofMigration('step', {grow: true, value: row => row.error ?? row.step}),
            ofMigration('updatedAt', {cell: row => row.updatedAt > 0 && moment(row.updatedAt)}),
        ],
    });
}

// ---- replication ----

function replication({brokers}) {
    if (brokers.length === 0)
        return noBrokers();
    const terms = Map.groupBy(live('/cluster/failovers').data?.rows ?? [], term => term.broker);
    const rank = group => group.name === query('broker') ? 0 : group.state === 'fine' ? 2 : 1;
    const drawn = brokers.toSorted((a, b) => rank(a) - rank(b)).slice(0, DRAWN_MAX);
    return [groupsTable(brokers), owedTable(brokers), holdersTable(brokers), archivesTable(brokers),
        archivedTopicsTable(brokers), drawn.map(group => groupCard(group, terms.get(group.name)))];
}

const groupsTable = brokers => table({
    id: 'brokers', title: t('cluster.groups'), rows: brokers, key: group => group.name, command: command`cluster list`,
    open: group => setQuery({broker: group.name}),
    columns: [
        named('name'),
        column('state', {cell: ({state}) => badge(TONES[state], t(`health.${state}`))}),
        column('leader'),
        column('term', {number: true}),
        column('inStep', {number: true, cell: ({inStep, voters}) => `${inStep} / ${voters}`}),
        column('entriesRate', {number: rate}),
        column('fsyncP99Millis', {number: duration}),
        column('diskFreeBytes', {number: bytes}),
        column('fullInMillis', {number: duration, hint: t('cluster.fullInHint')}),
        column('clients', {number: true}),
    ],
});

// A broker group with an archive has no limit.
function owedTable(brokers) {
    const rows = brokers.filter(group => group.owedBytes > 0 && group.owedLimitBytes > 0);
    return rows.length > 0 && table({
        id: 'owed', title: t('cluster.owed'), rows, key: group => group.name,
        columns: [
            named('name'),
            column('owedBytes', {number: bytes}),
            {cell: group => bar(group.owedBytes / group.owedLimitBytes)},
            column('owedLimitBytes', {number: bytes}),
            column('owedFullTime', {cell: ({owedFullTime}) => owedFullTime && exactTime(owedFullTime)}),
        ],
    });
}

function holderCell({kind, group}) {
    if (!group)
        return t(`holder.${kind}`);
    return h('.inline', name(group, path`/groups/${group}`), kind === 'trial' && tag(t('holder.trial')));
}

function holdersTable(brokers) {
    const rows = brokers.flatMap(group => group.owedHolders.map(row => ({...row, name: group.name})));
    return rows.length > 0 && table({
        id: 'holders', title: t('cluster.holders'), rows, command: command`listHolders`,
        key: row => `${row.name} ${row.kind} ${row.group} ${row.topic}`,
        columns: [
            named('name'),
            column('holder', {value: row => row.group ?? t(`holder.${row.kind}`), cell: holderCell}),
            named('topic'),
            column('heldMessages', {number: count, value: row => row.messages}),
            column('owedBytes', {number: bytes, value: row => row.bytes}),
            column('giveUp', {grow: true, value: row => row.command, cell: row => name(row.command)}),
        ],
    });
}

function archivesTable(brokers) {
    const rows = brokers.filter(group => Number.isFinite(group.archiveBytes));
    return rows.length > 0 && table({
        id: 'archives', title: t('cluster.archives'), rows, key: group => group.name,
        columns: [
            named('name'),
            column('archiveBytes', {number: bytes}),
            column('archiveObjects', {number: count}),
            column('archiveWaitingBytes', {number: bytes}),
            column('archiveBackupAgeMillis', {number: duration}),
            column('archiveRequests', {number: count, minor: true}),
            column('archiveRequestFailures', {number: count, minor: true}),
            column('archiveCacheHits', {number: count, minor: true}),
            column('archiveCacheMisses', {number: count, minor: true}),
        ],
    });
}

function archivedTopicsTable(brokers) {
    const rows = brokers.flatMap(group => group.archiveLargestTopics.map(row => ({...row, name: group.name})));
    return rows.length > 0 && table({
        id: 'archivedTopics', title: t('cluster.archivedTopics'), rows, key: row => `${row.name} ${row.topic}`,
        columns: [named('name'), named('topic'), column('archiveBytes', {number: bytes, value: row => row.bytes})],
    });
}

function meaning({state, spare, voters, inStep, raft}) {
    if (state === 'down' || state === 'noLeader')
        return badge('bad', t(`cost.${state}`, {majority: Math.floor(voters / 2) + 1, voters}));
    if (!raft)
        return null;
    return spare > 0 ? badge(inStep < voters ? 'warn' : 'good', t('cost.spare', {spare}))
        : badge('warn', t('cost.noSpare'));
}

const canLead = ({up, role, joined}) => up && role === 'follower' && joined !== false;

function handOver(group, to) {
    const possible = group.leader && (to ? canLead(to) : group.replicas.some(canLead));
    return {
        text: t(to ? 'cluster.makeLeader' : 'action.handOver'),
        run: () => openPlan('handOver', {broker: group.name, to: to?.id}),
        refused: !group.raft ? t('why.notSupported') : needs('operator') ?? (!possible && t('cluster.noSuccessor')),
    };
}

function groupActions(group) {
    const {text, run, refused} = handOver(group);
    const writing = group.writable === false ? 'resumeWriting' : 'stopWriting';
    return [
        button(text, run, {refused}),
        button(t(`action.${writing}`), () => openPlan(writing, {broker: group.name}), {refused: needs('operator')}),
    ];
}

const replicaMenu = (group, replica) => menu(null, [...replica.role === 'standby' ? [] : [handOver(group, replica)], {
    text: t('tab.configuration'),
    run: () => go(withQuery('/cluster', {tab: 'configuration', replica: replica.address})),
    refused: !replica.up && t('why.unreachable'),
}], {kind: 'quiet small'});

function groupCard(group, terms) {
    const {term, leader, leadsSince, replicas} = group;
    const beside = [
        meaning(group),
        group.writable === false && tag(t('cluster.notWritable')),
        leader && leadsSince
            && h('span.muted', t('cluster.leads', {term, leader, time: duration(Date.now() - leadsSince)})),
        age(Math.max(...replicas.map(replica => replica.answeredAt))),
    ];
    return card({key: `group ${group.name}`, title: group.name, beside, actions: groupActions(group), flush: true},
        replicas.filter(replica => replica.damaged).map(({id, damaged}) => notice('bad', `${id}: ${damaged}`)),
        group.raft ? raftDrawing(group, replica => replicaMenu(group, replica))
            : notice('plain', t(group.state === 'down' ? 'why.unreachable' : 'cluster.noRaft')),
        terms && termsDrawing(group, terms));
}

// ---- the other tabs ----

function failovers() {
    const ofTerm = (field, more) => ({field, title: t(`terms.${field}`), ...more});
    return ready(live('/cluster/failovers'), ({rows}) => table({
        id: 'failovers', title: t('terms.title'), rows: rows.filter(term => term.previous), key: idOf,
        command: command`raftStatus -H`,
        href: term => withQuery('/cluster', {broker: term.broker, term: idOf(term)}),
        empty: empty(t('terms.none'), needs('viewer', 'failoverHistory'), {icon: 'cluster'}),
        columns: [
            ofTerm('electedAt',
                {cell: term => h('time', exactTime(term.electedAt)), text: term => exactTime(term.electedAt)}),
            {field: 'broker', title: t('cluster.name'), cell: term => name(term.broker)},
            ofTerm('term', {number: true}),
            ofTerm('leader', {value: term => `${term.previous} → ${term.leader}`}),
            ofTerm('cause', {value: causeOf}),
            ofTerm('gapMillis', {number: true, cell: gapOf}),
            ofTerm('parked', {number: true}),
            ofTerm('refused', {number: true}),
        ],
    }));
}

function members({brokers}) {
    const index = field => ({field, title: t(`raft.${field}`), number: count});
    const rows = allReplicas(brokers);
    const ifAny = columns => columns.filter(({field}) => rows.some(row => row[field] !== null));
    return table({
        id: 'members', title: t('tab.members'), rows, key: row => `${row.name} ${row.id}`,
        command: command`raftStatus -D`, footer: t('cluster.membersHint'),
        columns: [
            named('name'), column('id'),
            column('role', {value: roleOf, cell: row => badge(toneOf(row), roleOf(row))}),
            ...ifAny([named('zone'), column('lagMillis', {number: duration}), column('lagBytes', {number: bytes})]),
            named('address'),
            column('version', {minor: true}),
            ...ifAny([column('clusterId', {minor: true})]),
            column('startedAt', {minor: true, cell: row => row.startedAt && moment(row.startedAt)}),
            ...['ledgerBeginIndex', 'appliedIndex', 'committedIndex', 'ledgerEndIndex'].map(index),
            column('logBytes', {number: bytes}),
            column('diskFreeBytes', {number: bytes}),
        ],
    });
}

function nameservers(cluster) {
    const state = ({up}) => t(up ? 'health.fine' : 'replica.down');
    return table({
        id: 'nameservers', title: t('tab.nameservers'), rows: cluster.nameservers, key: row => row.address,
        columns: [
            named('address'),
            column('state', {value: state, cell: row => badge(row.up ? 'good' : 'bad', state(row))}),
            column('answeredAt', {cell: row => moment(row.answeredAt)}),
            {field: 'brokers', title: t('cluster.groups'), number: true},
        ],
    });
}

function configuration({brokers}) {
    const replicas = allReplicas(brokers).filter(replica => replica.up);
    const chosen = replicas.find(({address}) => address === query('replica')) ?? replicas[0];
    if (!chosen)
        return noBrokers();
    const picker = h('select',
        {'aria-label': t('cluster.id'), onchange: event => setQuery({replica: event.target.value})},
        replicas.map(replica => h('option',
            {key: replica.address, value: replica.address, selected: replica === chosen},
            `${replica.name} · ${replica.id}`)));
    const matches = row => `${row.name} ${row.value}`.toLowerCase().includes(query('q').toLowerCase());
    return [
        h('.row', picker, filter(t('keys.filter'))),
        ready(once(path`/cluster/${chosen.name}/settings?address=${chosen.address}`), ({rows}) => table({
            id: 'configuration', title: chosen.address, rows: rows.filter(matches), key: row => row.name, sort: 'name',
            command: command`getBrokerConfig -b ${chosen.address}`,
            columns: [
                {field: 'name', title: t('column.setting'), grow: true},
                {field: 'value', title: t('column.value'), cell: row => h('code', row.value)},
            ],
        })),
    ];
}
