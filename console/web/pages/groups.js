// Groups: which are behind, empty, or split by differing subscriptions?

import {actionButton, createGroup, groupActions, groupsActions} from '../backlog/actions.js';
import * as cells from '../backlog/cells.js';
import {query} from '../parts/address.js';
import {count} from '../parts/format.js';
import {empty, filter, heading, menu, name} from '../parts/kit.js';
import {table} from '../parts/table.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';

const {column, groupHref, numberColumn} = cells;

export default function groupsPage() {
    const filters = {q: query('q'), state: cells.chosenStates()};
    return [
        heading({title: t('groups.title'), actions: actionButton(createGroup(), {kind: 'primary', icon: 'plus'})}),
        table({
            id: 'groups',
            source: ['/groups', filters],
            sort: '-state',
            key: group => group.name,
            href: group => groupHref(group.name),
            beside: [filter(t('groups.filter')), cells.troubleChoice()],
            above: list => cells.missingBrokers(list.missing),
            selection: groups => groupsActions(groups.map(group => group.name)).map(action => actionButton(action)),
            empty: Object.values(filters).some(Boolean) ? empty(t('groups.noMatch'))
                : empty(t('groups.none'), t('groups.noneHint'), {icon: 'groups'}),
            command: 'mqadmin group lag',
            columns: columns(),
        }),
    ];
}

function columns() {
    const title = group =>
        h('.inline', name(group.name, groupHref(group.name)), cells.groupTags(group), cells.doubts(group));
    return [
        column('group', {field: 'name', cell: title, grow: true}),
        cells.stateColumn(),
        numberColumn('clients'),
        numberColumn('topics', count, {minor: true}),
        ...cells.flowColumns(t('hint.lag')),
        numberColumn('retries', count, {hint: t('hint.retries'), minor: true}),
        numberColumn('deadLetters', count, {field: 'deadLettersWaiting', hint: t('dead.unsentHint'),
            cell: group => h('span.muted', cells.deadLetters(group))}),
        {cell: group => menu(null, groupActions(group), {kind: 'quiet small'})},
    ];
}
