import { formatView, viewInEpoch } from '@kimberlite/base';
import type { Fault } from '../scenario.ts';
import { type Content, Html, html, milliseconds, seconds, whole } from './html.ts';
import type { NodeState } from './node-watch.ts';
import { type Bucket, roundStep, type Timeline } from './timeline.ts';

// Each plot is an SVG of 100 by 100 units that stretches to the page's width. Its labels are HTML, placed in percent,
// so that they keep their size on a phone.

export interface NumberedFault extends Fault {
  readonly number: number;
}

interface Axis {
  /** Distance from the top of the plot, in percent. */
  readonly y: (value: number) => number;
  readonly ticks: readonly number[];
}

interface Series {
  readonly label: string;
  readonly style: string;
  /** Null leaves a hole in the line. */
  readonly value: (bucket: Bucket) => number | null;
}

interface Plot {
  readonly title: string;
  readonly series: readonly Series[];
  readonly axis: (values: readonly number[]) => Axis;
  readonly describe: (lowest: number, highest: number) => string;
}

/** Least distance between two labels, in percent of the width, at which they do not overlap on a phone. */
const labelDistanceMin = 8;

const fixed = (value: number): number => Number(value.toFixed(2));
const xOf = ({ from, to }: Timeline, at: number): number =>
  fixed(Math.max(0, Math.min(100, (100 * (at - from)) / (to - from))));
const edgeOf = (timeline: Timeline, index: number): number => xOf(timeline, timeline.from + index * timeline.bucketMs);
const multiples = (step: number, last: number): number[] =>
  Array.from({ length: Math.floor(last / step + 1e-9) + 1 }, (_, index) => index * step);

function linearAxis(values: readonly number[]): Axis {
  const highest = Math.max(4, ...values);
  const step = roundStep(highest / 5);
  const top = Math.ceil(highest / step) * step;
  return { y: (value) => 100 - (100 * value) / top, ticks: multiples(step, top) };
}

function logarithmicAxis(values: readonly number[]): Axis {
  const exponent = (value: number): number => Math.log10(Math.max(0.1, value));
  const low = Math.floor(exponent(Math.min(10, ...values)));
  const high = Math.max(low + 1, Math.ceil(exponent(Math.max(0, ...values))));
  const ticks = multiples(1, high - low).map((index) => 10 ** (low + index));
  return { y: (value) => 100 - (100 * (exponent(value) - low)) / (high - low), ticks };
}

const throughput: Plot = {
  title: 'Throughput, calls per second',
  series: [
    { label: 'writes', style: 'writes', value: ({ writes }) => writes.perSecond },
    { label: 'reads', style: 'reads', value: ({ reads }) => reads.perSecond },
    { label: 'failed', style: 'failed', value: ({ failedPerSecond }) => failedPerSecond || null },
  ],
  axis: linearAxis,
  describe: (lowest, highest) => `Throughput over time, from ${whole(lowest)} to ${whole(highest)} calls per second`,
};

const latency: Plot = {
  title: 'Latency, ms (log scale)',
  series: [
    { label: 'write p50', style: 'writes', value: ({ writes }) => writes.latencyMs?.p50 ?? null },
    { label: 'write p99', style: 'writes tail', value: ({ writes }) => writes.latencyMs?.p99 ?? null },
    { label: 'read p50', style: 'reads', value: ({ reads }) => reads.latencyMs?.p50 ?? null },
    { label: 'read p99', style: 'reads tail', value: ({ reads }) => reads.latencyMs?.p99 ?? null },
  ],
  axis: logarithmicAxis,
  describe: (lowest, highest) => `Latency over time, from ${milliseconds(lowest)} to ${milliseconds(highest)}`,
};

const stateLabels: Record<NodeState, string> = {
  primary: 'primary',
  backup: 'backup',
  standby: 'standby',
  'no-quorum': 'no quorum',
  'view-change': 'view change',
  recovering: 'recovering',
  quarantined: 'quarantined',
  unreachable: 'unreachable',
  removed: 'removed',
};

const key = (style: string, label: string): Html => html`<li><i class="${style}"></i>${label}</li>`;

/** Consecutive equal values, as the index of the first and the index after the last. */
function runsOf<T>(values: readonly T[]): { value: T; start: number; end: number }[] {
  const runs: { value: T; start: number; end: number }[] = [];
  values.forEach((value, index) => {
    const last = runs.at(-1);
    if (last?.value === value) last.end++;
    else runs.push({ value, start: index, end: index + 1 });
  });
  return runs;
}

const band = (style: string, left: number, right: number): Html =>
  html`<rect class="${style}" x="${left}" width="${fixed(Math.max(0.2, right - left))}" y="0" height="100"/>`;

/** Pauses, faults and view changes, drawn behind each plot's lines. */
function backdrop(timeline: Timeline, faults: readonly Fault[]): Content {
  const pauses = runsOf(timeline.buckets.map((bucket) => bucket === null)).filter(({ value }) => value);
  return [
    pauses.map(({ start, end }) => band('paused', edgeOf(timeline, start), edgeOf(timeline, end))),
    faults.map(({ startedAt, endedAt }) => band('fault', xOf(timeline, startedAt), xOf(timeline, endedAt))),
    timeline.views.map(({ at }) => html`<path class="view" d="M${xOf(timeline, at)} 0V100"/>`),
  ];
}

function lineOf(timeline: Timeline, values: readonly (number | null)[], { y }: Axis): Html {
  const steps = values.map((value, index) => {
    if (value === null) return '';
    const point = `${fixed((edgeOf(timeline, index) + edgeOf(timeline, index + 1)) / 2)} ${fixed(y(value))}`;
    // The empty segment makes a point without neighbours visible.
    return (values[index - 1] ?? null) === null ? `M${point}h0` : `L${point}`;
  });
  return new Html(steps.join(''));
}

function timeAxis(timeline: Timeline): Html {
  const total = (timeline.to - timeline.from) / 1000;
  const [unit, size] = total > 600 ? ['min', 60] : ['s', 1];
  const ticks = multiples(roundStep(total / size / 7), total / size);
  const label = (tick: number): Html =>
    html`<span style="left:${fixed((100 * tick * size) / total)}%">${fixed(tick)} ${unit}</span>`;
  return html`<div class="x-axis" aria-hidden="true">${ticks.map(label)}</div>`;
}

function plot({ title, series, axis: axisOf, describe }: Plot, timeline: Timeline, faults: readonly Fault[]): Html {
  const lines = series
    .map((each) => ({ values: timeline.buckets.map((bucket) => bucket && each.value(bucket)), ...each }))
    .filter(({ values }) => values.some((value) => value !== null));
  const all = lines.flatMap(({ values }) => values.filter((value) => value !== null));
  const axis = axisOf(all);
  const description = all.length === 0 ? `${title}: no calls` : describe(Math.min(...all), Math.max(...all));
  const label = (tick: number): Html =>
    html`<span style="top:${fixed(axis.y(tick))}%">${tick < 1 ? tick : whole(tick)}</span>`;
  return html`<figure>
<figcaption><b>${title}</b><ul class="keys">${lines.map((line) => key(`line ${line.style}`, line.label))}</ul></figcaption>
<div class="plot"><div class="y-axis" aria-hidden="true">${axis.ticks.map(label)}</div>
<svg viewBox="0 0 100 100" preserveAspectRatio="none" role="img" aria-label="${description}">
${backdrop(timeline, faults)}${axis.ticks.map((tick) => html`<path class="grid" d="M0 ${fixed(axis.y(tick))}H100"/>`)}
${lines.map(({ style, values }) => html`<path class="line ${style}" d="${lineOf(timeline, values, axis)}"/>`).reverse()}
</svg></div>${timeAxis(timeline)}</figure>`;
}

/** Draws a row of event marks on the time axis. A mark without space for its label is named only in its tooltip. */
function markRow(name: string, marks: readonly { left: number; right: number; label: string; about: string }[]): Html {
  let labelledAt = Number.NEGATIVE_INFINITY;
  const drawn = marks.map(({ left, right, label, about }, index) => {
    const isCrossed = name === 'views' && (marks[index + 1]?.left ?? 200) - left < labelDistanceMin / 2;
    const hasLabel = left - labelledAt >= labelDistanceMin && !isCrossed;
    if (hasLabel) labelledAt = left;
    const place = `left:${left}%;width:${fixed(right - left)}%`;
    return html`<span style="${place}" title="${about}">${hasLabel ? label : null}</span>`;
  });
  const description = marks.map(({ about }) => about).join('; ') || `No ${name}`;
  return html`<div class="lane"><b>${name}</b><div class="${name}" role="img" aria-label="${description}">${drawn}</div></div>`;
}

function nodeLane(timeline: Timeline, { replica, states }: Timeline['nodes'][number]): Html {
  const runs = runsOf(states).flatMap(({ value, start, end }) => {
    if (value === null) return [];
    const [left, right] = [edgeOf(timeline, start), edgeOf(timeline, end)];
    const about = `${stateLabels[value]} from ${seconds(start * timeline.bucketMs)}`;
    return [
      {
        about,
        bar: html`<i class="${value}" style="left:${left}%;width:${fixed(right - left)}%" title="${about}"></i>`,
      },
    ];
  });
  const description = `Node ${replica}: ${runs.map(({ about }) => about).join(', ')}`;
  return html`<div class="lane"><b>node ${replica}</b>
<div class="states" role="img" aria-label="${description}">${runs.map(({ bar }) => bar)}</div></div>`;
}

function events(timeline: Timeline, faults: readonly NumberedFault[]): Html {
  const faultMarks = faults.map(({ number, kind, startedAt, endedAt }) => ({
    left: xOf(timeline, startedAt),
    right: xOf(timeline, endedAt),
    label: `#${number}`,
    about: `Fault ${number}, ${kind}, at ${seconds(startedAt - timeline.from)}`,
  }));
  const viewMarks = timeline.views.map(({ at, view, primary }) => ({
    left: xOf(timeline, at),
    right: xOf(timeline, at),
    label: String(viewInEpoch(view)),
    about: `${formatView(view).replace(/^./, (first) => first.toUpperCase())} with primary ${primary} at ${seconds(at - timeline.from)}`,
  }));
  const seen = new Set<string | null>(timeline.nodes.flatMap(({ states }) => states));
  const keys = [
    faults.length > 0 ? key('fault', 'fault until repair') : null,
    timeline.views.length > 0 ? key('view', 'new view') : null,
    timeline.buckets.slice(0, -1).includes(null) ? key('paused', 'load paused') : null,
    Object.entries(stateLabels).map(([state, label]) => (seen.has(state) ? key(state, label) : null)),
  ];
  return html`<figure><figcaption><b>Faults and nodes</b><ul class="keys">${keys}</ul></figcaption>
${markRow('faults', faultMarks)}${markRow('views', viewMarks)}${timeline.nodes.map((node) => nodeLane(timeline, node))}</figure>`;
}

function numbers({ buckets, bucketMs }: Timeline): Html {
  const titles = ['From', 'Writes/s', 'Reads/s', 'Failed/s', ...latency.series.map(({ label }) => `${label}, ms`)];
  const rows = buckets.map((bucket, index) => {
    if (bucket === null) return null;
    const cells = [
      ...throughput.series.map(({ value }) => whole(value(bucket) ?? 0)),
      ...latency.series.map(({ value }) => value(bucket)?.toFixed(1) ?? '–'),
    ];
    return html`<tr><th scope="row">${seconds(index * bucketMs)}${cells.map((cell) => html`<td>${cell}`)}`;
  });
  return html`<details><summary>The plots as a table, in steps of ${milliseconds(bucketMs)}</summary>
<div class="scrolls" tabindex="0" role="region" aria-label="Throughput and latency"><table class="numbers">
<thead><tr>${titles.map((title) => html`<th scope="col">${title}</th>`)}</tr></thead><tbody>${rows}</tbody></table></div></details>`;
}

/** Faults, node states, throughput and latency on one time axis. */
export const charts = (timeline: Timeline, faults: readonly NumberedFault[]): Html =>
  html`${events(timeline, faults)}${plot(throughput, timeline, faults)}${plot(latency, timeline, faults)}${numbers(timeline)}`;
