// Where the console begins in the browser: THE table of pages, and which of them is drawn.

import loginPage from './pages/login.js';
import {match} from './parts/address.js';
import {connection, get} from './parts/api.js';
import {empty, failure, link, ready} from './parts/kit.js';
import {explainInvalidFields} from './parts/refusals.js';
import {mount, redraw, remember} from './parts/screen.js';
import {session, setSession} from './parts/session.js';
import {escapeMarks, h} from './parts/view.js';
import {t} from './parts/words.js';
import {frame} from './shell/frame.js';
import {listenToKeys} from './shell/keys.js';

// Those with an icon are in the navigation; `g` and then `key` goes there.
const PAGES = [
    {pattern: '/', file: 'overview', title: 'nav.overview', icon: 'overview', key: 'o'},
    {pattern: '/topics', file: 'topics', title: 'nav.topics', icon: 'topics', key: 't'},
    {pattern: '/topics/:name', file: 'topic', title: 'nav.topics'},
    {pattern: '/groups', file: 'groups', title: 'nav.groups', icon: 'groups', key: 'g'},
    {pattern: '/groups/:name', file: 'group', title: 'nav.groups'},
    {pattern: '/messages', file: 'messages', title: 'nav.messages', icon: 'messages', key: 'm'},
    {pattern: '/messages/:id', file: 'message', title: 'nav.messages'},
    {pattern: '/dead-letters', file: 'dead-letters', title: 'nav.deadLetters', icon: 'deadLetters', key: 'd'},
    {pattern: '/cluster', file: 'cluster', title: 'nav.cluster', icon: 'cluster', key: 'c'},
    {pattern: '/quotas', file: 'quotas', title: 'nav.quotas', icon: 'quotas', key: 'q'},
    {pattern: '/access', file: 'access', title: 'nav.access', icon: 'access', key: 'u'},
    {pattern: '/doctor', file: 'doctor', title: 'nav.doctor', icon: 'good', key: 'f'},
    {pattern: '/changes', file: 'changes', title: 'nav.changes', icon: 'changes', key: 'h'},
    {pattern: '/about', file: 'about', title: 'nav.about', icon: 'info', key: 'a'},
];
const PLACES = PAGES.filter(page => page.icon);

function moduleOf({file}) {
    return remember(`page ${file}`, () => {
        const answer = {};
        import(`./pages/${file}.js`).then(data => answer.data = data, error => answer.error = error).then(redraw);
        return answer;
    });
}

// A page that fails on some answer must neither leave old numbers on the screen nor take the navigation with it.
function content(page, values) {
    try {
        return ready(moduleOf(page), module => module.default(values));
    } catch (error) {
        reportError(error);
        return failure(error);
    }
}

const nowhere = () => empty(t('shell.noPage'), location.pathname, {action: link('/', t('nav.overview'))});

function draw() {
    if (!session.user)
        return loginPage();
    const page = PAGES.find(({pattern}) => match(pattern));
    const values = page ? match(page.pattern) : {};
    document.title = escapeMarks([...Object.values(values), t(page?.title ?? 'shell.noPage'), 'LedgerMQ'].join(' · '));
    return frame(PLACES, page, h('.stack', {key: location.pathname}, page ? content(page, values) : nowhere()));
}

connection.addEventListener('loggedOut', () => {
    document.querySelectorAll('dialog').forEach(dialog => dialog.close());
    setSession({user: null});
});
setSession(await get('/session').catch(() => ({})));
mount(document.getElementById('app'), draw);
listenToKeys(PLACES);
explainInvalidFields();
