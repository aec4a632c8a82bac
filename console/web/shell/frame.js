// What is around every page: navigation, search, other consoles, preferences, and whether the numbers are live.

import {connection, post} from '../parts/api.js';
import {dialog, toast} from '../parts/dialog.js';
import {ago, compact} from '../parts/format.js';
import {icon} from '../parts/icons.js';
import {button, choice, facts, notice, tag} from '../parts/kit.js';
import {CHOICES, prefer, preferences} from '../parts/preferences.js';
import {live, redraw} from '../parts/screen.js';
import {session, setSession} from '../parts/session.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';
import {showKeys} from './keys.js';
import {openPalette} from './palette.js';

let offlineSince = null;

function setOffline(since) {
    offlineSince = since;
    redraw();
}

connection.addEventListener('online', () => setOffline(null));
connection.addEventListener('offline', () => setOffline(offlineSince ?? Date.now()));

export function frame(places, page, content) {
    const overview = live('/overview').data;
    const capabilities = live('/capabilities').data?.capabilities ?? [];
    session.lacking = capabilities.filter(({state}) => state === 'no').map(({name}) => name);
    return h('.frame', {class: offlineSince && 'offline'},
        h('header.side',
            h('a.brand', {href: '/'}, h('img', {src: '/logo.svg', alt: ''}), 'LedgerMQ'),
            h('button.finder', {onclick: () => openPalette(places)},
                icon('search'), h('span', t('shell.search')), h('kbd', 'Ctrl K')),
            h('nav', places.map(place => placeLink(place, page, overview)), otherConsoles()),
            status(),
            h('button.account', {onclick: () => showPreferences(places), title: t('shell.preferences')},
                h('span.avatar', [...session.user][0]), h('span.name', session.user), icon('settings'))),
        h('main.stack',
            offlineSince && notice('warn', t('shell.offlineSince', {ago: ago(offlineSince)})),
            overview?.noNameserver && notice('bad', t('shell.noNameserver')),
            overview?.problems.some(isOpenDoor) && notice('bad', t('shell.open')),
            content,
            overview?.rowByRow && h('footer', h('small', t('shell.rowByRow')))));
}

// An operator who trusts the network silences the problem, and with it this notice.
function isOpenDoor({kind, silencedUntil}) {
    return ['openAccess', 'openReplicaPort'].includes(kind) && !silencedUntil;
}

function placeLink(place, page, overview) {
    const n = place.pattern === '/' && overview?.problemCount;
    return h('a', {href: place.pattern, 'aria-current': place.title === page?.title && 'page'},
        icon(place.icon), t(place.title), n > 0 && h('span.count', {title: t('shell.problems', {n})}, compact(n)));
}

function otherConsoles() {
    return session.otherConsoles.length > 0 && [
        h('small', t('shell.otherConsoles')),
        session.otherConsoles.map(({name, url}) => h('a', {href: url}, icon('external'), h('span.name', name))),
    ];
}

function status() {
    const other = preferences.language === 'en' ? 'zh' : 'en';
    return h('.status',
        h('span.pulse', {class: offlineSince ? 'warn' : 'good'}, t(offlineSince ? 'shell.offline' : 'shell.live')),
        session.readOnly && tag(t('shell.readOnly')),
        preferences.zone === 'utc' && tag('UTC'),
        button(t(`prefer.${other}`), () => prefer('language', other), {kind: 'quiet small'}));
}

function showPreferences(places) {
    const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
    const row = ([name, values]) => [t(`prefer.${name}`),
        choice(values.map(value => [value, t(`prefer.${value}`, {zone})]), preferences[name], to => prefer(name, to))];
    const logOut = close => post('/session/end').then(() => {
        close();
        setSession({user: null});
    }, error => toast(error.message, 'bad'));
    dialog(close => ({
        title: t('shell.preferences'),
        body: facts([
            [t('login.user'), h('.row', session.user, tag(t(`role.${session.role}`)))],
            ...Object.entries(CHOICES).map(row),
        ]),
        actions: [button(t('keys.title'), () => showKeys(places)), button(t('login.out'), () => logOut(close))],
    }));
}
