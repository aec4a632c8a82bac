// Reads the bytes of a message that are not UTF-8. Older Chinese systems write GBK, which the browser can decode.

const CHARACTER_MAX_BYTES = 4;
const CONTROL = /[^\P{Cc}\t\n\r]/u;

/** @param {string} text base64, of either alphabet */
export const fromBase64 = text =>
    Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), letter => letter.charCodeAt(0));

/**
 * Returns null if the bytes are not valid in this charset.
 * @param {string} charset
 * @param {Uint8Array} data
 */
function decodeStrictly(charset, data) {
    try {
        return new TextDecoder(charset, {fatal: true}).decode(data);
    } catch {
        return null;
    }
}

/**
 * Returns the text and the number of its bytes if `data` looks like GBK, or else null. Latin-1 is often valid GBK too,
 * but seldom has two high bytes in a row.
 * @param {Uint8Array} data
 * @param {boolean} [isCut] more bytes follow, so the last character may be incomplete
 */
export function readGbk(data, isCut = false) {
    if (!data.some((byte, at) => byte > 0x7f && data[at + 1] > 0x7f) || decodeStrictly('utf-8', data) !== null)
        return null;
    for (let cut = 0; cut < (isCut ? CHARACTER_MAX_BYTES : 1); cut++) {
        const length = data.length - cut, text = decodeStrictly('gb18030', data.subarray(0, length));
        if (text !== null)
            return CONTROL.test(text) ? null : {text, length};
    }
    return null;
}

/**
 * @param {Uint8Array} data
 * @param {boolean} [isCut]
 */
const textOf = (data, isCut) => readGbk(data, isCut)?.text ?? new TextDecoder().decode(data);

/**
 * The tag or the keys of a message.
 * @param {Record<string, string>} message
 * @param {'tags' | 'keys'} field
 */
export const labelOf = (message, field) =>
    message[`${field}Base64`] ? textOf(fromBase64(message[`${field}Base64`]), true) : message[field];

/**
 * The properties of a message, each as [name, value].
 * @param {{properties: Record<string, string>, propertiesBase64?: string}} message
 */
export function propertiesOf({properties, propertiesBase64}) {
    if (!propertiesBase64)
        return Object.entries(properties);
    // The bytes 1 and 2 end a name and a value, and are never part of a character.
    const pairs = String.fromCharCode(...fromBase64(propertiesBase64)).split('\x02').map(pair => pair.split('\x01'));
    return pairs.filter(pair => pair.length > 1)
        .map(pair => pair.map(part => textOf(Uint8Array.from(part, letter => letter.charCodeAt(0)))));
}
