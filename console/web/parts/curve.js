// Numbers as pictures: curves over time (dygraphs), sparklines and bars.
//
// dygraphs writes its legend as markup with inline styles, which the Content-Security-Policy forbids and a group's name
// could abuse. So it gets numbers only, and the legend is ours.

import {DAY, clock, compact, count, shortTime, time} from './format.js';
import {name} from './kit.js';
import {preferences} from './preferences.js';
import {redraw, remember} from './screen.js';
import {h, keep, svg} from './view.js';
import {t} from './words.js';

const COLOURS = 6;      // --series-0 ... in style.css
const SPARK = {width: 72, height: 20};
const darkSystem = matchMedia('(prefers-color-scheme: dark)');

Dygraph.PLUGINS = [Dygraph.Plugins.Axes, Dygraph.Plugins.Grid];

/**
 * curve({id, title, times, series: [{title, values}], format, axis, marks: [{at, text}], range: [from, to], steps,
 * height, onzoom(from, to)}). A value of null is a gap. `format` is for the legend, `axis` for the scale. All curves
 * of a page show their values for the time that the pointer is on.
 */
export function curve(options) {
    const {id, title, times, series, format = count, marks = [], height = 150} = options;
    const pointer = remember('pointer', () => ({at: null}));
    const hasPoints = series.some(({values}) => values.some(value => value !== null));
    const shown = values => pointer.at && h('b', format(values[times.indexOf(pointer.at)]));
    const near = (times.at(-1) - times[0]) / 60;
    const mark = pointer.at && marks.find(({at}) => Math.abs(at - pointer.at) <= Math.max(near, times[1] - times[0]));
    return h('figure.curve', {key: id, 'data-curve': id},
        h('figcaption',
            title && h('h3', title),
            series.map(({title: text, values}, index) => h('span.legend',
                text && [h('i', {class: `series-${index % COLOURS}`}), name(text)], shown(values))),
            marks.length > 0 && !pointer.at && h('span.legend', h('i.mark'), t('curve.failover'))),
        h('.plot', {style: {height: `${height}px`}},
            hasPoints ? canvas(options, pointer) : h('p.muted', t('curve.empty')),
            hasPoints && pointer.at && h('time', shortTime(pointer.at), mark && ` · ${mark.text}`)));
}

function canvas(options, pointer) {
    const plot = remember(`curve ${options.id}`, newPlot, ({graph, sizes}) => {
        sizes.disconnect();
        graph?.destroy();
    });
    const look = JSON.stringify([options, preferences, darkSystem.matches]);
    if (plot.look !== look) {
        Object.assign(plot, {look, options, pointer});
        queueMicrotask(() => paint(plot));
    }
    return plot.element;
}

function newPlot() {
    const plot = {element: keep(h('.canvas', {style: {width: '100%', height: '100%'}}))};
    plot.sizes = new ResizeObserver(() => plot.graph?.resize());
    plot.sizes.observe(plot.element);
    return plot;
}

function paint(plot) {
    const {times, series} = plot.options;
    const file = times.map((at, index) => [new Date(at), ...series.map(({values}) => values[index] ?? null)]);
    if (plot.graph)
        plot.graph.updateOptions({file, ...settingsOf(plot)});
    else
        plot.graph = new Dygraph(plot.element, file, settingsOf(plot));
}

// A canvas knows no CSS variables: let the element work out the colour.
function colourOf(element, variable) {
    element.style.outlineColor = `var(--${variable})`;
    return getComputedStyle(element).outlineColor;
}

function settingsOf({element, pointer, options: {series, axis = compact, marks = [], range, steps, onzoom}}) {
    const point = at => {
        pointer.at = at;
        redraw();
    };
    const step = roundedUp(Math.max(2, ...series.flatMap(({values}) => values)) / 2);
    const ticker = () => [0, step, 2 * step].map(v => ({v, label: axis(v)}));
    return {
        labels: ['time', ...series.map((_, index) => `s${index}`)],
        colors: series.map((_, index) => colourOf(element, `series-${index % COLOURS}`)),
        gridLineColor: colourOf(element, 'line'), gridLineWidth: 1, axisLineColor: 'transparent',
        strokeWidth: 1.6, fillGraph: true, fillAlpha: 0.06, stepPlot: Boolean(steps), highlightCircleSize: 3,
        labelsUTC: preferences.zone === 'utc', axisLabelFontSize: 11,
        valueRange: [0, 2 * step], yRangePad: 8, ...(range && {dateWindow: range}),
        axes: {
            x: {drawGrid: false, pixelsPerLabel: 80, axisLabelWidth: 70, axisLabelFormatter: timeLabel},
            y: {axisLabelWidth: 42, ticker},
        },
        underlayCallback: (pen, area, graph) => drawMarks(pen, area, marks.map(({at}) => graph.toDomXCoord(at)),
            colourOf(element, 'warn')),
        highlightCallback: (_, at) => point(at),
        unhighlightCallback: () => point(null),
        zoomCallback: onzoom ?? null,
    };
}

// 230 -> 300
function roundedUp(value) {
    const unit = 10 ** Math.floor(Math.log10(value));
    return Math.ceil(value / unit) * unit;
}

function timeLabel(date, granularity, option, graph) {
    const [from, to] = graph.xAxisRange();
    if (to - from > 2 * DAY)
        return time(+date).slice(5, 16);
    return granularity < Dygraph.Granularity.MINUTELY ? clock(+date) : clock(+date).slice(0, 5);
}

function drawMarks(pen, area, places, colour) {
    pen.save();
    pen.strokeStyle = pen.fillStyle = colour;
    pen.setLineDash([3, 3]);
    for (const x of places) {
        pen.stroke(new Path2D(`M${Math.round(x) + 0.5} ${area.y}v${area.h}`));
        pen.fill(new Path2D(`M${Math.round(x) - 3.5} ${area.y}h8l-4 6z`));
    }
    pen.restore();
}

/** The shape of some values, oldest first, from 0 to the highest, or to `least` if that is more. */
export function sparkline(allValues, tone, least = 1) {
    const values = (allValues ?? []).filter(value => value !== null);
    if (values.length < 2)
        return '';
    const {width, height} = SPARK;
    const highest = Math.max(...values);
    const points = values.map((value, index) => [index * width / (values.length - 1),
        height - 1 - (height - 2) * value / Math.max(highest, least)].map(place => place.toFixed(1))).join(' ');
    return svg('svg.sparkline', {class: highest ? tone : 'plain', width, height, 'aria-hidden': true},
        svg('polygon', {points: `0,${height} ${points} ${width},${height}`}), svg('polyline', {points}));
}

/** `share` is 0 to 1. */
export const bar = (share, tone) =>
    h('span.bar', {class: tone}, h('i', {style: {width: `${(100 * Math.min(1, share || 0)).toFixed(1)}%`}}));
