// What a person chooses once and the browser remembers: language, theme and time zone.

import {redraw} from './screen.js';

export const CHOICES = {language: ['en', 'zh'], theme: ['system', 'light', 'dark'], zone: ['local', 'utc']};
export const preferences = {
    language: navigator.language.startsWith('zh') ? 'zh' : 'en',
    theme: 'system',
    zone: 'local',
};

export function prefer(name, value) {
    localStorage.setItem(name, value);
    load();
}

function load() {
    for (const [name, values] of Object.entries(CHOICES))
        if (values.includes(localStorage.getItem(name)))
            preferences[name] = localStorage.getItem(name);
    document.documentElement.lang = preferences.language === 'zh' ? 'zh-CN' : 'en';
    document.documentElement.dataset.theme = preferences.theme;
    redraw();
}

addEventListener('storage', load);
load();
