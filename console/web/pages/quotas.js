// Quotas: the limits of topics and users in each broker group, and the sends that they have refused.

import {missingBrokers} from '../backlog/cells.js';
import {bytes, count} from '../parts/format.js';
import {badge, button, empty, heading, name, ready} from '../parts/kit.js';
import {openPlan} from '../parts/plan.js';
import {live} from '../parts/screen.js';
import {needs} from '../parts/session.js';
import {table} from '../parts/table.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';

/**
 * @typedef {'messagesPerSecond' | 'bytesPerSecond' | 'connections'} Limit
 * @typedef {Record<Limit, number> & {broker: string, subject: string, exists: boolean}} Quota
 */

/** @param {Quota} quota */
const keyOf = ({subject, broker}) => `${subject} ${broker}`;

/** @param {Quota} quota */
const subjectCell = ({subject, exists}) => h('.row', name(subject), !exists && badge('warn', t('quotas.absent')));

/**
 * @param {Limit} field
 * @param {(limit: number) => string} format
 */
function limitColumn(field, format) {
    /** @param {Quota} quota */
    const cell = quota => quota[field] > 0 ? format(quota[field]) : h('span.muted', t('quotas.unlimited'));
    return {field, title: t(`arg.${field}`), number: true, cell};
}

/** @param {Quota} quota */
function actionsCell({subject, broker, messagesPerSecond, bytesPerSecond, connections}) {
    const settings = {messagesPerSecond, bytesPerSecond, connections};
    const options = {kind: 'small', refused: needs('operator')};
    return h('.actions',
        button(t('quotas.change'), () => openPlan('setQuota', {subject, broker, settings}), options),
        button(t('quotas.delete'), () => openPlan('deleteQuota', {subject, broker}), options));
}

/** @param {{rows: Quota[], missing: object[]}} list */
function quotaTable({rows, missing}) {
    return [
        missingBrokers(missing),
        table({
            id: 'quotas', rows, key: keyOf, sort: 'subject', command: 'mqadmin quota list',
            empty: empty(t(missing.length ? 'why.partial' : 'quotas.none'), t('quotas.meaning'), {icon: 'quotas'}),
            columns: [
                {field: 'subject', title: t('arg.subject'), grow: true, cell: subjectCell},
                {field: 'broker', title: t('column.broker')},
                limitColumn('messagesPerSecond', count),
                limitColumn('bytesPerSecond', bytes),
                limitColumn('connections', count),
                {field: 'connected', title: t('quotas.connected'), hint: t('quotas.atLeader'), number: true},
                {field: 'refusedSends', title: t('quotas.refused'), hint: t('quotas.atLeader'), number: true},
                {cell: actionsCell},
            ],
        }),
    ];
}

export default function quotasPage() {
    const options = {icon: 'plus', refused: needs('operator')};
    const actions = button(t('action.setQuota'), () => openPlan('setQuota'), options);
    return [
        heading({title: t('nav.quotas'), parent: null, beside: null, subtitle: null, actions}),
        ready(live('/quotas'), quotaTable),
    ];
}
