import { expect, test } from 'vitest';
import * as current from '../../../packages/kernel/src/index.ts';
import { Draw } from '../../../packages/kernel/test/histories/draw.ts';
import { emptyStart, History, largeStart, type Way } from '../../../packages/kernel/test/histories/history.ts';
import { someAggregates, someWhere } from '../../../packages/kernel/test/histories/questions.ts';
import { columnsOf, namesOf, withOrder } from '../../../packages/kernel/test/histories/tables.ts';
import { plainEffect } from '../../../packages/kernel/test/plain-effects.ts';
import { buildRelease } from '../release/build.ts';
import { releases } from '../release/releases.ts';

// Applies random histories to a released kernel and to this one, under the release's protocol version. Everything that
// replicas store, compare or send must be equal. DIFFERENTIAL_HISTORIES sets how many are drawn.

const histories = Number(process.env['DIFFERENTIAL_HISTORIES'] ?? 400);
type Kernel = typeof current;

interface Released {
  readonly kernel: Kernel;
  readonly version: number;
}

const bytesOf = (kernel: Kernel, state: current.KernelState): Buffer => Buffer.concat(kernel.encode(state));

function decoded(kernel: Kernel, bytes: Uint8Array): current.KernelState {
  const read = kernel.decode([bytes]);
  if (!read.ok) throw new Error(read.error);
  return read.value;
}

/** Notices are not replicated state. They have been reworded, and now name their tenant. */
const comparable = (effects: readonly current.Effect[]) =>
  effects
    .filter(({ type }) => type !== 'NotifyClient')
    .map((effect) => ({ ...plainEffect(effect), message: null, ...('notice' in effect && { tenantId: null }) }));

/** From version 2 a rejection is stored without its texts, which may therefore be reworded. */
const unworded = (outcome: current.Outcome) =>
  outcome.ok ? outcome : { ...outcome, error: { ...outcome.error, message: null, reason: null, expected: null } };

function compare(release: Released, way: Way, seed: number, length: number, seen: Set<string>): void {
  const { kernel: released, version } = release;
  const { start, entries, thrown } = new History(way, seed, length, version);
  if (thrown !== undefined) throw thrown;
  const draw = new Draw(seed);
  let ours = decoded(current, bytesOf(current, start));
  let theirs = decoded(released, bytesOf(current, start));
  for (let from = 0; from < entries.length;) {
    const batch = entries.slice(from, (from += 1 + draw.below(8)));
    const [mine, other] = [current.applyBatch(ours, batch), released.applyBatch(theirs, batch)];
    [ours, theirs] = [mine.state, other.state];
    const where = `seed ${seed}, position ${ours.position}`;
    if (version === 1) expect(mine.outcomes.map(current.withVersion1Wording), where).toEqual(other.outcomes);
    else expect(mine.outcomes.map(unworded), where).toEqual(other.outcomes.map(unworded));
    expect(mine.effects.map(comparable), where).toEqual(other.effects.map(comparable));
    expect([current.stateHash(ours), ours.usedBytes, ours.changeBytes], where).toEqual([
      released.stateHash(theirs),
      theirs.usedBytes,
      theirs.changeBytes,
    ]);
    for (const outcome of mine.outcomes) seen.add(outcome.ok ? 'ok' : outcome.error.code);
    for (const at = ours.tables.ascend(); at.key !== undefined; at.next())
      compareQuery(release, draw, at.value, ours, theirs, where);
    if (from < entries.length && !draw.chance(0.1)) continue;
    const bytes = bytesOf(released, theirs);
    expect(bytesOf(current, ours).equals(bytes), where).toBe(true);
    ours = decoded(current, bytes);
  }
}

/** The characters compared count towards a limit that a Query in the log can reach, so they must match too. */
function compareQuery(
  { kernel: released, version }: Released,
  draw: Draw,
  table,
  ours: current.KernelState,
  theirs: current.KernelState,
  where: string,
): void {
  const columns = columnsOf(table);
  const asked = current.validateQuery({
    tenantId: table.tenantId,
    table: table.name,
    where: someWhere(draw, columns),
    limit: 5,
    explain: true,
    ...(draw.chance(0.3)
      ? { groupBy: namesOf(draw.some(withOrder(columns), 2)), aggregates: someAggregates(draw, columns) }
      : { orderBy: namesOf(draw.some(withOrder(columns), 2)) }),
    ...(draw.chance(0.3) && { at: draw.below(ours.position + 1) }),
  });
  if (!asked.ok) return;
  const ask = (kernel: Kernel, state: current.KernelState) => {
    let characters = 0;
    const answer = kernel.query({ ...state, version, compared: (count) => (characters += count) }, asked.value);
    return { characters, answer: answer.ok ? answer.value : answer.error.code };
  };
  expect(ask(current, ours), where).toEqual(ask(released, theirs));
}

test.each(releases)(
  'the kernel gives the outcomes, effects, answers, counts, hashes and checkpoints of release $name',
  (release) => {
    const released = { kernel: buildRelease(release).load('kernel/index'), version: release.protocol };
    const seen = new Set<string>();
    const [small, large] = [emptyStart(), largeStart()];
    for (let seed = 1; seed <= histories; seed++) compare(released, seed % 10 === 0 ? large : small, seed, 150, seen);
    expect([...seen]).toEqual(
      expect.arrayContaining(['ok', 'DuplicateKey', 'UniqueViolation', 'QuotaExceeded', 'RowNotFound']),
    );
  },
);
