// The dialog in which every change is made: form, preview, confirmation, result, undo. Pages only call
//
//     openPlan('skipBacklog', {group, topic})
//
// with what they know. These need no more than that; for the others see forms.js:
//
//     skipBacklog {group [topic]}                  skipMessage {group, id | topic broker queueId [offset]}
//     deleteTopics {topics: [...]}                 pauseGroup, resumeGroup, deleteGroups {group | groups: [...]}
//     handOver {broker [to]}                       stopWriting, resumeWriting {broker}
//     pauseRelay, foldRelay, cancelRelay {target}  undo {change}
//     deleteQuota {subject [broker]}               deleteUser {user}, deleteRule {subject, rule}
//     cancelTimers {topic, id | key}               resumeTransaction, commitTransaction, rollbackTransaction {id}
//
// The words of an action are `action.NAME`, its title, and `explain.NAME`; its button may have `effect.NAME`.

import {get, path, post} from './api.js';
import {dialog, download, toast} from './dialog.js';
import {FORMS, loadModel} from './forms.js';
import {button, facts, failure, field, link, loading, notice} from './kit.js';
import {redraw} from './screen.js';
import {needs, session} from './session.js';
import {planBody} from './steps.js';
import {h} from './view.js';
import {hasWord, t} from './words.js';

const GIVEN = ['topic', 'group', 'subject', 'user', 'broker', 'queueId'];

/** `onApplied(plan)` is called with the result. `complete`: the arguments need no form. */
export function openPlan(action, args = {}, {onApplied, complete} = {}) {
    const state = {action, args, given: args, onApplied, form: FORMS[action], openedAt: Date.now()};
    if (!state.form || complete)
        preview(state);
    loadModel().then(() => show(state), error => toast(error.detail, 'bad'));
}

/** A change of the audit log. */
export function openChange({id, action}) {
    const state = {action};
    attempt(state, () => get(path`/changes/${id}`));
    show(state);
}

export function exportDefinitions() {
    get('/definitions').then(all => download('definitions.json', JSON.stringify(all, null, 2)),
        error => toast(error.detail, 'bad'));
}

function show(state) {
    dialog(close => {
        const stage = !state.plan ? formStage : state.plan.result === 'planned' ? previewStage : resultStage;
        return {title: t(`action.${state.action}`), wide: Boolean(state.plan), ...stage(state, close)};
    });
}

// ---- requests ----

async function attempt(state, request) {
    if (state.busy)
        return;
    Object.assign(state, {busy: true, error: null});
    redraw();
    try {
        state.plan = await request();
    } catch (error) {
        Object.assign(state, {error, plan: error.plan ?? state.plan});
    }
    Object.assign(state, {busy: false, typed: ''});
    redraw();
}

const withoutEmpty = args => Object.fromEntries(Object.entries(args).filter(([, value]) => (value ?? '') !== ''));

const preview = (state, values) => attempt(state, async () => {
    if (values)
        state.args = {...state.args, ...await (state.form.read?.(values, state.args, state.given) ?? values)};
    return post('/plans', {action: state.action, args: withoutEmpty(state.args)});
});

const apply = state => attempt(state, async () => {
    const plan = await post(path`/plans/${state.plan.id}/apply`, {confirm: state.typed});
    state.onApplied?.(plan);
    return plan;
});

// ---- stages ----

// RocketMQ and earlier releases skip a message by moving the offset, and make no dead letter.
function explanation({action, plan}) {
    const onlyPasses = action === 'skipMessage' && plan?.steps[0]?.kind === 'offset';
    const key = onlyPasses ? 'explain.passMessage' : `explain.${action}`;
    return hasWord(key) && h('p.muted', t(key));
}

const whileBusy = state => state.busy && t('plan.busy');

function formStage(state, close) {
    const {form, args, given, error, openedAt} = state;
    if (!form)
        return {body: error ? failure(error) : loading(), actions: button(t('do.close'), close)};
    const known = GIVEN.filter(name => (given[name] ?? '') !== '')
        .map(name => [t(form.labels?.[name] ?? `arg.${name}`), given[name]]);
    return {
        body: [explanation(state), known.length > 0 && facts(known), form.fields({...args, openedAt}, given)],
        actions: [
            error && failure(error),    // The end of a long form may be scrolled out of sight.
            button(t('plan.cancel'), close),
            button(t('plan.preview'), null, {kind: 'primary', submit: true, refused: whileBusy(state)}),
        ],
        onsubmit: values => preview(state, values),
    };
}

function effectOf(plan) {
    const {action, skipped, repeated} = plan;
    if (hasWord(`effect.${action}`))
        return t(`effect.${action}`, {...plan.args, ...plan});
    if (skipped > 0)
        return t(repeated > 0 ? 'plan.skipAndRepeat' : 'plan.skip', plan);
    return repeated > 0 ? t('plan.repeat', plan) : t(`action.${action}`);
}

function obstacleTo(plan) {
    if (plan.steps.every(step => step.result === 'unchanged'))
        return t(plan.outlook?.notes.some(note => note.waits) ? 'scaling.notYet' : 'plan.nothing');
    return session.readOnly ? t('plan.readOnly') : needs(plan.role);
}

function confirmation(state) {
    const {id, confirm, objects} = state.plan;
    const oninput = event => {
        state.typed = event.target.value;
        redraw();
    };
    return field(t(objects > 1 ? 'plan.typeNumber' : 'plan.typeName', {confirm}),
        h('input', {key: id, name: 'confirm', value: state.typed, autocomplete: 'off', spellcheck: 'false', oninput}));
}

// After a timeout the brokers may have been told, too.
const isAnswerLost = error => ['unreachable', 'alreadyApplied', 'timeout'].includes(error?.type);

function noteOn({plan, busy, error}) {
    if (busy || isAnswerLost(error) || plan.warnings.some(code => ['messagesLost', 'offsetsLost'].includes(code)))
        return null;
    const mayDelete = plan.steps.some(({kind, before}) => kind === 'topic' || (kind === 'group' && before === null));
    const key = !plan.undoable ? 'plan.final' : mayDelete && needs('admin') ? 'plan.undoByAdmin' : 'plan.undoable';
    return h('small.plan-note', t(key));
}

function trouble(error) {
    if (error.plan)
        return notice('warn', t('plan.outdated'));
    if (isAnswerLost(error))
        return notice('warn', t('plan.answerLost'), ' ', link('/changes', t('nav.changes')));
    return failure(error);
}

// The form is not submitted here: a second Enter after the one that asked for the preview must not apply it.
function previewStage(state, close) {
    const {plan, error, form} = state;
    const obstacle = obstacleTo(plan);
    const refused = obstacle || whileBusy(state)
        || (plan.confirm && state.typed !== plan.confirm && t('plan.typeFirst'));
    const back = () => attempt(state, () => null);
    const next = error?.type === 'noSuchPlan' ? button(t('plan.again'), () => preview(state), {kind: 'primary'})
        : button(effectOf(plan), () => apply(state), {kind: plan.risk === 'high' ? 'danger' : 'primary', refused});
    return {
        body: [error ? trouble(error) : explanation(state), planBody(plan),
            obstacle ? notice('plain', obstacle) : plan.confirm && confirmation(state)],
        actions: [
            noteOn(state),
            h('.row', {key: plan.id}, form ? button(t('plan.back'), back) : button(t('plan.cancel'), close), next),
        ],
        onsubmit: plan.confirm && !refused ? () => apply(state) : null,
    };
}

function resultStage({plan}, close) {
    const undo = () => {
        close();
        openPlan('undo', {change: plan.id});
    };
    return {
        body: planBody(plan),
        actions: [
            plan.undoable && button(t('action.undo'), undo, {icon: 'undo'}),
            button(t('do.close'), close, {kind: 'primary'}),
        ],
    };
}
