// How far the relays of a topic or a group are, and a change of a topic's queues. Nothing while there is neither.

import {path} from '../parts/address.js';
import {bar} from '../parts/curve.js';
import {badge, button, link, menu, moment, name, notice} from '../parts/kit.js';
import {openPlan} from '../parts/plan.js';
import {live} from '../parts/screen.js';
import {needs} from '../parts/session.js';
import {table} from '../parts/table.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';

const TONES = {running: 'info', paused: 'warn', folding: 'info', folded: 'good'};
const NEXT = {running: ['pauseRelay', 'foldRelay'], paused: ['resumeRelay', 'foldRelay']};

const column = (field, more) => ({field, title: t(`relay.${field}`), ...more});
const phaseOf = ({phase, trouble}) =>
    trouble ? badge('bad', t(`stall.${trouble}`)) : badge(TONES[phase] ?? 'plain', t(`phase.${phase}`));

function actionsOf(rows) {
    const [{target, rate}] = rows;
    const refused = needs('operator');
    const next = new Set(rows.flatMap(row => NEXT[row.phase] ?? []));
    const cancel = {text: t('action.cancelRelay'), run: () => openPlan('cancelRelay', {target}), refused, danger: true};
    const open = action => openPlan(action, action === 'resumeRelay' ? {target, rate} : {target});
    return [
        [...next].map(action => button(t(`action.${action}`), () => open(action), {refused})),
        rows.some(row => row.phase !== 'folded') && menu(null, [cancel]),
    ];
}

// `rows` has one relay as each broker group sees it.
function relayTable(rows, complete) {
    const [{source, target, readers}] = rows;
    const topic = text => name(text, path`/topics/${text}`);
    const ifAny = field => rows.some(row => row[field] > 0) && column(field, {number: true});
    const isOver = rows.every(row => row.phase === 'folded');
    return table({
        id: `relay ${target}`, title: t('relay.title'), rows, key: row => row.broker, actions: actionsOf(rows),
        beside: [h('.inline', topic(source), '→', topic(target)), !complete && badge('warn', t('why.partial'))],
        footer: isOver ? t('relay.over', {target}) : readers && t('relay.readers', {readers, target}),
        columns: [
            {field: 'broker', title: t('column.broker')},
            column('phase', {cell: phaseOf}),
            {grow: true, cell: ({copied, left}) => bar(left ? copied / (copied + left) : 1)},
            ...['copied', 'left', 'unread'].map(field => column(field, {number: true})),
            ...['rate', 'keyless', 'expired'].map(ifAny),
            column('startedAt', {minor: true, cell: row => moment(row.startedAt)}),
        ],
    });
}

const resizeNotice = resize => notice('info', t('relay.resizing', resize), ' ',
    resize.waitsFor ? [t('relay.waitsFor'), ' ', link(path`/groups/${resize.waitsFor}`, resize.waitsFor)]
        : t('relay.waitsForRoutes'));

/** With a group, only the relay of its backlog. */
export function relayProgress(topic, group) {
    const {relays = [], resizes = [], complete} = live(path`/topics/${topic}/relays`).data ?? {};
    const byTarget = Map.groupBy(relays.filter(relay => !group || relay.group === group), relay => relay.target);
    return [resizes.map(resizeNotice), [...byTarget.values()].map(rows => relayTable(rows, complete))];
}
