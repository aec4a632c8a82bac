// The small pieces that all pages are made of. A tone is 'good', 'warn', 'bad', 'info' or 'plain'.

import {query, setQuery, withQuery} from './address.js';
import {DASH, SECOND, ago, time} from './format.js';
import {icon} from './icons.js';
import {explained} from './refusals.js';
import {h, patch} from './view.js';
import {hasWord, t} from './words.js';

const OLD_MS = 10 * SECOND;

export const link = (href, ...content) => h('a', {href}, content);
export const badge = (tone, text) => h('span.badge', {class: tone}, icon(tone), text);
export const tag = text => h('span.tag', text);

/** A name from outside, of any length: cut to fit, whole in the tooltip; a link if there is an `href`. */
export const name = (text, href) => h(href ? 'a.name' : 'span.name', {href, title: text}, text);

/** "5 min ago", and the time in the tooltip. */
export const moment = ms => ms ? h('time', {title: time(ms)}, ago(ms)) : unknown('never');

/** The dash for a value that is not known. `why` is the server's code for the reason. */
export function unknown(why) {
    const reason = hasWord(`why.${why}`) ? t(`why.${why}`) : why ?? t('why.unknown');
    return h('span.unknown', {title: reason, role: 'img', 'aria-label': reason}, DASH);
}

/** Says how old the numbers next to it are, but only if they are old. `at` is when they were learned. */
export function age(at) {
    return at > 0 && Date.now() - at > OLD_MS
        && h('span.age', {title: time(at)}, icon('changes'), t('time.asOf', {ago: ago(at)}));
}

/** The top of a page. `parent` is [href, text] of the list that it belongs to; `beside` stands next to the title. */
export function heading({title, parent, beside, subtitle, actions}) {
    return h('header.heading',
        h('.heading-text',
            parent && h('.crumbs', link(...parent), icon('right')),
            h('.row', h('h1', title), beside),
            subtitle && h('p.muted', subtitle)),
        h('.actions', actions));
}

/** `flush` lets the content reach the edges. */
export function card({title, beside, actions, flush, key}, ...content) {
    return h('section.card', {key},
        (title || beside || actions) && h('header', title && h('h2', title), beside, h('.actions', actions)),
        h('.card-body', {class: flush && 'flush'}, content));
}

/** `kind`: 'primary', 'danger', 'quiet', 'small', or several. With a reason in `refused` it is greyed and says why. */
export function button(text, onclick, {kind, icon: shape, refused, submit, title} = {}) {
    return h('button.button', {
        class: kind,
        type: submit ? 'submit' : 'button',
        title: refused || title,
        'aria-disabled': Boolean(refused),
        onclick: refused ? event => event.preventDefault() : onclick,
    }, shape && icon(shape), text);
}

/** A button that unfolds items: {text, run, refused, danger}. Without a text it shows three dots. */
export function menu(text, items, options = {}) {
    const open = event => unfold(event.currentTarget, items.filter(Boolean));
    return text ? button([text, icon('unfold')], open, options)
        : button(null, open, {icon: 'more', title: t('do.more'), ...options});
}

function unfold(opener, items) {
    const list = h('.menu', {popover: 'auto', role: 'menu', onkeydown: moveInMenu});
    list.ontoggle = event => void (event.newState === 'closed' && list.remove());
    patch(list, items.map(({text, run, refused, danger}, index) => h('button', {
        role: 'menuitem',
        class: danger && 'danger',
        autofocus: index === 0,
        'aria-disabled': Boolean(refused),
        onclick: !refused && (() => {
            list.hidePopover();
            run();
        }),
    }, text, refused && h('small', refused))));
    document.querySelector('.menu')?.remove();
    (opener.closest('dialog') ?? document.body).append(list);
    list.showPopover();
    const {top, right, bottom} = opener.getBoundingClientRect();
    const fitsBelow = bottom + list.offsetHeight < innerHeight;
    list.style.left = `${Math.max(8, right - list.offsetWidth)}px`;
    list.style.top = `${fitsBelow ? bottom + 4 : Math.max(8, top - list.offsetHeight - 4)}px`;
}

function moveInMenu(event) {
    const next = {ArrowDown: event.target.nextSibling, ArrowUp: event.target.previousSibling}[event.key];
    if (next !== undefined)
        event.preventDefault();
    next?.focus();
}

/** Tabs, and the content of the one that the address names. Each is {id, title, draw}. */
export function tabs(list) {
    const chosen = list.find(tab => tab.id === query('tab')) ?? list[0];
    const href = tab => withQuery(location.pathname, {tab: tab === list[0] ? null : tab.id});
    return [
        h('nav.tabs', list.map(tab => h('a', {href: href(tab), 'aria-current': tab === chosen}, tab.title))),
        h('.stack', {key: chosen.id}, chosen.draw()),
    ];
}

/** One of a few options, each [value, text, refused], side by side. */
export function choice(options, chosen, choose) {
    return h('.choice', {role: 'group'}, options.map(([value, text, refused]) => h('button', {
        type: 'button',
        title: refused,
        'aria-pressed': String(value === chosen),
        'aria-disabled': Boolean(refused),
        onclick: !refused && (() => choose(value)),
    }, text)));
}

/** A field whose text is the value `parameter` of the address. */
export function filter(placeholder, parameter = 'q') {
    const oninput = event => setQuery({[parameter]: event.target.value});
    return h('label.filter', icon('search'),
        h('input', {type: 'search', placeholder, 'aria-label': placeholder, value: query(parameter), oninput}));
}

export const field = (label, input, hint) => h('label.field', h('span', label), input, hint && h('small', hint));
export const notice = (tone, ...content) => h('.notice', {class: tone, role: 'status'}, icon(tone), h('div', content));

/** A list of [label, value]. */
export function facts(pairs) {
    return h('dl.facts', pairs.filter(Boolean).map(([label, value]) => [h('dt', label), h('dd', value ?? unknown())]));
}

/** A strip of large numbers: [label, value, note]. */
export function figures(list) {
    return h('dl.figures', list.filter(Boolean).map(([label, value, note]) =>
        h('div', h('dt', label), h('dd', value ?? unknown(), note && h('small', note)))));
}

export function empty(title, hint, {icon: shape = 'search', action} = {}) {
    return h('.empty', h('.empty-icon', icon(shape)), h('strong', title), hint && h('p', hint), action);
}

export const loading = () => h('.loading', {role: 'status', 'aria-label': t('shell.loading')}, h('i'), h('i'), h('i'));

/** An error of the API: what kind, then what the server says. */
export function failure(error) {
    const kind = hasWord(`error.${error.status}`) ? t(`error.${error.status}`) : t('error.other');
    const tone = error.status === 501 ? 'plain' : 'bad', detail = error.detail ?? error.message;
    return notice(tone, h('strong.failure', kind), h('p', {title: detail}, explained(detail)));
}

/** Draws an answer of `live` or `once`: a placeholder while it is awaited, its error, or draw(data). */
export function ready({data, error}, draw) {
    if (error)
        return failure(error);
    return data ? draw(data) : loading();
}
