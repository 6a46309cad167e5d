import { commandsPerRequestMax, isNatural } from '@kimberlite/base';
import type { Outcome } from '@kimberlite/kernel';
import { packStable } from '../encoding/stable-msgpack.ts';

// The reply to a compact request whose commands all succeeded for the first time, with no result but an Upsert's. It is the
// MessagePack list [first position, op, timestamp, a result byte per command]. A machine's reply without rejections has one
// text in place of the bytes, with a line for each call: the result's JSON, or `!` and the error's. Any other reply is a list of lists.

const noResult = 0;
const replaced = 1;
const inserted = 2;

/** Null if the outcomes are not such a run. */
export function encodeOutcomeRun(outcomes: readonly Outcome[]): Uint8Array | null {
  const [first] = outcomes;
  if (first?.ok !== true) return null;
  const { position, op, timestamp } = first;
  const results = new Uint8Array(outcomes.length);
  for (let i = 0; i < outcomes.length; i++) {
    const outcome = outcomes[i] as Outcome;
    if (!outcome.ok || outcome.isReplay || outcome.position !== position + i) return null;
    const { result } = outcome;
    if (result === undefined) continue;
    if (!('inserted' in result) || 'row' in result) return null;
    results[i] = result.inserted ? inserted : replaced;
  }
  return packStable([position, op, timestamp, results]);
}

const resultOfLine = (line: string): object =>
  line[0] === '!' ? { error: line.slice(1) || null } : { json: line || null };

/** The outcomes of an unpacked reply. Null if it is not a well-formed run. */
export function outcomesOfRun(fields: readonly unknown[]): readonly Outcome[] | null {
  const [first, op, timestamp, results] = fields;
  if (fields.length !== 4 || !isNatural(first) || !isNatural(op) || !isNatural(timestamp)) return null;
  if (typeof results === 'string') {
    return results.split('\n', commandsPerRequestMax).map((line, i) => ({
      ok: true,
      position: first + i,
      op,
      timestamp,
      isReplay: false,
      result: resultOfLine(line) as never,
    }));
  }
  if (!(results instanceof Uint8Array) || results.length > commandsPerRequestMax) return null;
  const outcomes: Outcome[] = [];
  for (let i = 0; i < results.length; i++) {
    const code = results[i] as number;
    const position = first + i;
    if (code > inserted) return null;
    outcomes.push(
      code === noResult
        ? { ok: true, position, op, timestamp, isReplay: false }
        : { ok: true, position, op, timestamp, isReplay: false, result: { inserted: code === inserted } },
    );
  }
  return outcomes;
}
