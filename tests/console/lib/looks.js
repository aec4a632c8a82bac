// Run in a page: returns what a program can see to be wrong with its looks.

const pen = new OffscreenCanvas(1, 1).getContext('2d', {willReadFrequently: true});

// Of colours painted over each other, as WCAG defines it.
function luminance(colours) {
    for (const colour of colours) {
        pen.fillStyle = colour;
        pen.fillRect(0, 0, 1, 1);
    }
    const [red, green, blue] = [...pen.getImageData(0, 0, 1, 1).data].map(value => value / 255)
        .map(value => value <= 0.04045 ? value / 12.92 : ((value + 0.055) / 1.055) ** 2.4);
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue;
}

const grounds = element =>
    element ? [...grounds(element.parentElement), getComputedStyle(element).backgroundColor] : [];

function contrast(element) {
    const style = getComputedStyle(element);
    const ground = luminance(grounds(element)) + 0.05;
    const text = luminance([element instanceof SVGElement ? style.fill : style.color]) + 0.05;
    return Math.max(ground / text, text / ground);
}

const all = selector => [...document.querySelectorAll(selector)].filter(element => element.checkVisibility());
const hasText = element => [...element.childNodes].some(node => node instanceof Text && node.data.trim());

// One of each kind: the cells of a column all have the same colours.
const kindOf = element => element ? `${kindOf(element.parentElement)} ${element.tagName}.${element.classList}` : '';
const texts = new Map(all('body *').filter(hasText).map(each => [kindOf(each) + getComputedStyle(each).color, each]));

return [
    document.documentElement.scrollWidth > innerWidth && 'wider than the window',
    document.body.innerText.match(/.*(\bundefined\b|\bNaN\b|\bInfinity\b|\[object |\{\w+\}).*/)?.[0],
    ...[...texts.values()].filter(element => contrast(element) < 4.5).map(pale => `pale: ${pale.textContent}`),
    ...all('button').filter(button => !button.textContent && !button.title && !button.ariaLabel)
        .map(() => 'nameless button'),
].filter(Boolean);
