import { formatView } from '@kimberlite/base';
import { gapsWithin, type Span } from '../load.ts';
import { isHealthy, type NodeChange, type NodeState, stateSpans, type ViewChange } from '../page/node-watch.ts';

/** An observation that a healthy cluster does not produce. */
export interface Disturbance extends Span {
  /** The node concerned, if there is one. */
  readonly replica: number | null;
  readonly text: string;
}

export interface Seen {
  readonly changes: readonly NodeChange[];
  readonly views: readonly ViewChange[];
  readonly writtenAt: readonly number[];
}

/**
 * The shortest write gap that counts as a disturbance by itself. A shorter gap could be just a slow fsync or a garbage
 * collection.
 */
export const stallMsMin = 1_000;
/** Disturbances that are less than this far apart count as one fault. */
const quietMsMin = 2_000;
const textsMax = 8;

export function describeState(replica: number, state: NodeState): string {
  if (state === 'no-quorum') return `node ${replica} without a quorum`;
  return `node ${replica} ${state === 'view-change' ? 'in a view change' : state}`;
}

export const describeView = ({ view, primary }: ViewChange): string => `${formatView(view)} with primary ${primary}`;

/** The disturbances that began in the window, in order. */
export function disturbancesIn({ from, to }: Span, { changes, views, writtenAt }: Seen): Disturbance[] {
  const found: Disturbance[] = [];
  for (const { at, to: end, replica, state, isRestart } of stateSpans(changes, to)) {
    if (isRestart) found.push({ from: at, to: at, replica, text: `node ${replica} restarted` });
    // Ignore a short time in either of these states. Every node passes through them in a view change, which is reported
    // once, as the new view.
    const isPassing = (state === 'view-change' || state === 'no-quorum') && end - at < stallMsMin;
    if (isHealthy(state) || isPassing) continue;
    const length = end >= to ? 'until the end' : `for ${((end - at) / 1000).toFixed(1)} s`;
    found.push({ from: at, to: Math.min(end, to), replica, text: `${describeState(replica, state)} ${length}` });
  }
  for (const view of views) found.push({ from: view.at, to: view.at, replica: null, text: describeView(view) });
  for (const gap of gapsWithin(writtenAt, { from, to }, stallMsMin)) {
    found.push({ ...gap, replica: null, text: `writes stalled for ${(gap.to - gap.from).toFixed(0)} ms` });
  }
  return found.filter((each) => each.from >= from && each.from <= to).sort((a, b) => a.from - b.from);
}

/** Splits ordered disturbances at the quiet periods. */
export function episodesOf(disturbances: readonly Disturbance[]): (Span & { disturbances: Disturbance[] })[] {
  const episodes: { from: number; to: number; disturbances: Disturbance[] }[] = [];
  for (const disturbance of disturbances) {
    const last = episodes.at(-1);
    if (last === undefined || disturbance.from - last.to >= quietMsMin) {
      episodes.push({ from: disturbance.from, to: disturbance.to, disturbances: [disturbance] });
    } else {
      last.to = Math.max(last.to, disturbance.to);
      last.disturbances.push(disturbance);
    }
  }
  return episodes;
}

export function summarise(disturbances: readonly Disturbance[]): { replicas: number[]; evidence: string } {
  const texts = disturbances.slice(0, textsMax).map(({ text }) => text);
  if (disturbances.length > textsMax) texts.push(`and ${disturbances.length - textsMax} more`);
  const replicas = [...new Set(disturbances.flatMap(({ replica }) => replica ?? []))].sort((a, b) => a - b);
  return { replicas, evidence: texts.join('; ') };
}
