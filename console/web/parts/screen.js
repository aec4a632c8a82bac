// Keeps what is on the screen up to date: calls the draw functions of the shell, the page and the dialogs again when
// something has changed. What a draw function asks for with `live`, `once` or `remember` lasts as long as each
// further call asks for it again, so nobody unsubscribes or cleans up.

import * as api from './api.js';
import {patch} from './view.js';

const TICK_MS = 1000;   // "5 s ago" changes by itself

const views = new Set();
let drawing = null;
let isDue = false;

/** Shows draw() in `element` until the returned function is called. */
export function mount(element, draw) {
    const view = {element, draw, memory: new Map()};
    views.add(view);
    refresh(view);
    return () => {
        views.delete(view);
        forgetAllBut(view, new Set());
    };
}

export function redraw() {
    if (isDue)
        return;
    isDue = true;
    requestAnimationFrame(() => {
        isDue = false;
        views.forEach(refresh);
    });
}

function refresh(view) {
    drawing = {memory: view.memory, used: new Set()};
    patch(view.element, view.draw());
    forgetAllBut(view, drawing.used);
    drawing = null;
}

function forgetAllBut({memory}, used) {
    for (const [id, {value, end}] of memory) {
        if (!used.has(id)) {
            memory.delete(id);
            end?.(value);
        }
    }
}

/** Only while drawing: the value that make() gave the first time. end(value) is called when it is forgotten. */
export function remember(id, make, end) {
    drawing.used.add(id);
    if (!drawing.memory.has(id))
        drawing.memory.set(id, {value: make(), end});
    return drawing.memory.get(id).value;
}

function settle(answer) {
    const set = fields => {
        Object.assign(answer, fields);
        redraw();
    };
    return [data => set({data, error: null}), error => set({data: null, error})];
}

/** Only while drawing: {data, error} of a GET, both missing at first, and always up to date from then on. */
export function live(path) {
    return remember(`live ${path}`, () => {
        const answer = {};
        answer.stop = api.subscribe(path, ...settle(answer));
        return answer;
    }, answer => answer.stop());
}

/** Like `live`, for what is costly to ask: it is asked once, and once more by `again()` of the answer. */
export function once(path) {
    return remember(`once ${path}`, () => {
        const answer = {again: () => api.get(path).then(...settle(answer))};
        answer.again();
        return answer;
    });
}

/** While the answer for a new filter or range is awaited, gives the one before: no placeholder flashes up. */
export function steady(id, answer) {
    const last = remember(`steady ${location.pathname} ${id}`, () => ({answer}));
    if (answer.data || answer.error)
        last.answer = answer;
    return last.answer;
}

setInterval(redraw, TICK_MS);
