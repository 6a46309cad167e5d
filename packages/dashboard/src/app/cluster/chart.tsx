import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import { formatTime, none } from '../format.ts';
import type { Values } from './load-series.ts';

export interface Line {
  readonly label: string;
  /** The name of a CSS variable. */
  readonly colour: string;
  readonly isDashed?: boolean;
  readonly values: Values;
}

interface Props {
  readonly label: string;
  readonly timesMs: readonly number[];
  readonly lines: readonly Line[];
  /** Times to mark with a vertical line. */
  readonly marksMs: readonly number[];
  readonly scale: 'linear' | 'logarithmic';
  readonly format: (value: number) => string;
}

const heightPx = 170;

/**
 * Returns a function that reads a colour from a CSS variable. uPlot calls it at each drawing, so a chart follows a
 * change of the colour scheme.
 */
const colourOf = (name: string) => (): string => getComputedStyle(document.documentElement).getPropertyValue(name);

const scales: Readonly<Record<Props['scale'], uPlot.Scale>> = {
  linear: { range: (_plot, _min, max) => [0, Math.max(10, (max ?? 0) * 1.1)] },
  logarithmic: {
    distr: 3,
    range: (_plot, min, max) => [10 ** Math.floor(Math.log10(min || 1)), 10 ** (Math.floor(Math.log10(max || 10)) + 1)],
  },
};

function axesOf({ format, scale }: Props): uPlot.Axis[] {
  const grid = { stroke: colourOf('--line'), width: 1 };
  const common = { stroke: colourOf('--quiet'), font: '11px system-ui, sans-serif', grid, ticks: { show: false } };
  const isShown = (value: number): boolean => scale === 'linear' || Number.isInteger(Math.log10(value));
  const filter: uPlot.Axis.Filter = (_, values) => values.map((value) => (isShown(value) ? value : null));
  return [
    { ...common, size: 28, gap: 9, space: 80, grid: { show: false }, values: (_, times) => times.map(formatTime) },
    {
      ...common,
      size: 52,
      filter,
      grid: { ...grid, filter },
      values: (_, values) => values.map((value) => (value === null ? null : format(value))),
    },
  ];
}

function drawMarks(plot: uPlot, marksMs: readonly number[]): void {
  const { ctx, bbox } = plot;
  ctx.save();
  ctx.fillStyle = colourOf('--wait')();
  for (const timeMs of marksMs) {
    const x = Math.round(plot.valToPos(timeMs, 'x', true));
    if (x >= bbox.left && x <= bbox.left + bbox.width) ctx.fillRect(x, bbox.top, devicePixelRatio, bbox.height);
  }
  ctx.restore();
}

/**
 * The uPlot options of a chart. The plot is kept across renders, so its callbacks get the latest props from `current`.
 */
const optionsOf = (current: () => Props, width: number, onCursor: (index: number | null) => void): uPlot.Options => ({
  width,
  height: heightPx,
  ms: 1,
  padding: [8, 24, 0, 0],
  legend: { show: false },
  cursor: { y: false, drag: { x: false, y: false } },
  scales: { y: scales[current().scale] },
  axes: axesOf(current()),
  series: [
    {},
    ...current().lines.map(({ colour, isDashed }) => ({
      stroke: colourOf(colour),
      width: 1.5,
      dash: isDashed ? [4, 3] : [],
      // Draw a point only for a value between two gaps, which has no line to show it.
      points: { show: false, size: 4, filter: isolatedPoints },
    })),
  ],
  hooks: {
    draw: [(plot) => drawMarks(plot, current().marksMs)],
    setCursor: [(plot) => onCursor(plot.cursor.idx ?? null)],
  },
});

function isolatedPoints(plot: uPlot, series: number): number[] {
  const values = [...(plot.data[series] ?? [])];
  return values.flatMap((value, at) => (value != null && values[at - 1] == null && values[at + 1] == null ? at : []));
}

/** A time chart. Its legend gives the latest values as text, or those under the pointer. */
export function Chart(props: Props): VNode {
  const { label, timesMs, lines, format } = props;
  const holder = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const current = useRef(props);
  current.current = props;
  const [cursor, setCursor] = useState<number | null>(null);
  useEffect(() => {
    const element = holder.current;
    if (element === null) return undefined;
    const options = optionsOf(() => current.current, element.clientWidth, setCursor);
    const made = new uPlot(options, [[], ...lines.map(() => [])], element);
    plot.current = made;
    const resizes = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height: heightPx }));
    resizes.observe(element);
    return () => {
      resizes.disconnect();
      made.destroy();
    };
  }, []);
  useEffect(() => plot.current?.setData([[...timesMs], ...lines.map(({ values }) => [...values])]), [timesMs]);
  return (
    <>
      <div class="chart" ref={holder} role="img" aria-label={label} style={{ height: `${heightPx}px` }} />
      <ul class="legend">
        {lines.map(({ label, colour, isDashed, values }) => {
          const value = values.at(cursor ?? -1) ?? null;
          return (
            <li>
              <i style={{ borderColor: `var(${colour})`, borderTopStyle: isDashed ? 'dashed' : 'solid' }} />
              {label} <b>{value === null ? none : format(value)}</b>
            </li>
          );
        })}
      </ul>
    </>
  );
}
