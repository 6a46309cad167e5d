import { indexRuns, workRowsMax } from '@kimberlite/language';
import { intOfKey, namedKey } from '@kimberlite/language/packed';
import { nextBuild } from '../apply/continue-work.ts';
import type { IndexRuns, Unfinished } from '../state/derived.ts';
import type { IndexState, KernelState } from '../state/state.ts';
import type { ByteMap } from '../storage/pages/byte-map.ts';
import { noSteps, type Step } from './rehearsal.ts';

/** The most rows that one step reads, which bounds the work that is repeated after a cache miss. */
const passedMax = 8;
/**
 * When prefetching for an index merge, read this multiple of the entries that each sorted run is expected to supply,
 * because a run can supply more than its share.
 */
const mergeMargin = 1.25;
/**
 * The most existing index entries to prefetch per entry that is merged. It bounds the work if the index is far larger
 * than the runs being merged into it.
 */
const earlierPerMergedMax = 8;

type MapIn = (state: KernelState) => ByteMap<unknown> | undefined;

/**
 * A step that reads part of a map and returns the step for the next part. Skipping one step therefore ends the scan.
 */
const mapStep = (mapIn: MapIn, from: string, count: number): Step => ({
  kind: 'row',
  run: (state) => {
    const map = mapIn(state);
    if (map?.hasGaps !== true) return noSteps;
    const at = map.ascend(from);
    for (let i = 0; i < passedMax && at.key !== undefined; i++) at.next();
    return at.key === undefined || count <= passedMax ? noSteps : [mapStep(mapIn, at.key, count - passedMax)];
  },
});

export const scanStep = (tableKey: string, from: string, rows: number): Step =>
  mapStep((state) => state.tables.get(tableKey)?.rows, from, rows);

/**
 * The steps that prefetch what an index merge reads next. They assume that the merge advances through each sorted run,
 * and through the existing index, in proportion to its size.
 */
function mergeSteps(
  { key, entries }: IndexState,
  { maps, merged, unmerged }: IndexRuns,
  rows: number,
): readonly Step[] {
  const size = maps.reduce((sum, map) => sum + map.size, 0);
  const bytes = maps.reduce((sum, map) => sum + map.liveBytes, 0);
  if (merged === null || size === 0) return noSteps;
  const share = mergeMargin * rows * Math.min(indexRuns.mergedPerRow / size, indexRuns.mergedBytesPerRow / bytes);
  const earlier = Math.min(entries.size - (size - unmerged), earlierPerMergedMax * size);
  return [
    mapStep((state) => state.indexes.get(key)?.entries, merged, share * earlier),
    ...maps.map((map, run) => mapStep((state) => state.indexes.get(key)?.runs?.maps[run], merged, share * map.size)),
  ];
}

function scanOf(state: KernelState, { kind, key }: Unfinished, rows: number): readonly Step[] {
  const index = kind === 'index' ? state.indexes.get(key) : undefined;
  const derived = kind === 'projection' ? state.projections.get(key) : index;
  const filled = (derived ?? state.tables.get(key)?.alteration)?.filled;
  if (filled == null) return noSteps;
  if (index?.runs?.merged != null) return mergeSteps(index, index.runs, rows);
  return [scanStep(derived === undefined ? key : namedKey(derived.tenantId, derived.table), filled, rows)];
}

/** Reads what the background builds scan or merge next, once commands have earned them this many rows. */
export function buildSteps(state: KernelState, earnedRows: number): readonly Step[] {
  const shares = new Map<Unfinished, number>();
  const { queue, dueRows } = state.buildTurns;
  let { tenantId } = state.buildTurns;
  for (let rows = dueRows + earnedRows; rows >= workRowsMax && queue.size > 0; rows -= workRowsMax) {
    const build = nextBuild(queue, tenantId);
    shares.set(build, (shares.get(build) ?? 0) + workRowsMax);
    tenantId = intOfKey(build.key);
  }
  return [...shares].flatMap(([build, rows]) => scanOf(state, build, rows));
}
