// The static queues of each broker group, with rebalancing and the progress of retirements.

import {count} from '../parts/format.js';
import {badge, button, card, menu, name, notice, ready} from '../parts/kit.js';
import {openPlan} from '../parts/plan.js';
import {live} from '../parts/screen.js';
import {needs} from '../parts/session.js';
import {outlookNotes} from '../parts/steps.js';
import {table} from '../parts/table.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';

/**
 * A row of /cluster/scaling.
 * @typedef {{broker: string, phase?: keyof typeof TONES, error?: string, nextSteps?: number, outlook?: object}} Row
 */

const TONES = {active: 'good', moving: 'info', closed: 'info', cancelling: 'info', retired: 'plain'};

/** @param {Row} row */
const phaseBadge = ({phase, error}) => phase ? badge(TONES[phase], t(`retirement.${phase}`))
    : badge(error ? 'bad' : 'plain', t(error ? 'why.unreachable' : 'why.notSupported'));

/**
 * @param {string} action
 * @param {Row} row
 * @param {string} role
 */
function change(action, {broker, phase}, role) {
    return {
        text: t(`action.${action}`), run: () => openPlan(action, {broker}),
        refused: phase ? needs(role) : t('why.notSupported'),
    };
}

/** @param {Row} row */
const groupMenu = row => menu(null, [
    ...row.phase === 'retired' ? [] : [change('retireGroup', row, 'admin')],
    ...row.phase === 'active' ? [] : [change('cancelRetirement', row, 'operator')],
], {kind: 'quiet small'});

/**
 * Each plan is one audited change, so a retirement goes on only when somebody applies the next one.
 * @param {Row} row
 */
function progressCard(row) {
    const {broker, phase, outlook, nextSteps = 0, error} = row;
    const {run, refused} = phase === 'cancelling' ? change('cancelRetirement', row, 'operator')
        : change('retireGroup', row, 'admin');
    const actions = phase !== 'retired' && button(t('scaling.goOn'), run, {kind: nextSteps > 0 && 'primary', refused});
    return card({key: `retirement ${broker}`, title: broker, beside: phaseBadge(row), actions, flush: false}, h('.stack',
        error && notice('bad', error),
        phase === 'retired' && notice('good', t('scaling.mayStop')),
        nextSteps > 0 && notice('info', t('scaling.nextSteps', {count: nextSteps})),
        outlookNotes(outlook)));
}

/** @param {Row} row */
const nameOf = row => row.broker;

export function scaling() {
    const rebalance = button(t('action.rebalance'), () => openPlan('rebalance'), {refused: needs('operator')});
    return ready(live('/cluster/scaling'), (/** @type {{rows: Row[]}} */ {rows}) => [
        h('.row', rebalance),
        table({
            id: 'scaling', title: t('cluster.groups'), rows, key: nameOf,
            columns: [
                {field: 'broker', title: t('cluster.name'), cell: (/** @type {Row} */ row) => name(nameOf(row))},
                {field: 'phase', title: t('cluster.state'), cell: phaseBadge},
                {field: 'staticQueues', title: t('scaling.staticQueues'), number: count},
                {field: 'arriving', title: t('scaling.arriving'), number: count},
                {cell: groupMenu},
            ],
        }),
        rows.filter(({phase}) => phase && phase !== 'active').map(progressCard),
    ]);
}
