// What a plan will do or has done: its sums, its warnings, and a row for each step.

import {count, time} from './format.js';
import {badge, facts, figures, name, notice} from './kit.js';
import {explained} from './refusals.js';
import {table} from './table.js';
import {h} from './view.js';
import {hasWord, t} from './words.js';

const TONES = {done: 'good', unchanged: 'plain', notTried: 'plain', refused: 'bad', unknown: 'warn', partial: 'warn',
    following: 'warn'};
// Warnings without a danger in them, and those that still matter next to a result.
const REMARKS = ['newGroup', 'clientsOnline', 'differsNow', 'keepsOrder', 'retires', 'queueByQueue', 'groupFollows',
    'batchQueue', 'delayed', 'lettersSettled', 'replayedBefore'];
const AFTERWARDS = ['notConsumed', 'moreLetters', 'groupDown', 'notRecorded', 'differsNow', 'notReadBack',
    'nameserverNotTold', 'keepsOrder', 'retires', 'readTarget', 'subjectMissing', 'pausesSends', 'orderNotTold',
    'staysDeleted', 'readQueuesStay', 'offsetsStay', 'groupFollows', 'delayed', 'stillRunning', 'batchWaits',
    'lettersPassedOver', 'messagesPassedOver'];
const DELETIONS_SHOWN = 20;
const OWN_TITLES = {
    letters: {before: 'dead.fromOffset', after: 'dead.toOffset'},
    discardLetters: {before: 'dead.fromOffset', after: 'dead.toOffset'},
    message: {after: 'message.offsetId'},
    timer: {subject: 'message.offsetId'},
    transaction: {group: 'topic.producerGroup'},
    user: {subject: 'arg.account'},
    rule: {subject: 'arg.account'},
};
// Each step of these kinds is about one message, and its values have that message's state.
const STATE_TEXTS = {
    skip: value => t(`fate.${value.state}`),
    timer: value => value ? t('life.due', {time: time(value.dueMs)}) : t('waiting.cancelled'),
    transaction: ({state}) => t(hasWord(`transaction.${state}`) ? `transaction.${state}` : 'fate.unknown'),
};
const NAMES = ['topic', 'group', 'subject', 'broker'];

// A step is still "planned" in the log when the console has ended while applying it.
export function resultBadge(result) {
    const known = result === 'planned' ? 'unknown' : result;
    return badge(TONES[known], t(`result.${known}`));
}

const isObject = value => value?.constructor === Object;
const flat = ({attributes, ...settings}) => ({...settings, ...attributes});
const plain = value => isObject(value) ? JSON.stringify(value) : String(value);

function differInWidthOnly(value, other) {
    const width = value.writeQueueNums;
    const resized = {...other, readQueueNums: width, writeQueueNums: width};
    return width !== other.writeQueueNums && Object.keys(value).every(key => plain(value[key]) === plain(resized[key]));
}

const ruleText = ({decision, actions, resource, sourceIps, policyType}) =>
    [t(`access.${decision}`), actions.join(', '), resource, sourceIps.join(', '),
        policyType === 'Default' && t('access.Default')].filter(Boolean).join(' · ');

const userText = ({userType, userStatus, roles}, hasNewPassword) =>
    [t(`access.${userType}`), t(`access.${userStatus}`), roles.join(', '), hasNewPassword && t('arg.newPassword')]
        .filter(Boolean).join(' · ');

const labelOf = (field, {kind}) => t(OWN_TITLES[kind]?.[field] ?? `arg.${field}`);

// Of settings, those that differ from the other side; of something that is made or deleted, the gist.
function settingsText(step, value, other) {
    if (step.kind === 'rule')
        return ruleText(value);
    if (step.kind === 'user')
        return userText(value, step.setsPassword && value === step.after);
    if (step.kind === 'topic' && (!other || differInWidthOnly(value, other)))
        return t('step.queues', {n: value.staticQueues ?? value.writeQueueNums});
    if (!other && (step.kind === 'group' || step.kind === 'copyGroup'))
        return t('step.exists');
    if (step.kind === 'quota' || step.kind === 'copyQuota')
        return Object.entries(value).filter(([, limit]) => limit > 0)
            .map(([key, limit]) => `${t(`arg.${key}`)} ${count(limit)}`).join(', ');
    const others = flat(other ?? {});
    return Object.entries(flat(value)).filter(([key, own]) => plain(own) !== plain(others[key]))
        .map(([key, own]) => `${key} ${plain(own)}`).join(', ') || t('step.rest');
}

function valueText(step, value, other) {
    if (step.kind in STATE_TEXTS)
        return STATE_TEXTS[step.kind](value);
    if (value === null)
        return t('step.none');
    if (isObject(value))
        return settingsText(step, value, other);
    if (step.kind === 'permission')
        return t(`perm.${value & 6}`);
    if (step.kind === 'retirement')
        return t(`retirement.${value}`);
    if (typeof value === 'string' && hasWord(`stepKind.${step.kind}`))
        return value;
    return typeof value === 'number' ? count(value) : hasWord(`phase.${value}`) ? t(`phase.${value}`) : String(value);
}

function columnsOf({steps, result}, shared) {
    const any = field => steps.some(step => step[field] !== 0);
    const number = steps.every(step => ['offset', 'letters', 'discardLetters'].includes(step.kind));
    const titles = OWN_TITLES[steps[0].kind];
    const value = (field, other) => ({
        field, title: t(titles?.[field] ?? `step.${field}`), number,
        cell: step => field in step ? h('span.step-value',
            {class: step[field] === null && 'muted', title: plain(step[field] ?? '')},
            valueText(step, step[field], step[other])) : null,
    });
    return [
        steps.some(step => hasWord(`stepKind.${step.kind}`))
            && {field: 'kind', title: t('step.kind'), cell: step => t(`stepKind.${step.kind}`)},
        ...NAMES.filter(field => !shared.includes(field) && steps.some(step => step[field]))
            .map(field => ({field, title: labelOf(field, steps[0]), cell: step => name(step[field])})),
        steps.some(step => step.queueId !== null)
            && {field: 'queueId', title: t('arg.queueId'), number: true, cell: step => step.queueId ?? ''},
        // A replay's values are its broker's bookkeeping.
        ...steps[0].kind === 'replay' ? [] : [
            steps.some(step => step.before !== null) && value('before', 'after'),
            steps.some(step => (step.before ?? step.after) !== null) && value('after', 'before'),
            steps.some(step => 'now' in step) && value('now', 'before'),
        ],
        ...(steps[0].kind in STATE_TEXTS ? [] : ['skipped', 'repeated', 'messages']).filter(any)
            .map(field => ({field, title: t(`step.${field}`), number: true})),
        result !== 'planned' && {field: 'result', title: t('step.result'), cell: step => resultBadge(step.result)},
    ].filter(Boolean).map(column => ({...column, sortable: false}));
}

function outcome({result, error}) {
    return notice(TONES[result], h('strong', t(`outcome.${result}`)),
        error && h('p', {title: error}, explained(error)));
}

/** What a retirement waits for, and what will vanish. */
export const outlookNotes = outlook => outlook && [
    outlook.notes.map(note => notice(note.waits ? 'warn' : 'plain',
        note.waits && h('strong', t('scaling.waits'), ' '), t(`outlook.${note.code}`, note))),
    outlook.omitted > 0 && notice('plain', t('scaling.more', {count: outlook.omitted})),
];

// Which messages go, and who has not read them.
function deletionNotes(steps) {
    const rows = steps.filter(step => !['refused', 'notTried'].includes(step.result))
        .flatMap(({broker, deletions = []}) => deletions.map(row => ({...row, broker})))
        .sort((a, b) => b.unread - a.unread);
    return [
        rows.slice(0, DELETIONS_SHOWN).map(row => notice(row.unread === 0 ? 'plain' : 'warn',
            h('strong', t(row.messages === null ? 'deletion.unknown' : `deletion.${row.cause}`, row)),
            row.waiting > 0 && h('p', t('deletion.waiting', row)),
            row.kept > 0 && row.cause !== 'retention' && h('p', t('deletion.kept', row)),
            row.readers.map(reader => h('p', t(reader.group ? 'deletion.unread' : 'deletion.nobody', reader))))),
        rows.length > DELETIONS_SHOWN && notice('plain', t('scaling.more', {count: rows.length - DELETIONS_SHOWN})),
    ];
}

const messageFacts = ({msgId, keys, client}) => facts([
    msgId && [t('message.id'), h('code', msgId)],
    keys && [t('message.keys'), h('code', keys)],
    client && [t('column.client'), client],
]);

export function planBody(plan) {
    const {steps, result} = plan;
    const isApplied = result !== 'planned';
    const isOfOneMessage = steps.length === 1 && steps[0].kind in STATE_TEXTS;
    const shared = ['group', 'topic', 'subject']
        .filter(field => steps[0]?.[field] && steps.every(step => step[field] === steps[0][field]));
    const sums = [
        ...shared.filter(field => field !== 'subject' || !isOfOneMessage)
            .map(field => [labelOf(field, steps[0]), name(steps[0][field])]),
        ...(isOfOneMessage ? ['repeated'] : ['skipped', 'repeated', 'messages']).filter(field => plan[field] > 0)
            .map(field => [t(`step.${field}`), count(plan[field])]),
        ...plan.args?.delay ? [[t('arg.delay'), name(plan.args.delay)]] : [],
    ];
    return h('.stack.plan', {'data-result': result},
        isApplied && outcome(plan),
        sums.length > 0 && figures(sums),
        isOfOneMessage && messageFacts(steps[0].before),
        plan.args?.properties
            && facts(Object.entries(plan.args.properties).map(entry => entry.map(text => h('code', String(text))))),
        plan.warnings.filter(code => !isApplied || AFTERWARDS.includes(code))
            .map(code => notice(REMARKS.includes(code) ? 'info' : 'warn', t(`warning.${code}`))),
        deletionNotes(steps),
        !isApplied && outlookNotes(plan.outlook),
        steps.length > 0 && h('.card',
            table({id: 'steps', bare: true, rows: steps, columns: columnsOf(plan, shared)})));
}
