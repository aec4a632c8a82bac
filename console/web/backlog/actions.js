// What can be done to topics, groups and queues. An action is {text, run, refused, danger}: an item of a menu, or a
// button. Those that change something open a plan.

import {button} from '../parts/kit.js';
import {exportDefinitions, openPlan} from '../parts/plan.js';
import {needs} from '../parts/session.js';
import {t} from '../parts/words.js';
import {oldestOf, showKeys, showStack} from './evidence.js';

export const actionButton = ({text, run, refused}, options) => button(text, run, {refused, ...options});

const plan = (action, args, more) =>
    ({text: t(`action.${action}`), run: () => openPlan(action, args), refused: needs('operator'), ...more});
const removal = (action, args) => plan(action, args, {text: t('do.delete'), danger: true, refused: needs('admin')});
const relay = args => plan('relayTopic', args, {refused: needs('operator', 'relay')});
const resize = args => plan('resizeTopic', args, {refused: needs('operator', 'relay')});

export const createTopic = () => plan('createTopic');
export const createGroup = () => plan('createGroup');
export const topicSettings = topic => plan('changeTopic', {topic});
export const deleteTopics = topics => removal('deleteTopics', {topics});
export const definitionActions = () => [{text: t('topics.export'), run: exportDefinitions}, plan('importDefinitions')];

export const topicActions = topic =>
    [plan('sendMessage', {topic}), topicSettings(topic), resize({topic}), relay({topic}), deleteTopics([topic])];

export const groupActions = ({name: group, paused}) => [
    plan(paused ? 'resumeGroup' : 'pauseGroup', {group}),
    plan('resetOffset', {group}),
    plan('skipBacklog', {group}),
    plan('copyOffsets', {from: group}),
    removal('deleteGroups', {group}),
];

export function groupsActions(groups) {
    const refused = needs(groups.length > 1 ? 'admin' : 'operator');
    const switches = ['pauseGroup', 'resumeGroup'].map(action => plan(action, {groups}, {refused}));
    return [...switches, removal('deleteGroups', {groups})];
}

export const readingActions = ({group, topic}) => [
    plan('resetOffset', {group, topic}),
    plan('skipBacklog', {group, topic}),
    plan('copyOffsets', {from: group, topic}),
    relay({group, topic}),
];

export const stackAction = (group, client, topic, queue) => ({
    text: t('evidence.stack'),
    run: () => showStack(group, client, topic, queue),
    refused: !client && t('why.noPull'),
});

export const keysAction = (topic, queue) => ({text: t('evidence.keys'), run: () => showKeys(topic, queue)});

const planAt = (action, {group, topic}, {broker, queueId}, offset, more) =>
    plan(action, {group, topic, broker, queueId, offset: offset ?? undefined}, more);

export const queueActions = (reading, queue) => [
    stackAction(reading.group, queue.client, reading.topic, queue),
    keysAction(reading.topic, queue),
    planAt('skipMessage', reading, queue, queue.oldestOffset, !queue.diff && {refused: t('backlog.noneWaits')}),
    planAt('setOffset', reading, queue, queue.consumerOffset),
];

// A lite group's message has no offset in the queue, so it is named by its id.
function skipOldest({group, topic}, queue) {
    if (queue.oldestPosition === null)
        return planAt('skipMessage', {group, topic}, queue, queue.oldestOffset);
    const id = oldestOf(topic, queue).data?.first?.offsetId;
    return id && plan('skipMessage', {group, topic, id});
}

// The cures of the diagnosis that the console can carry out.
const CURES = {
    showStack: ({group, topic}, queue) => stackAction(group, queue.client, topic, queue),
    showKeys: ({topic}, queue) => keysAction(topic, queue),
    skipMessage: skipOldest,
    setToMin: (reading, queue) => planAt('setOffset', reading, queue, queue.minOffset),
    setToMax: (reading, queue) => planAt('setOffset', reading, queue, queue.brokerOffset),
    skipBacklog: reading => plan('skipBacklog', reading),
    resetOffset: reading => plan('resetOffset', reading),
    relayTopic: relay,
    widenTopic: ({topic}) => ({...resize({topic, keepOrder: true}), text: t('topic.widen')}),
    resumeGroup: ({group}) => plan('resumeGroup', {group}),
    deleteGroup: ({group}) => removal('deleteGroups', {group}),
};

export const cureAction = (cure, group, {topic, queue}) => CURES[cure]?.({group, topic}, queue);
