// The audit log: who did what, and the ways to undo it or do it again.

import {path, query} from '../parts/address.js';
import {get} from '../parts/api.js';
import {toast} from '../parts/dialog.js';
import {time} from '../parts/format.js';
import {button, empty, filter, heading, menu, name, ready, tag} from '../parts/kit.js';
import {openChange, openPlan} from '../parts/plan.js';
import {live} from '../parts/screen.js';
import {needs} from '../parts/session.js';
import {resultBadge} from '../parts/steps.js';
import {table} from '../parts/table.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';

const column = (field, more) => ({field, title: t(`changes.${field}`), ...more});
const actionOf = change => t(`action.${change.action}`);
const objectOf = ({object, objects}) => objects > 1 ? t('changes.several', {object, n: objects - 1}) : object;

const effectOf = change => ['skipped', 'repeated', 'messages'].filter(sum => change[sum] > 0)
    .map(sum => t(`changes.${sum}`, {n: change[sum]})).join(', ');

function matches(change) {
    const texts = [change.user, change.object, change.action, actionOf(change), t(`result.${change.result}`)];
    return texts.join(' ').toLowerCase().includes(query('q').toLowerCase());
}

const repeat = ({id}) => get(path`/changes/${id}`)
    .then(({action, args}) => openPlan(action, args, {complete: true}), error => toast(error.detail, 'bad'));

function actionsOf(change) {
    const refused = needs('operator');
    return h('.actions',
        button(t('action.undo'), () => openPlan('undo', {change: change.id}),
            {kind: 'small', icon: 'undo', refused: refused ?? (!change.undoable && t('changes.final'))}),
        menu(null, [
            {text: t('changes.steps'), run: () => openChange(change), refused},
            {text: t('changes.repeat'), run: () => repeat(change), refused},
        ], {kind: 'quiet small'}));
}

function list({rows}) {
    const undone = new Set(rows.filter(change => change.result === 'done').map(change => change.undoes));
    const result = change =>
        h('.inline', resultBadge(change.result), undone.has(change.id) && tag(t('changes.undone')));
    return table({
        id: 'changes', rows: rows.filter(matches), key: change => change.id, beside: filter(t('changes.filter')),
        open: needs('operator') ? null : openChange,
        empty: rows.length ? null : empty(t('changes.none'), t('changes.noneHint'), {icon: 'changes'}),
        columns: [
            column('time', {cell: change => h('time', time(change.time)), text: change => time(change.time)}),
            column('user', {cell: change => name(change.user)}),
            column('action', {value: actionOf}),
            column('object', {value: objectOf, cell: change => name(objectOf(change)), grow: true}),
            column('effect', {value: effectOf, minor: true}),
            column('result', {cell: result}),
            {cell: actionsOf},
        ],
    });
}

export default function changesPage() {
    return [heading({title: t('nav.changes'), subtitle: t('changes.subtitle')}),
        ready(live('/changes?limit=1000'), list)];
}
