// Makes elements, and changes those on the screen to look like newly made ones. Text only ever becomes text nodes:
// a topic named <script> is harmless. Direction marks in it are spelled out, or they would reorder what is shown.

const SVG = 'http://www.w3.org/2000/svg';
const given = new WeakMap();    // element -> the attributes that it was made with
const kept = new WeakSet();     // elements that look after their own content
const standsFor = new WeakMap();

const TEXT_ATTRIBUTES = ['title', 'aria-label', 'placeholder'];
const DIRECTION_MARKS = /[\p{Bidi_Control}\u2028\u2029]/gu;

/** Writes direction marks and Unicode's line separators as \u202e, like mqadmin. Escaped JSON is the same JSON. */
export const escapeMarks = text =>
    String(text).replace(DIRECTION_MARKS, mark => `\\u${mark.charCodeAt(0).toString(16).padStart(4, '0')}`);

const isNothing = value => value === null || value === undefined || value === false;

/** h('a.button', {href, onclick, key}, 'text', [more]). Attributes are optional; null and false are left out. */
export const h = (selector, ...rest) => make(tag => document.createElement(tag), selector, rest);
export const svg = (selector, ...rest) => make(tag => document.createElementNS(SVG, tag), selector, rest);

/** Marks an element that `patch` places as it is and never looks into, such as the canvas of a curve. */
export function keep(element) {
    kept.add(element);
    return element;
}

function make(create, selector, rest) {
    const [tag, ...classes] = selector.split('.');
    const attributes = rest[0]?.constructor === Object ? {...rest.shift()} : {};
    attributes.class = [...classes, attributes.class].filter(Boolean).join(' ') || null;
    const element = create(tag || 'div');
    element.append(...nodesOf(rest));
    setAttributes(element, attributes);
    return element;
}

function nodesOf(children) {
    return children.flat(Infinity).filter(child => !isNothing(child)).map(child => {
        if (!(child instanceof Node))
            return document.createTextNode(escapeMarks(child));
        return kept.has(child) && child.isConnected ? standIn(child) : child;
    });
}

// Putting a kept element into a new parent would take it off the screen, in the middle of a drag perhaps.
function standIn(element) {
    const comment = document.createComment('');
    standsFor.set(comment, element);
    return comment;
}

function withoutStandIns(node) {
    const comments = document.createNodeIterator(node, NodeFilter.SHOW_COMMENT);
    for (let comment; (comment = comments.nextNode());)
        comment.replaceWith(standsFor.get(comment));
    return node;
}

// Compares with what was given last time, not with the element: what the user typed or unfolded stays.
function setAttributes(element, attributes) {
    const before = given.get(element) ?? {};
    for (const name of Object.keys({...before, ...attributes}))
        if (name !== 'key' && before[name] !== attributes[name])
            setAttribute(element, name, attributes[name]);
    given.set(element, attributes);
}

function setAttribute(element, name, value) {
    if (name.startsWith('on'))
        element[name] = value || null;
    else if (name === 'style')
        element.style.cssText = Object.entries(value || {}).map(pair => pair.join(':')).join(';');
    else if (name === 'value' || name === 'checked')
        element[name] = value ?? '';
    else if (isNothing(value))
        element.removeAttribute(name);
    else if (TEXT_ATTRIBUTES.includes(name))
        element.setAttribute(name, escapeMarks(value));
    else
        element.setAttribute(name, value === true && !name.startsWith('aria-') ? '' : value);
}

/** Gives `parent` these children. It reuses the nodes that it has: by `key`, else by tag and first class, in order. */
export function patch(parent, ...children) {
    patchChildren(parent, nodesOf(children));
}

function kindOf(node) {
    return kept.has(node) ? node : `${node.nodeName} ${given.get(node)?.key ?? node.classList?.[0]}`;
}

function patchChildren(parent, wanted) {
    const unused = Map.groupBy(parent.childNodes, kindOf);
    const nodes = wanted.map(node => standsFor.get(node) ?? node).map(node => {
        const twin = unused.get(kindOf(node))?.shift();
        return twin ? patchNode(twin, node) : withoutStandIns(node);
    });
    for (const node of [...unused.values()].flat())
        if (node.parentNode === parent)
            node.remove();
    arrange(parent, nodes);
}

function patchNode(node, wanted) {
    if (node instanceof Text) {
        if (node.data !== wanted.data)
            node.data = wanted.data;
    } else if (node !== wanted) {
        patchChildren(node, [...wanted.childNodes]);
        setAttributes(node, given.get(wanted) ?? {});
    }
    return node;
}

// A node that is moved loses focus and selection. So the one that the user is in stays, and the others move around it.
function arrange(parent, nodes) {
    let next = parent.firstChild;
    for (const node of nodes) {
        if (node === next || (node.parentNode === parent && isInUse(node) && comesAfter(node, next)))
            next = node.nextSibling;
        else
            parent.insertBefore(node, next);
    }
}

const isInUse = node => node.contains(document.activeElement) || node.contains(getSelection().anchorNode);
const comesAfter = (node, other) => other?.compareDocumentPosition(node) & Node.DOCUMENT_POSITION_FOLLOWING;
