// Ctrl-K: one search for pages, topics, groups, clients, brokers, messages and actions.

import {createTopic, definitionActions, groupActions, topicActions} from '../backlog/actions.js';
import {go, match, path, withQuery} from '../parts/address.js';
import {modal} from '../parts/dialog.js';
import {icon} from '../parts/icons.js';
import {CHOICES, prefer} from '../parts/preferences.js';
import {once, redraw, steady} from '../parts/screen.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';

const KINDS = {
    topic: {shape: 'topics', href: ({name}) => path`/topics/${name}`},
    group: {shape: 'groups', href: ({name}) => path`/groups/${name}`},
    client: {shape: 'client', href: ({group}) => path`/groups/${group}`},
    broker: {shape: 'cluster', href: () => '/cluster'},
};

const goTo = (kind, shape, text, href) => ({kind, shape, text, run: () => go(href)});

// Those of the topic or group whose page is open.
function actionsHere() {
    const [topic, group] = [match('/topics/:name'), match('/groups/:name')];
    const row = group && once(path`/groups/${group.name}`).data;
    const actions = topic ? topicActions(topic.name) : row ? groupActions(row) : [];
    return actions.map(action => ({...action, text: `${action.text}: ${(topic ?? group).name}`}));
}

function fixedEntries(places) {
    const setting = name => CHOICES[name].map(value =>
        ({text: `${t(`prefer.${name}`)}: ${t(`prefer.${value}`)}`, run: () => prefer(name, value)}));
    const actions = [actionsHere(), createTopic(), definitionActions(), setting('theme'), setting('language')].flat();
    return [
        ...places.map(place => goTo('page', place.icon, t(place.title), place.pattern)),
        ...actions.map(action => ({kind: 'action', shape: 'right', ...action})),
    ];
}

function entriesFor(q, places) {
    const fixed = fixedEntries(places).filter(({text}) => text.toLowerCase().includes(q.toLowerCase()));
    if (!q)
        return fixed;
    const names = steady('names', once(withQuery('/search', {q}))).data?.rows ?? [];
    return [
        ...names.map(row => goTo(row.kind, KINDS[row.kind].shape, row.name, KINDS[row.kind].href(row))),
        ...fixed,
        goTo('message', 'messages', t('palette.findMessage', {q}), withQuery('/messages', {q})),
    ];
}

export function openPalette(places) {
    const state = {text: '', chosen: 0};
    modal('palette', close => {
        const entries = entriesFor(state.text.trim(), places);
        const take = entry => {
            if (entry.refused)
                return;
            close();
            entry.run();
        };
        state.chosen = Math.min(state.chosen, entries.length - 1);
        return [
            h('label', icon('search'), input(state, entries, take), h('kbd', 'Esc')),
            h('ul', {id: 'found', role: 'listbox'}, entries.map((entry, index) => h('li', {
                id: `found-${index}`, role: 'option', class: entry.refused && 'muted', onclick: () => take(entry),
                'aria-selected': index === state.chosen,
            },
            icon(entry.shape), h('span.name', entry.text), h('small', entry.refused || t(`palette.${entry.kind}`))))),
        ];
    });
}

function input(state, entries, take) {
    const oninput = ({target}) => {
        Object.assign(state, {text: target.value, chosen: 0});
        redraw();
    };
    // While Chinese is composed, Enter and the arrows choose characters.
    const onkeydown = event => {
        const step = {ArrowDown: 1, ArrowUp: -1, Enter: 0}[event.key];
        if (step === undefined || event.isComposing)
            return;
        event.preventDefault();
        state.chosen = (state.chosen + step + entries.length) % entries.length;
        document.getElementById(`found-${state.chosen}`).scrollIntoView({block: 'nearest'});
        if (event.key === 'Enter')
            take(entries[state.chosen]);
        redraw();
    };
    return h('input', {
        role: 'combobox', placeholder: t('palette.hint'), maxlength: 255, spellcheck: 'false', oninput, onkeydown,
        'aria-expanded': true, 'aria-controls': 'found', 'aria-activedescendant': `found-${state.chosen}`,
    });
}
