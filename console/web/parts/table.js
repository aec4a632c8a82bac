// A table in a card. Its sort order is in the address. Of a long one only the rows in sight are drawn; with a `source`
// the server sorts and filters, and the browser holds a window of rows that follows the scroll bar.
//
// table({
//     id,                  unique on the page; the address has `ID.sort` (with a source: `sort`)
//     rows | source,       all rows, or [path, parameters] of a list of the API
//     key(row), columns,
//     title, beside, actions, above(list), empty, footer, sort: '-lag', command: 'mqadmin ...', bare: true for no card,
//     href(row) | open(row),   for a click and for Enter
//     tone(row), selection(rows): the buttons for the ticked rows
// })
// A column is {field, title, hint, number: format, cell(row, rows), text(row), value(row), grow, minor, sortable}.
// `number` aligns right; `grow` takes the spare width and cuts long text; `minor` is left out in narrow windows;
// `value` (default: row[field]) is sorted by and copied, unless there is `text`.

import {go, query, setQuery, withQuery} from './address.js';
import {count} from './format.js';
import {icon} from './icons.js';
import {card, empty, menu, ready, unknown} from './kit.js';
import {live, redraw, remember, steady} from './screen.js';
import {copyItems, valueOf} from './table-text.js';
import {h} from './view.js';
import {t} from './words.js';

const ROW_PX = 40;          // as in style.css
const SPARE_ROWS = 10;      // drawn above and below those in sight
const WINDOW_ROWS = 200;
const WINDOW_STEP = 50;
const SHORT_ROWS = 100;     // up to so many, all are drawn

const collator = new Intl.Collator('en', {numeric: true});

export function table(options) {
    const sortName = options.source ? 'sort' : `${options.id}.sort`;
    const sort = query(sortName, options.sort);
    const state = remember(`table ${location.pathname} ${options.id}`, () => ({top: 0, ticked: new Map()}));
    const view = {...options, columns: options.columns.filter(Boolean), sortName, sort, state};
    const answer = view.source ? windowOf(view) : {data: {rows: sorted(view), after: 0, total: view.rows.length}};
    const content = ready(answer, list => list.total ? grid(view, list) : view.empty ?? empty(t('table.empty')));
    if (view.bare)
        return content;
    const copying = answer.data?.total > 0
        && menu(null, copyItems(view, answer.data), {icon: 'copy', kind: 'quiet', title: t('copy.table')});
    const actions = [selectionBar(view, answer.data), view.actions, copying];
    const footer = view.footer ?? (view.source && answer.data?.total > 0 && t('table.rows', {n: answer.data.total}));
    return card({key: view.id, title: view.title, beside: view.beside, actions, flush: true},
        answer.data && view.above?.(answer.data), content, footer && h('footer', footer));
}

function windowOf({id, source: [path, parameters], sort, state}) {
    const list = withQuery(path, {...parameters, sort});
    if (state.list !== list) {
        Object.assign(state, {list, top: 0});
        state.scroller?.scrollTo({top: 0});
    }
    const after = Math.max(0, Math.floor(state.top / WINDOW_STEP) - 1) * WINDOW_STEP;
    const {data, error} = live(withQuery(path, {...parameters, sort, after, limit: WINDOW_ROWS}));
    return steady(id, {data: data && {...data, after}, error});
}

// Unknown values come last in both directions.
function sorted({rows, columns, sort}) {
    const column = columns.find(({field}) => field === sort.replace(/^-/, ''));
    if (!column)
        return rows;
    const direction = sort.startsWith('-') ? -1 : 1;
    return rows.toSorted((one, other) => {
        const [a, b] = [valueOf(column, one), valueOf(column, other)];
        if (a === null || b === null)
            return (a === null) - (b === null);
        return direction * (typeof a === 'number' ? a - b : collator.compare(a, b));
    });
}

function grid(view, {rows, after, total}) {
    const isLong = total > SHORT_ROWS;
    const drawn = isLong ? Math.ceil(innerHeight / ROW_PX) + 2 * SPARE_ROWS : total;
    const first = Math.max(0, Math.min(view.state.top - SPARE_ROWS, total - drawn));
    const end = Math.min(total, first + drawn);
    const lines = Array.from({length: end - first}, (_, step) => {
        const row = rows[first + step - after];
        return row ? line(view, row, first + step, rows) : h('tr.awaited', h('td', {colspan: view.columns.length}));
    });
    const onscroll = ({currentTarget: scroller}) => {
        Object.assign(view.state, {scroller, top: Math.floor(scroller.scrollTop / ROW_PX)});
        redraw();
    };
    return h('.scroller', {class: isLong && 'long', onscroll},
        h('table', {'data-table': view.id, 'aria-rowcount': total + 1},
            h('thead', h('tr',
                view.selection && h('th.tick', rows.length === total && tick(view, rows, t('table.tickAll'))),
                view.columns.map(column => columnHead(view, column)))),
            h('tbody', gap('above', first), lines, gap('below', total - end))));
}

const gap = (key, rows) => rows > 0 && h('tr.gap', {key: ` ${key}`, style: {height: `${rows * ROW_PX}px`}});

const classesOf = column => ['number', 'grow', 'minor'].filter(name => column[name]).join(' ');

function columnHead({sort, sortName}, column) {
    const {field, title, hint, number, sortable = Boolean(field && title)} = column;
    const order = {[field]: 'ascending', [`-${field}`]: 'descending'}[sort];
    const descends = order ? order === 'ascending' : number;
    const onclick = () => setQuery({[sortName]: descends ? `-${field}` : field});
    const label = h('span', {class: hint && 'hinted'}, title);
    return h('th', {class: classesOf(column), scope: 'col', title: hint, 'aria-sort': order}, sortable
        ? h('button', {type: 'button', onclick}, label, order && icon(order === 'ascending' ? 'up' : 'down')) : label);
}

function line(view, row, index, rows) {
    const open = view.open ?? (view.href && (() => go(view.href(row))));
    const onclick = event => {
        if (!event.target.closest('a, button, input, .tick') && getSelection().isCollapsed)
            open(row);
    };
    return h('tr', {
        key: view.key?.(row) ?? index,
        class: [open && 'opens', view.tone?.(row)].filter(Boolean).join(' '),
        tabindex: -1,
        'aria-rowindex': index + 2,
        onclick: open && onclick,
    },
    view.selection && h('td.tick', tick(view, [row], t('table.tick'))),
    view.columns.map(column =>
        h('td', {class: classesOf(column), 'data-field': column.field}, cell(column, row, rows))));
}

function cell(column, row, rows) {
    const value = column.cell ? column.cell(row, rows) : valueOf(column, row);
    if (value === null || value === undefined)
        return unknown(row.why);
    if (column.cell || !column.number)
        return value;
    const text = (column.number === true ? count : column.number)(value);
    return value === 0 ? h('span.muted', text) : text;
}

function tick({key, state: {ticked}}, rows, label) {
    const onchange = ({target}) => {
        rows.forEach(row => target.checked ? ticked.set(key(row), row) : ticked.delete(key(row)));
        redraw();
    };
    const checked = rows.every(row => ticked.has(key(row)));
    return h('input', {type: 'checkbox', 'aria-label': label, checked, onchange});
}

// A row that is deleted or filtered away loses its tick: nobody shall act on what he cannot see.
function selectionBar({selection, key, state}, list) {
    if (state.ticked.size && list && list.rows.length === list.total) {
        const present = new Set(list.rows.map(key));
        state.ticked.forEach((_, id) => present.has(id) || state.ticked.delete(id));
    }
    const rows = [...state.ticked.values()];
    return rows.length > 0 && [h('span.muted', t('table.ticked', {n: rows.length})), selection(rows)];
}
