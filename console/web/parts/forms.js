// What each action of console/plans/actions.c asks for before its preview. An action without a form asks nothing.
//
// A form is {fields(args), read(values, args)}: the inputs, drawn again and again like a page, and the arguments that
// their values make; without `read` each value is the argument of its name. Its comment names what the page gives.
// Both also get those first arguments as their last parameter. `labels` renames them.

import {path} from './address.js';
import {Problem, get} from './api.js';
import {download, toast} from './dialog.js';
import {HOUR, parseTime, time} from './format.js';
import {button, facts, field, ready} from './kit.js';
import {once} from './screen.js';
import {h} from './view.js';
import {hasWord, t} from './words.js';

let model;

/** Fetches the settings' names, defaults and ranges, once. No form can be drawn before that. */
export async function loadModel() {
    model ??= (await get('/model')).rows;
}

const rowsOf = (kind, parent) =>
    model.filter(row => row.kind === kind && row.parent === parent && !row.flags.includes('internal'));
const rowOf = (kind, name) => rowsOf(kind).find(row => row.name === name);
const defaultsOf = kind => Object.fromEntries(rowsOf(kind).filter(row => row.initial ?? row.default)
    .map(row => [row.name, row.type === 'word' ? row.default : JSON.parse(row.initial ?? row.default)]));

// Windows' shell writes UTF-16, in which each ASCII character has a zero byte.
async function jsonOf(file) {
    const text = new TextDecoder().decode(await file.arrayBuffer());
    if (text.includes('\0'))
        throw new Error(t('arg.fileNotUtf8'));
    try {
        return JSON.parse(text);
    } catch (error) {
        throw new Error(t('arg.fileNotJson', {detail: error.message}));
    }
}

const hintOf = name => hasWord(`hint.${name}`) && t(`hint.${name}`);
const labelled = (name, control) => field(t(`arg.${name}`), control, hintOf(name));
const input = (name, value, more) =>
    labelled(name, h('input', {name, value, required: true, autocomplete: 'off', spellcheck: 'false', ...more}));
const number = (name, value, more) => input(name, value, {type: 'number', min: 0, ...more});
const ranged = (name, value, {min, max}) => number(name, value, {min, max});
const queues = (name, value) => ranged(name, value, rowOf('topic', 'writeQueueNums'));
const check = (name, checked) => h('label.inline', h('input', {type: 'checkbox', name, checked}), t(`arg.${name}`));
const pair = (...fields) => h('.form-pair', fields);
const optional = {required: false};

const select = (name, chosen, options) => labelled(name,
    h('select', {name}, options.map(([value, text]) => h('option', {value, selected: value === chosen}, text))));

const ATTRIBUTE = String.raw`\s*[^=,\s]+=[^=,]+`;

function settingsFields({readQueueNums, writeQueueNums, staticQueues, perm, order, attributes}) {
    const permissions = [...new Set([6, 4, 2, 0, perm])].map(value => [value, `${t(`perm.${value & 6}`)} (${value})`]);
    return [
        !staticQueues && pair(queues('writeQueueNums', writeQueueNums), queues('readQueueNums', readQueueNums)),
        select('perm', perm, permissions),
        input('attributes', Object.entries(attributes).map(entry => entry.join('=')).join(', '),
            {...optional, pattern: `${ATTRIBUTE}(,${ATTRIBUTE})*`}),
        h('details', h('summary', t('arg.knownAttributes')),
            facts(rowsOf('topic', 'attributes').map(row => [row.name, row.form]))),
        check('order', order),
    ];
}

const settingsOf = values => ({
    ...'readQueueNums' in values
        && {readQueueNums: Number(values.readQueueNums), writeQueueNums: Number(values.writeQueueNums)},
    perm: Number(values.perm),
    order: Boolean(values.order),
    attributes: Object.fromEntries(values.attributes.split(',').filter(Boolean).map(text => text.trim().split('='))),
});

// Only what the user has touched: the brokers may differ in the rest, and the form shows the first one's.
function changedSettings(values) {
    const shown = JSON.parse(values.shown);
    const differs = ([name, value]) => JSON.stringify(value) !== JSON.stringify(shown[name]);
    return Object.fromEntries(Object.entries(settingsOf(values)).filter(differs));
}

const withSettings = (topic, draw) =>
    ready(once(path`/definitions?topic=${topic}`), all => draw(all.topics[0].settings));

const discardField = ({attributes, staticQueues}, args) =>
    !staticQueues && ('reserve.time' in attributes || attributes['cleanup.policy'] === 'COMPACTION')
    && check('discardKept', args.discard);

const routeFields = args =>
    pair(number('routePoll', args.routePoll ?? 30), input('ordered', args.ordered, optional));

const newUser = () => ({...defaultsOf('user'), roles: []});
const RULE_ACTIONS = ['Pub', 'Sub', 'Create', 'Update', 'Delete', 'Get', 'List'];

const listOf = text => text.split(/[\s,，]+/).filter(Boolean);
const accessChoice = (name, chosen, words) => select(name, chosen, words.map(word => [word, t(`access.${word}`)]));
const userChoice = (name, chosen) => accessChoice(name, chosen, rowOf('user', name).words.split(', '));

let saved = {};     // the user and the secret of the last key file

function saveKey(user, secret) {
    saved = {user, secret};
    download(`${user}.key`, `accessKey=${user.replaceAll('\\', '\\\\')}\nsecretKey=${secret}\n`,
        'application/octet-stream');
}

// A key file has its user's name in it, so it is of no use once that name has been corrected.
function renewKey(user, password) {
    if (password !== saved.secret || user === saved.user)
        return;
    toast(t('access.keyRenewed', {user, old: saved.user}), 'warn');
    saveKey(user, password);
}

// The browser makes the password, so that no response of the console ever has one.
function generateKey({elements}, passwordName, user = elements.user.reportValidity() && elements.user.value) {
    if (!user)
        return;
    const bytes = [...crypto.getRandomValues(new Uint8Array(16))];
    elements[passwordName].value = bytes.map(byte => byte.toString(16).padStart(2, '0')).join('');
    saveKey(user, elements[passwordName].value);
}

function userFields(passwordName, {password, settings}, given) {
    const {userType, userStatus, roles} = {...newUser(), ...given.settings, ...settings};
    const generate = event => generateKey(event.currentTarget.form, passwordName, given.user);
    return [
        input(passwordName, password,
            {type: 'password', autocomplete: 'new-password', required: passwordName === 'password'}),
        h('.row', button(t('access.generate'), generate, {kind: 'small'})),
        pair(userChoice('userType', userType), userChoice('userStatus', userStatus)),
        input('roles', roles.join(', '), optional),
    ];
}

// Only what the user has touched, so that a new password does not enable a user where it is disabled.
function changedUser({userType, userStatus, roles}, given) {
    const shown = {...newUser(), ...given.settings};
    return Object.fromEntries(Object.entries({userType, userStatus, roles: listOf(roles)})
        .filter(([name, value]) => String(value) !== String(shown[name])));
}

function ruleFields({subject, rule = {}}, given) {
    const has = action => Boolean(rule.actions?.some(word => word === action || word === 'All'));
    return [
        !given.subject && input('account', subject, {pattern: '(User|Role):.+'}),
        input('resource', rule.resource),
        h('.row', {role: 'group', 'aria-label': t('arg.actions')}, RULE_ACTIONS.map(name =>
            h('label.inline', h('input', {type: 'checkbox', name, checked: has(name)}), name))),
        pair(accessChoice('decision', rule.decision, ['Allow', 'Deny']),
            accessChoice('policyType', rule.policyType, ['Custom', 'Default'])),
        input('sourceIps', rule.sourceIps?.join(', '), optional),
    ];
}

// One name=value on each line. Returns null for none.
function propertiesOf(text) {
    const properties = new Map();
    for (const line of text.split(/\r?\n/).filter(each => each.trim())) {
        const at = line.indexOf('='), name = line.slice(0, at).trim();
        if (at < 0 || properties.has(name))
            throw new Problem(400, {detail: t(at < 0 ? 'send.noValue' : 'send.twice', {line, name})});
        properties.set(name, line.slice(at + 1).trim());
    }
    return properties.size > 0 ? Object.fromEntries(properties) : null;
}

const CONDITIONS = {id: 'message.id', key: 'find.idOrKey', text: 'find.text', field: 'find.field', sql: 'find.sql',
    tag: 'message.tag', charset: 'find.charset', from: 'find.after', to: 'find.before'};
const SUGGESTED_GROUPS = 50;

const conditionsOf = args => Object.entries(CONDITIONS).map(([name, key]) =>
    name in args && [t(key), h('code', name === 'from' || name === 'to' ? time(args[name]) : args[name])]);

const groupField = ({topic, group}) => [
    input('group', group, {list: 'groups'}),
    h('datalist', {id: 'groups'}, once(path`/topics/${topic}/groups?limit=${SUGGESTED_GROUPS}`).data?.rows
        .map(row => h('option', {value: row.group}))),
];

export const FORMS = {
    createUser: {
        fields: (args, given) => [!given.user && input('user', args.user), userFields('password', args, given)],
        read: ({user, password, userType, userStatus, roles}, args) => {
            renewKey(user ?? args.user, password);
            return {user: user ?? args.user, password, settings: {userType, userStatus, roles: listOf(roles)}};
        },
    },
    changeUser: {           // user settings
        fields: (args, given) => userFields('newPassword', args, given),
        read: (values, _, given) => ({password: values.newPassword, settings: changedUser(values, given)}),
    },
    setRule: {              // [subject [rule]]
        labels: {subject: 'arg.account'},
        fields: ruleFields,
        read: ({account, resource, decision, policyType, sourceIps, ...actions}, args) => ({
            subject: account ?? args.subject,
            rule: {resource, decision, policyType, sourceIps: listOf(sourceIps), actions: Object.keys(actions)},
        }),
    },
    createGroup: {
        fields: ({group, settings}) => {
            const {retryMaxTimes, ...switches} = {...defaultsOf('group'), ...settings};
            return [input('group', group), ranged('retryMaxTimes', retryMaxTimes, rowOf('group', 'retryMaxTimes')),
                ['consumeMessageOrderly', 'consumeBroadcastEnable'].map(name => check(name, switches[name]))];
        },
        read: values => ({group: values.group, settings: {
            retryMaxTimes: Number(values.retryMaxTimes),
            consumeMessageOrderly: Boolean(values.consumeMessageOrderly),
            consumeBroadcastEnable: Boolean(values.consumeBroadcastEnable),
        }}),
    },
    createTopic: {
        fields: args => [input('topic', args.topic),
            settingsFields({attributes: {}, ...defaultsOf('topic'), ...args.settings})],
        read: values => ({topic: values.topic, settings: settingsOf(values)}),
    },
    changeTopic: {          // topic
        fields: args => withSettings(args.topic, shown => [
            settingsFields({...shown, ...args.settings}),
            discardField(shown, args),
            h('input', {type: 'hidden', name: 'shown', value: JSON.stringify(shown)}),
        ]),
        read: values => ({settings: changedSettings(values), discard: Boolean(values.discardKept)}),
    },
    resizeTopic: {          // topic
        fields: args => withSettings(args.topic, shown => [
            queues('queues', args.queues ?? 2 * (shown.staticQueues ?? shown.writeQueueNums)),
            check('keepOrder', args.keepOrder), discardField(shown, args),
        ]),
        read: values => ({
            queues: Number(values.queues), keepOrder: Boolean(values.keepOrder), discard: Boolean(values.discardKept),
        }),
    },
    importDefinitions: {
        fields: args => [
            labelled('file', h('input', {type: 'file', name: 'file', accept: '.json', required: true})),
            check('discardKept', args.discard),
        ],
        read: async ({file, discardKept}) => ({definitions: await jsonOf(file), discard: Boolean(discardKept)}),
    },
    rebalance: {
        fields: args => pair(input('topic', args.topic, optional), input('cluster', args.cluster, optional)),
    },
    retireGroup: {          // broker
        fields: args => [routeFields(args), ['pauseSends', 'keep', 'discard'].map(name => check(name, args[name]))],
        read: ({pauseSends, keep, discard, ...values}) =>
            ({...values, pauseSends: Boolean(pauseSends), keep: Boolean(keep), discard: Boolean(discard)}),
    },
    cancelRetirement: {     // broker
        fields: routeFields,
    },
    setQuota: {             // [subject broker settings]
        fields: ({subject, broker, settings = {}}) => [
            !broker && input('subject', subject, {pattern: '(Topic|User):.+'}),
            // These are text fields, because a number field drops letters and so turns 10m into 10.
            rowsOf('quota').map(({name}) => input(name, settings[name], optional)),
        ],
        read: ({subject, ...limits}, args) => ({
            subject: subject ?? args.subject,
            settings: Object.fromEntries(Object.entries(limits).filter(([, limit]) => limit !== '')),
        }),
    },
    sendMessage: {          // topic
        fields: args => [
            labelled('body', h('textarea.mono', {name: 'body', rows: 6, required: true, value: args.body})),
            pair(input('tag', args.tag, optional), input('keys', args.keys, optional)),
            labelled('properties', h('textarea.mono', {name: 'properties', rows: 3, spellcheck: 'false',
                value: Object.entries(args.properties ?? {}).map(entry => entry.join('=')).join('\n')})),
            input('delay', args.delay, optional),
            pair(input('broker', args.broker, optional), number('queueId', args.queueId ?? 0)),
        ],
        read: values => ({...values, properties: propertiesOf(values.properties)}),
    },
    deliverMessage: {       // id group
        fields: args => ready(once(path`/groups/${args.group}/clients`), ({rows}) => rows.length > 0
            ? select('client', args.client, rows.map(({id}) => [id, id])) : h('p', t('message.noClients'))),
    },
    replayMessages: {       // topic [group] and the parameters of a search
        fields: (args, given) => [
            facts(conditionsOf(args)),
            !given.group && groupField(args),
            check('again', args.again),
        ],
        read: ({group, again}, args) => ({group: group ?? args.group, again: Boolean(again)}),
    },
    resetOffset: {          // group [topic]
        fields: args => [
            input('time', time(args.time ?? args.openedAt - HOUR), {type: 'datetime-local', step: 1}),
            check('onlyBack', args.onlyBack),
        ],
        read: values => ({time: parseTime(values.time), onlyBack: Boolean(values.onlyBack)}),
    },
    setOffset: {            // group topic broker queueId [offset]
        fields: args => number('offset', args.offset),
    },
    copyOffsets: {          // from or group, [topic]
        fields: args => [input('from', args.from), input('to', args.group)],
        read: ({from, to}) => ({from, group: to}),
    },
    relayTopic: {           // topic [group]
        fields: args => [
            pair(input('target', args.target ?? `${args.topic}-wide`), queues('queues', args.queues ?? 32)),
            pair(input('relayed', args.group, optional), input('readers', args.readers, optional)),
            pair(number('rate', args.rate ?? 0), input('key', args.key, optional)),
        ],
        read: ({relayed, ...values}) => ({...values, group: relayed}),
    },
    resumeRelay: {          // target [rate]
        fields: args => number('rate', args.rate ?? 0),
    },
};
