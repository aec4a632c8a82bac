// The log of a broker group, with a lane for each replica. The leader's last entry is at the right edge, and each
// line of the grid is ten times further from it: 3 entries behind is as visible as 3,000,000.

import {ago, bytes, compact, count, duration, rate} from '../parts/format.js';
import {icon} from '../parts/icons.js';
import {h, svg} from '../parts/view.js';
import {t} from '../parts/words.js';

const DECADES_MIN = 3;
const LANE_PX = 56, BAR_PX = 16;

// How far an entry has come. Each stage is painted over the one before.
const STAGES = ['ledgerEndIndex', 'persistedIndex', 'committedIndex', 'appliedIndex'];

export const percentOf = share => `${(100 * share).toFixed(2)}%`;

// Replicas are asked at different moments, and a busy log grows by thousands in between. So a follower's indexes are
// placed around what its leader says of it, not compared with the leader's own.
function lastEntryFor(replica, group) {
    if (replica.role === 'leader' && replica.up)
        return replica.ledgerEndIndex;
    if (replica.behind !== null && replica.persistedIndex !== null)
        return replica.persistedIndex + replica.behind;
    return Math.max(...group.replicas.map(other => other.ledgerEndIndex));
}

function scaleOf(group) {
    const longest = Math.max(...group.replicas.map(({ledgerBeginIndex, ledgerEndIndex, behind}) =>
        ledgerEndIndex - ledgerBeginIndex + behind), 1);
    const decades = Math.max(DECADES_MIN, Math.floor(Math.log10(longest)));
    const span = Math.log1p(Math.max(longest, 10 ** decades));
    return {
        lines: [0, ...Array.from({length: decades + 1}, (_, power) => 10 ** power)],
        place: distance => Math.max(0, 1 - Math.log1p(Math.max(0, distance)) / span),
    };
}

export const gridLine = (share, y1, y2) => svg('line.grid', {x1: percentOf(share), x2: percentOf(share), y1, y2});

function log(known, group, scale) {
    const last = lastEntryFor(known, group);
    const replica = known.behind === null || known.up ? known : {...known, persistedIndex: last - known.behind};
    const place = index => scale.place(last - index);
    const begin = place(Math.min(replica.ledgerBeginIndex - 1, replica.persistedIndex));
    const top = (LANE_PX - BAR_PX) / 2;
    const bar = (kind, end, title) => svg(`rect.${kind}`, {
        x: percentOf(begin), width: percentOf(Math.max(0, end - begin)), y: top, height: BAR_PX, rx: 4,
    }, svg('title', title));
    const stages = (replica.up ? STAGES : ['persistedIndex']).filter(stage => replica[stage] !== null);
    const said = stage => `${t(`raft.${stage}`)}: ${count(replica[stage])}`;
    return svg('svg.lane-drawing', {height: LANE_PX, role: 'img', 'aria-label': stages.map(said).join(', ')},
        scale.lines.map(distance => gridLine(scale.place(distance), 0, LANE_PX)),
        stages.length > 0 && bar('lacking', 1, t('raft.lacking')),
        stages.map(stage => bar(stage, place(replica[stage]), said(stage))),
        replica.up && replica.checkpointedIndex > 0
            && svg('circle.checkpointedIndex',
                {cx: percentOf(place(replica.checkpointedIndex)), cy: top + BAR_PX + 6, r: 2.5},
                svg('title', said('checkpointedIndex'))));
}

function distanceOf({behind, lagMillis, lagBytes}) {
    if (lagMillis !== null)
        return t('raft.lag', {time: duration(lagMillis), size: bytes(lagBytes)});
    return behind === null ? t('raft.unknown') : behind > 0 ? t('raft.behind', {behind}) : t('raft.level');
}

function standing(replica, group) {
    const {up, role, inStep, joined, catchesUpInMillis, silentMillis, answeredAt} = replica;
    const distance = distanceOf(replica);
    if (!up)
        return [distance, answeredAt ? t('raft.lastSeen', {ago: ago(answeredAt)}) : t('raft.perLeader')];
    if (role === 'leader')
        return [t('raft.rate', {rate: rate(group.entriesRate)}),
            t('raft.fsync', {time: duration(replica.fsyncP99Millis)})];
    if (catchesUpInMillis && !inStep)
        return [distance, t('raft.catchesUp', {time: duration(catchesUpInMillis)})];
    if (joined === false)
        return [distance, t(role === 'standby' ? 'raft.notFilled' : 'raft.notJoined')];
    return [distance, silentMillis !== null && t('raft.ack', {time: duration(Math.max(1, silentMillis))})];
}

export const toneOf = ({up, inStep, damaged, role}) =>
    !up || damaged ? 'bad' : inStep || role === 'leader' ? 'good' : 'warn';
export const roleOf = ({up, role}) => role === 'standby' && !up ? `${t('replica.standby')} · ${t('replica.down')}`
    : t(`replica.${up ? role : 'down'}`);

function lane(replica, group, scale, actionsOf) {
    const tone = toneOf(replica);
    const [gist, detail] = standing(replica, group);
    return h('.lane',
        {key: replica.id, class: tone, 'data-replica': replica.id, 'data-role': replica.up ? replica.role : 'down'},
        h('.lane-name', h('span.node', replica.id),
            h('div', h('strong.inline', roleOf(replica), tone !== 'good' && icon(tone)),
                h('small.name', {title: replica.address}, replica.address),
                replica.zone && h('small.name.zone', {title: t('cluster.zone')}, replica.zone))),
        log(replica, group, scale),
        h('.lane-state', h('div', h('strong', gist), h('small', detail)), actionsOf(replica)));
}

export const axis = (labels, caption) => h('.lane.axis', h('.lane-name'),
    svg('svg.lane-drawing', {height: 22},
        labels.map(([share, text]) => svg('text', {x: percentOf(share), y: 15}, text))),
    h('small.lane-state', caption));

const sample = kind => svg('svg', {width: 14, height: 10}, kind === 'checkpointedIndex'
    ? svg(`circle.${kind}`, {cx: 9, cy: 5, r: 2.5}) : svg(`rect.${kind}`, {x: .5, y: .5, width: 13, height: 9, rx: 2}));

const legend = () => h('.raft-legend', [...STAGES.toReversed(), 'lacking', 'checkpointedIndex']
    .map(kind => h('span.legend', sample(kind), t(`raft.${kind}`))));

/** `actionsOf(replica)` stands at the end of its lane. */
export function raftDrawing(group, actionsOf) {
    const scale = scaleOf(group);
    return h('.lanes.raft',
        group.replicas.map(replica => lane(replica, group, scale, actionsOf)),
        axis(scale.lines.map(distance => [scale.place(distance), compact(distance)]), t('raft.axis')),
        legend());
}
