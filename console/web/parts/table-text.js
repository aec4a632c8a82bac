// A table for the clipboard: as aligned text, as CSV, or as the mqadmin command that prints the same.

import {get} from './api.js';
import {copy, toast} from './dialog.js';
import {escapeMarks} from './view.js';
import {t} from './words.js';

const PAGE_ROWS = 1000;

export const valueOf = (column, row) => (column.value ? column.value(row) : row[column.field]) ?? null;

/** command`topicStatus -t ${name}` quotes the values for a shell: | is legal in a name. */
export function command(texts, ...values) {
    return `mqadmin ${String.raw(texts, ...values.map(shellWord))}`;
}

// A terminal acts on a pasted Ctrl-C before the shell sees any quote, and what follows would be a new command.
export function shellWord(value) {
    const spelled = control => `'$'${encodeURIComponent(control).replaceAll('%', '\\x')}''`;
    return /^[\w%.:@-]+$/.test(value) ? value
        : `'${value.replaceAll("'", "'\\''").replace(/[\p{Cc}\p{Bidi_Control}]/gu, spelled)}'`;
}

export function copyItems(view, list) {
    const copyAs = format => () => allRows(view, list)
        .then(rows => copy(format(cellsOf(view.columns, rows))), error => toast(error.message, 'bad'));
    return [
        {text: t('copy.text'), run: copyAs(lines => aligned(lines.map(line => line.map(escapeMarks))))},
        {text: t('copy.csv'), run: copyAs(csv)},
        {text: t('copy.command'), run: () => copy(view.command), refused: !view.command && t('copy.noCommand')},
    ];
}

// By name, which does not change from one page to the next as a lag does: no row is missing or there twice.
async function allRows({source}, {rows, total}) {
    if (rows.length === total)
        return rows;
    const [path, parameters] = source;
    const all = [];
    for (let after = 0; after < total; after += PAGE_ROWS)
        all.push(...(await get(path, {...parameters, sort: 'name', after, limit: PAGE_ROWS})).rows);
    return all;
}

function cellsOf(allColumns, rows) {
    const columns = allColumns.filter(column => column.title && (column.field || column.value || column.text));
    const textOf = (column, row) => (column.text ? column.text(row) : valueOf(column, row)) ?? '';
    return [columns.map(column => column.title), ...rows.map(row => columns.map(column => textOf(column, row)))];
}

// A Chinese character is as wide as two letters.
const widthOf = cell => String(cell).replace(/[\u2e80-\uffef]/g, '..').length;

function aligned(lines) {
    const widths = lines[0].map((_, index) => lines.reduce((most, line) => Math.max(most, widthOf(line[index])), 1));
    const pad = (cell, index) => cell + ' '.repeat(widths[index] - widthOf(cell));
    return lines.map(line => `${line.map(cell => cell === '' ? '-' : cell).map(pad).join('  ').trimEnd()}\n`).join('');
}

// A spreadsheet would run a client id that begins with = as a formula. Some also begin a cell after ; or a tab.
export function csv(lines) {
    const formula = /(?<=^|[;\t\r\n])[ "]*[=+@\t\r-]/g;
    const harmless = cell => typeof cell === 'string' ? cell.replace(formula, "'$&") : String(cell);
    const quoted = text => /[",\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
    return lines.map(line => `${line.map(harmless).map(quoted).join(',')}\n`).join('');
}
