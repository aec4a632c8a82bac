// Doctor: the findings of `mqadmin doctor`, each with what was seen and what to do.

import {badge, button, card, empty, heading, name, ready, tag} from '../parts/kit.js';
import {once} from '../parts/screen.js';
import {h} from '../parts/view.js';
import {t, translated} from '../parts/words.js';

/**
 * @typedef {object} Finding
 * @property {string} check
 * @property {'critical' | 'warning' | 'note'} severity
 * @property {?string} broker
 * @property {?string} replica
 * @property {?string} address
 * @property {string} seen
 * @property {string} fix
 * @property {Record<string, string>} values
 */

const TONES = {critical: 'bad', warning: 'warn', note: 'info'};
const PLAIN_CARD = {title: null, beside: null, actions: null, flush: false};

/** @param {Finding} finding */
function findingCard({check, severity, broker, replica, address, seen, fix, values}) {
    const place = [broker, replica, address].filter(Boolean).join(' · ');
    return card({...PLAIN_CARD, key: `${check} ${place} ${Object.values(values).join(' ')}`},
        h('.row', badge(TONES[severity], t(`severity.${severity}`)), tag(check), place && name(place)),
        h('p.seen', translated(`seen.${check}`, values) ?? seen),
        h('p.fix.muted', translated(`fix.${check}`, values) ?? fix));
}

/** @param {{findings: Finding[]}} report */
function findingCards({findings}) {
    const allWell = h('.good', empty(t('doctor.allWell'), t('doctor.allWellHint'), {icon: 'good'}));
    return findings.length ? findings.map(findingCard) : card({...PLAIN_CARD, key: 'allWell'}, allWell);
}

export default function doctorPage() {
    const answer = once('/doctor');
    const again = () => {
        answer.data = answer.error = null;
        answer.again();
    };
    return [
        heading({
            title: t('nav.doctor'),
            parent: null,
            beside: null,
            subtitle: answer.data && t('doctor.checked', answer.data),
            actions: button(t('doctor.again'), again),
        }),
        ready(answer, findingCards),
    ];
}
