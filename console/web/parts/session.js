// Who is logged in, and what this user and this cluster can do. The server enforces it; the pages only explain it.

import {redraw} from './screen.js';
import {t} from './words.js';

const ROLES = ['viewer', 'operator', 'admin'];

/** The answer of GET /session, and `lacking`: the names of the capabilities that the brokers do not have. */
export const session = {user: null, lacking: []};

export function setSession(fields) {
    Object.assign(session, fields);
    redraw();
}

/** The reason why something that needs this role and this capability is greyed, or null. */
export function needs(role, capability) {
    if (session.lacking.includes(capability))
        return t('why.notSupported');
    if (ROLES.indexOf(session.role) < ROLES.indexOf(role))
        return t('shell.needsRole', {role: t(`role.${role}`)});
    return null;
}
