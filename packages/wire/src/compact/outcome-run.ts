import { commandsPerRequestMax, isNatural } from '@kimberlite/base';
import type { CommandResult, Outcome } from '@kimberlite/language';
import { packStable } from '../encoding/stable-msgpack.ts';

// The reply to a compact request whose commands all succeeded for the first time, with no result but an Upsert's. It is
// the MessagePack list [first position, op, timestamp, a result byte per command]. In reply to shaped calls, a
// transaction has the byte `transaction`, the number of its commands less one, and a byte for each of them. A machine's
// reply without rejections has one text in place of the bytes, with a line for each call: the result's JSON, or `!` and
// the error's. Any other reply is a list of lists.

const noResult = 0;
const replaced = 1;
const inserted = 2;
const transaction = 3;
/** Marks a result that has no one-byte code, so that the reply cannot use this compact form. */
const other = 4;

/** A scratch list for the result codes of the reply being encoded, reused to avoid allocations. */
const codes: number[] = [];

function codeOf(result: CommandResult | null | undefined): number {
  if (result === undefined || result === null) return noResult;
  if (!('inserted' in result) || 'row' in result) return other;
  return result.inserted ? inserted : replaced;
}

/**
 * Encodes the outcomes in the compact form described at the top of this file. Returns null if they do not qualify, for
 * example because one is a rejection.
 */
export function encodeOutcomeRun(outcomes: readonly Outcome[], takesTransactions = false): Uint8Array | null {
  const [first] = outcomes;
  if (first?.ok !== true) return null;
  const { position, op, timestamp } = first;
  let count = 0;
  for (let i = 0; i < outcomes.length; i++) {
    const outcome = outcomes[i] as Outcome;
    if (!outcome.ok || outcome.isReplay || outcome.position !== position + i) return null;
    const { result } = outcome;
    if (takesTransactions && result !== undefined && 'results' in result) {
      const { results } = result;
      codes[count++] = transaction;
      codes[count++] = results.length - 1;
      for (let part = 0; part < results.length; part++)
        if ((codes[count++] = codeOf(results[part])) === other) return null;
    } else if ((codes[count++] = codeOf(result)) === other) return null;
  }
  const bytes = new Uint8Array(count);
  for (let i = 0; i < count; i++) bytes[i] = codes[i] as number;
  return packStable([position, op, timestamp, bytes]);
}

const resultOfCode = (code: number): CommandResult | null =>
  code === noResult ? null : { inserted: code === inserted };

const resultOfLine = (line: string): object =>
  line[0] === '!' ? { error: line.slice(1) || null } : { json: line || null };

/**
 * Decodes a reply in the compact form `[first position, op, timestamp, results]`. Returns null if `fields` is not in
 * that form.
 */
export function outcomesOfRun(fields: readonly unknown[]): readonly Outcome[] | null {
  const [first, op, timestamp, results] = fields;
  if (typeof results !== 'string') return outcomesOfCodes(fields);
  if (fields.length !== 4 || !isNatural(first) || !isNatural(op) || !isNatural(timestamp)) return null;
  return results.split('\n', commandsPerRequestMax).map((line, i) => ({
    ok: true,
    position: first + i,
    op,
    timestamp,
    isReplay: false,
    result: resultOfLine(line) as never,
  }));
}

/** Like `outcomesOfRun`, but only for results given as bytes. A custom state machine sends text instead. */
export function outcomesOfCodes(fields: readonly unknown[]): readonly Outcome[] | null {
  const [first, op, timestamp, results] = fields;
  if (fields.length !== 4 || !isNatural(first) || !isNatural(op) || !isNatural(timestamp)) return null;
  if (!(results instanceof Uint8Array)) return null;
  const outcomes: Outcome[] = [];
  for (let at = 0; at < results.length;) {
    const position = first + outcomes.length;
    const code = results[at++] as number;
    if (code > transaction || outcomes.length === commandsPerRequestMax) return null;
    let result = resultOfCode(code);
    if (code === transaction) {
      const parts: (CommandResult | null)[] = [];
      for (let left = results[at++] ?? 0; left >= 0; left--) {
        const part = results[at++] ?? transaction;
        if (part >= transaction) return null;
        parts.push(resultOfCode(part));
      }
      result = { results: parts };
    }
    outcomes.push(
      result === null
        ? { ok: true, position, op, timestamp, isReplay: false }
        : { ok: true, position, op, timestamp, isReplay: false, result },
    );
  }
  return outcomes;
}
