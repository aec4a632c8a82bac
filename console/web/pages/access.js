// Access: the brokers' users, and the rules of users and roles. What several broker groups agree on is one row.

import {column, missingBrokers, momentColumn, nameColumn} from '../backlog/cells.js';
import {path, query, withQuery} from '../parts/address.js';
import {dialog} from '../parts/dialog.js';
import {badge, button, empty, filter, heading, menu, name, notice, ready, tag} from '../parts/kit.js';
import {openPlan} from '../parts/plan.js';
import {live} from '../parts/screen.js';
import {needs} from '../parts/session.js';
import {command} from '../parts/table-text.js';
import {table} from '../parts/table.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';

/**
 * @typedef {{key: string, brokers: string[], isOwn: boolean}} Joined
 * @typedef {Joined & {name: string, userType: string, userStatus: string, roles: string[]}} User
 * @typedef {Joined & Record<'subject' | 'policyType' | 'resource' | 'decision', string>
 *     & Record<'actions' | 'sourceIps', string[]>} Rule
 * @typedef {{rows: {broker: string, name?: string, subject?: string}[], missing: object[], ownUser: ?string}} List
 */

/** @param {List} list */
function joinBrokers({rows, ownUser}) {
    /** @type {Map<string, Joined>} */
    const joined = new Map();
    for (const {broker, ...row} of rows) {
        const key = JSON.stringify(row);
        const isOwn = ownUser !== null && (row.subject ?? `User:${row.name}`) === `User:${ownUser}`;
        joined.set(key, {...row, key, isOwn, brokers: [...joined.get(key)?.brokers ?? [], broker]});
    }
    return [...joined.values()];
}

/**
 * @param {string} field
 * @param {string} title
 * @param {string} ifEmpty
 */
function listColumn(field, title, ifEmpty = '–') {
    /** @param {Record<string, string[]>} row */
    const value = row => row[field].join(', ') || ifEmpty;
    /** @param {Record<string, string[]>} row */
    const cell = row => name(value(row));
    return {field, title, value, cell};
}

/** @param {string} user */
function showConnections(user) {
    /** @param {{rows: object[], error: ?string}} list */
    const draw = ({rows, error}) => [
        error && notice('warn', h('strong', t('access.connectionsPartial')), h('p.muted', error)),
        table({
            id: 'connections', rows, sort: 'address', command: command`user connections ${user}`,
            title: t('access.connectionCount', {n: rows.length}),
            empty: empty(t(error ? 'why.partial' : 'access.noConnections'), null, {icon: 'client'}),
            columns: [column('address'), nameColumn('id', {grow: true}), column('protocol'), nameColumn('broker'),
                column('replica'), momentColumn('lastRequestAt')],
        }),
    ];
    dialog(() => ({
        title: t('access.connectionsOf', {user}), wide: true,
        body: ready(live(path`/accounts/users/${user}/connections`), draw),
    }));
}

/**
 * @param {Joined} row
 * @param {Record<string, object>} plans the arguments of each action
 * @param {object[]} first items that change nothing
 */
function actionMenu({isOwn}, plans, first = []) {
    const items = Object.entries(plans).map(([action, args]) => ({
        text: t(`action.${action}`), run: () => openPlan(action, args),
        danger: action.startsWith('delete'), refused: isOwn && t('access.ownUser'),
    }));
    return menu(null, [...first, ...items], {kind: 'quiet small'});
}

const userColumns = () => [
    {field: 'name', title: t('arg.user'), grow: true, cell: (/** @type {User} */ user) =>
        h('.inline', name(user.name), user.isOwn && tag(t('access.own')))},
    {field: 'userType', title: t('arg.userType'), cell: (/** @type {User} */ user) => t(`access.${user.userType}`)},
    {field: 'userStatus', title: t('arg.userStatus'), cell: (/** @type {User} */ {userStatus}) =>
        badge(userStatus === 'enable' ? 'good' : 'warn', t(`access.${userStatus}`))},
    listColumn('roles', t('arg.roles')),
    listColumn('brokers', t('column.broker')),
    {cell: (/** @type {User} */ row) => actionMenu(row, {
        changeUser: {user: row.name, settings: {userType: row.userType, userStatus: row.userStatus, roles: row.roles}},
        setRule: {subject: `User:${row.name}`},
        deleteUser: {user: row.name},
    }, [{text: t('access.connections'), run: () => showConnections(row.name)}])},
];

/** @param {Rule} row */
function ruleMenu(row) {
    const {subject, policyType, resource, actions, sourceIps, decision} = row;
    return actionMenu(row, {
        setRule: {subject, rule: {policyType, resource, actions, sourceIps, decision}},
        deleteRule: {subject, rule: {policyType, resource}},
    });
}

const ruleColumns = () => [
    {field: 'subject', title: t('arg.account'), cell: (/** @type {Rule} */ rule) => name(rule.subject)},
    {field: 'resource', title: t('arg.resource'), grow: true, cell: (/** @type {Rule} */ rule) =>
        h('.inline', name(rule.resource), rule.policyType === 'Default' && tag(t('access.Default')))},
    {field: 'decision', title: t('arg.decision'), cell: (/** @type {Rule} */ {decision}) =>
        badge(decision === 'Allow' ? 'good' : 'bad', t(`access.${decision}`))},
    listColumn('actions', t('arg.actions')),
    listColumn('sourceIps', t('arg.sourceIps'), t('access.anywhere')),
    listColumn('brokers', t('column.broker')),
    {cell: ruleMenu},
];

/**
 * @param {'users' | 'rules'} id
 * @param {object} options
 */
const accountTable = (id, options) =>
    ready(live(withQuery(`/accounts/${id}`, {q: query('q')})), (/** @type {List} */ list) => [
        missingBrokers(list.missing),
        table({
            id, title: t(`access.${id}`), rows: joinBrokers(list), key: (/** @type {Joined} */ row) => row.key,
            empty: empty(t(list.missing.length ? 'why.partial' : 'access.none'), null, {icon: 'access'}), ...options,
        }),
    ]);

export default function accessPage() {
    const refused = needs('admin');
    const actions = ['setRule', 'createUser']
        .map(action => button(t(`action.${action}`), () => openPlan(action), {icon: 'plus', refused}));
    return [
        heading({title: t('nav.access'), parent: null, beside: null, subtitle: t('access.subtitle'), actions}),
        refused ? notice('plain', refused) : [
            h('.row', filter(t('access.filter'))),
            accountTable('users', {sort: 'name', command: 'mqadmin user list', columns: userColumns()}),
            accountTable('rules', {sort: 'subject', command: 'mqadmin listAcl', columns: ruleColumns()}),
        ],
    ];
}
