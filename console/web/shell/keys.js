// The keyboard: search, going to pages, moving in tables.

import {go} from '../parts/address.js';
import {dialog} from '../parts/dialog.js';
import {facts} from '../parts/kit.js';
import {session} from '../parts/session.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';
import {openPalette} from './palette.js';

const KEYS = [
    {key: '/', also: 'Ctrl K', text: 'shell.search', run: openPalette},
    {key: 'f', text: 'keys.filter', run: () => document.querySelector('main input[type=search]')?.focus()},
    {key: 'j', text: 'keys.next', run: () => moveRow(1)},
    {key: 'k', text: 'keys.previous', run: () => moveRow(-1)},
    {key: 'Enter', text: 'keys.open', run: openRow},
    {key: 'x', text: 'table.tick', run: () => focusedRow()?.querySelector('.tick input')?.click()},
    {key: '?', text: 'keys.title', run: showKeys},
];

const focusedRow = () => document.activeElement.closest('tr');

function moveRow(step) {
    const rows = [...document.querySelectorAll('main tr[tabindex]')];
    const row = rows[Math.max(0, rows.indexOf(focusedRow()) + step)];
    row?.focus({preventScroll: true});
    row?.scrollIntoView({block: 'nearest'});
}

function openRow() {
    const row = focusedRow();
    (row.onclick ? row : row.querySelector('a, button'))?.click();
}

export function showKeys(places) {
    const keys = (...names) => h('.row', names.map(name => name && h('kbd', name)));
    dialog(() => ({
        title: t('keys.title'),
        body: facts([
            ...KEYS.map(({key, also, text}) => [keys(key, also), t(text)]),
            ...places.map(({key, title}) => [keys('g', key), t('keys.go', {page: t(title)})]),
        ]),
    }));
}

// The key as KEYS names it; null if it belongs to the browser, a field, a button or a dialog.
function keyOf({key, target, ctrlKey, metaKey, altKey}) {
    if (!session.user || document.querySelector('dialog[open]'))
        return null;
    if (ctrlKey || metaKey || altKey)
        return key === 'k' && !altKey ? '/' : null;
    if (target.matches('input:not([type=checkbox]), textarea, select'))
        return null;
    return key === 'Enter' && !target.matches('tr') ? null : key;
}

export function listenToKeys(places) {
    let previous = null;
    addEventListener('keydown', event => {
        const key = keyOf(event);
        const place = previous === 'g' && places.find(each => each.key === key);
        const run = place ? () => go(place.pattern) : KEYS.find(each => each.key === key)?.run;
        previous = run ? null : key;
        if (run) {
            event.preventDefault();
            run(places);
        }
    });
}
