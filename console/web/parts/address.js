// The address holds the view: page, tab, filter, sort order and time range. A link to it shows a colleague the same.

import {path, withQuery} from './api.js';
import {redraw} from './screen.js';

export {path, withQuery};

export const query = (name, otherwise = '') => new URLSearchParams(location.search).get(name) ?? otherwise;

/** Changes values of the address, without a step for the Back button. null removes one. */
export function setQuery(values) {
    const present = Object.fromEntries(new URLSearchParams(location.search));
    history.replaceState(null, '', withQuery(location.pathname, {...present, ...values}));
    redraw();
}

export function go(url) {
    const from = location.pathname;
    history.pushState(null, '', url);
    if (location.pathname !== from)
        scrollTo(0, 0);
    redraw();
}

/** The values of the present address for a pattern like '/topics/:name', or null if it does not match. */
export function match(pattern) {
    const found = location.pathname.match(`^${pattern.replace(/:(\w+)/g, '(?<$1>[^/]+)')}/?$`);
    return found && Object.fromEntries(Object.entries(found.groups ?? {}).map(([name, text]) => [name, decode(text)]));
}

function decode(text) {
    try {
        return decodeURIComponent(text);
    } catch {
        return text;    // typed by hand: /topics/%RETRY%billing
    }
}

function followLink(event) {
    const link = event.target.closest('a[href^="/"]:not([href^="/api/"], [download], [target])');
    if (!link || event.defaultPrevented || event.ctrlKey || event.metaKey || event.shiftKey)
        return;
    event.preventDefault();
    go(link.getAttribute('href'));
}

addEventListener('click', followLink);
addEventListener('popstate', redraw);
