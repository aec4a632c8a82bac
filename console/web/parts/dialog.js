// What lies over the page for a moment: dialogs and toasts; and the ways out of the browser, clipboard and file.

import {icon} from './icons.js';
import {mount} from './screen.js';
import {h} from './view.js';
import {t} from './words.js';

const TOAST_MS = 4000;

/**
 * Opens a modal dialog and returns the function that closes it. `draw(close)` is called like a page, again and again,
 * and returns {title, body, actions, wide, onsubmit}. The dialog is a form: Enter or a button with `submit` calls
 * onsubmit(values by the names of the inputs).
 */
export function dialog(draw) {
    return modal('dialog', close => {
        const {title, body, actions, wide, onsubmit} = draw(close);
        const submit = event => {
            event.preventDefault();
            onsubmit?.(Object.fromEntries(new FormData(event.currentTarget)));
        };
        return h('form.dialog-form', {class: wide && 'wide', onsubmit: submit, 'aria-label': title},
            h('header', h('h2', title)),
            h('.dialog-body', body),
            actions && h('footer', actions),
            h('button.dialog-close.button.quiet', {type: 'button', onclick: close, 'aria-label': t('do.close')},
                icon('close')));
    });
}

/** A dialog without a frame. Escape closes it, and so does a link in it. */
export function modal(className, draw) {
    const element = h('dialog', {class: className});
    const close = () => element.close();
    document.body.append(element);
    const unmount = mount(element, () => draw(close));
    element.onclick = event => void (event.target.closest('a[href]:not([download])') && close());
    element.onclose = () => {
        unmount();
        element.remove();
    };
    element.showModal();
    return close;
}

export function toast(text, tone = 'good') {
    const element = h('.toast', {class: tone, role: 'status', popover: 'manual'}, icon(tone), text);
    document.querySelector('.toast')?.remove();
    document.body.append(element);
    element.showPopover();
    setTimeout(() => element.remove(), TOAST_MS);
}

/** Browsers give navigator.clipboard only to HTTPS and localhost; the older command works everywhere. */
export function copy(text) {
    document.oncopy = event => {
        event.clipboardData.setData('text/plain', text);
        event.preventDefault();
    };
    const copied = document.execCommand('copy');
    document.oncopy = null;
    if (copied)
        toast(t('copy.done'));
    else
        dialog(() => ({title: t('copy.byHand'), wide: true, body: h('textarea.mono', {rows: 16, value: text})}));
}

export function download(name, content, type = 'application/json') {
    const url = URL.createObjectURL(new Blob([content], {type}));
    h('a', {href: url, download: name}).click();
    URL.revokeObjectURL(url);
}
