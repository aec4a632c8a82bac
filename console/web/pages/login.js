// The login. It stands in for whatever page the address names, so a link still leads there afterwards.

import {post} from '../parts/api.js';
import {button, choice, failure, field, notice} from '../parts/kit.js';
import {CHOICES, prefer, preferences} from '../parts/preferences.js';
import {redraw, remember} from '../parts/screen.js';
import {setSession} from '../parts/session.js';
import {h} from '../parts/view.js';
import {t} from '../parts/words.js';

export default function loginPage() {
    const attempt = remember('login', () => ({error: null}));
    const onsubmit = event => {
        event.preventDefault();
        post('/session', Object.fromEntries(new FormData(event.currentTarget)))
            .then(setSession, error => attempt.error = error).then(redraw);
    };
    const input = attributes => h('input', {required: true, autocapitalize: 'off', ...attributes});
    const languages = CHOICES.language.map(language => [language, t(`prefer.${language}`)]);
    return h('main.login',
        h('img', {src: '/logo.svg', alt: ''}),
        h('h1', t('login.title')),
        h('form.card.stack', {onsubmit},
            field(t('login.user'), input({name: 'user', autocomplete: 'username', autofocus: true})),
            field(t('login.password'), input({name: 'password', type: 'password', autocomplete: 'current-password'})),
            attempt.error && (attempt.error.status === 401 ? notice('bad', t('login.wrong')) : failure(attempt.error)),
            button(t('login.in'), null, {kind: 'primary', submit: true}),
            h('small', t('login.hint'))),
        choice(languages, preferences.language, language => prefer('language', language)));
}
