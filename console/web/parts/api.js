// api.js - the only way from a page to the server. Paths are those of openapi.yaml, without /api/v1.
//
//   const topic = await get(path`/topics/${name}`);
//   const plan = await post('/plans', {action, args});
//   const stop = subscribe(withQuery('/topics', {sort: '-lag'}), draw, showProblem);
//
// GET /session gives {user, role, readOnly, seesBodies, otherConsoles, version}, with user null before the login.
// POST /session {user, password} logs in and gives the same; POST /session/end logs out.

const ROOT = '/api/v1';
const RECONNECT_MS = 2000;
const SILENCE_MS = 15000; // the server writes at least every 5 s

// Tells the shell: 'online' and 'offline' as the stream comes and goes, 'loggedOut' when the session has ended.
export const connection = new EventTarget();
const announce = what => connection.dispatchEvent(new Event(what));

// What get and post throw: {status, type, title, detail} and all else that the answer holds.
// Status 0, type 'unreachable': the console did not answer.
export class Problem extends Error {
    constructor(status, fields) {
        super(fields.detail);
        Object.assign(this, fields, {status});
    }
}

// A template tag that percent-encodes what is put in: %RETRY%billing is a legal name.
export const path = (texts, ...names) => String.raw(texts, ...names.map(encodeURIComponent));

// Parameters that are null, undefined or '' are left out.
export function withQuery(apiPath, params = {}) {
    const query = String(new URLSearchParams(Object.entries(params).filter(([, value]) => (value ?? '') !== '')));
    return query ? `${apiPath}?${query}` : apiPath;
}

// For links that download.
export const href = (apiPath, params) => ROOT + withQuery(apiPath, params);

async function call(url, options) {
    let answer, value;
    try {
        answer = await fetch(url, options);
        value = await answer.json();
    } catch (error) {
        const type = answer?.status === 413 ? 'tooLarge' : 'unreachable';
        throw new Problem(answer?.status ?? 0, {type, detail: answer?.statusText ?? error.message});
    }
    if (answer.ok) return value;
    if (value.type === 'notLoggedIn') announce('loggedOut');
    throw new Problem(answer.status, value);
}

export const get = (apiPath, params) => call(href(apiPath, params));

export const post = (apiPath, body = {}) =>
    call(href(apiPath), {method: 'POST', headers: {'Content-Type': 'application/json'}, body: JSON.stringify(body)});

// ---- live: one event stream for all that the tab shows, at most 16 paths ----

const watchers = new Set();
let stream = null;
let timer = 0;

// Calls onValue with the whole answer of a GET, now and whenever it changes, or onProblem while the GET fails.
// Returns the function that ends this.
export function subscribe(apiPath, onValue, onProblem = () => {}) {
    const watcher = {apiPath, onValue, onProblem};
    watchers.add(watcher);
    schedule(connect, 0);
    return () => watchers.delete(watcher) && schedule(connect, 0);
}

function schedule(step, afterMs) {
    stream?.close();
    clearTimeout(timer);
    timer = setTimeout(step, afterMs);
}

// A hidden tab has no stream: a browser allows six connections to one host, for all its tabs together.
document.addEventListener('visibilitychange', () => schedule(connect, 0));

function connect() {
    if (document.hidden || watchers.size === 0) return;
    const paths = [...new Set([...watchers].map(watcher => watcher.apiPath))];
    const values = [];
    stream = new EventSource(`${ROOT}/events?${paths.map(see => path`see=${see}`).join('&')}`);
    stream.onopen = () => announce('online');
    stream.onerror = lose;
    on('state', ({see, status, value}) => deliver(paths[see], status, (values[see] = value)));
    on('rows', ({see, changes}) => deliver(paths[see], 200, changes.reduce(applyChange, values[see])));
    on('alive', () => {});
    expectEvent();
}

function on(name, handle) {
    stream.addEventListener(name, event => {
        expectEvent();
        handle(JSON.parse(event.data));
    });
}

// Old numbers must not look fresh when a network swallows the stream without closing it.
function expectEvent() {
    clearTimeout(timer);
    timer = setTimeout(lose, SILENCE_MS);
}

function lose() {
    announce('offline');
    schedule(recover, RECONNECT_MS);
}

// EventSource does not tell why it failed.
async function recover() {
    const session = await get('/session').catch(() => null);
    if (!session) lose();
    else if (session.user) schedule(connect, 0);
    else announce('loggedOut');
}

// A change is the way to a value, and the new value: [['rows', 3, 'lag'], 1204].
function applyChange(root, [way, value]) {
    way.slice(0, -1).reduce((node, key) => node[key], root)[way.at(-1)] = value;
    return root;
}

// Each gets a copy: a page that sorts its rows must not move them under the next change.
function deliver(apiPath, status, value) {
    for (const watcher of [...watchers]) {
        if (watcher.apiPath !== apiPath || !watchers.has(watcher)) continue;
        if (status < 400) watcher.onValue(structuredClone(value));
        else watcher.onProblem(new Problem(status, value));
    }
}
