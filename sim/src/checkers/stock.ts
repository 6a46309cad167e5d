import { type Outcome, showRow } from '@kimberlite/kernel';
import { stockTable } from '../workloads/stock-commands.ts';
import type { StockCall } from '../workloads/stock.ts';
import type { Checker, Fail } from './checker.ts';
import { textOf } from './idempotency.ts';
import type { Ledger, LedgerEntry } from './ledger.ts';
import {
  type Change,
  columnsOf,
  predict,
  predictAnswer,
  type Prediction,
  type Rows,
  type StockCommand,
  type StockQuery,
  type Verdict,
} from './stock-model.ts';
import { Timeline } from './timeline.ts';

const schemaTypes: ReadonlySet<unknown> = new Set(['CreateTable', 'AlterTable', 'CreateIndex']);

const writesStock = ({ type, table, commands }: StockCommand): boolean =>
  commands?.some(writesStock) ?? (table === stockTable && !schemaTypes.has(type));

const verdictOf = (outcome: Outcome): Verdict =>
  outcome.ok ? { result: outcome.result ?? null } : { code: outcome.error.code, at: outcome.error.at ?? '' };

/** Reduces a rejection to its code, because the SDK client does not report which part of the command caused it. */
const withoutPart = (verdict: Verdict): unknown => ('code' in verdict ? verdict.code : verdict);

function changesAt({ effects }: LedgerEntry, position: number): readonly Change[] {
  return effects.flatMap((effect) => {
    if (effect.type !== 'WriteToLog' || effect.position !== position || effect.table !== stockTable) return [];
    const row = effect.after ?? effect.before;
    return row === null ? [] : { change: effect.change, row: columnsOf(showRow(effect.columns, row)) };
  });
}

/**
 * Compares the stock table with a model that has no indexes and prepares nothing.
 *
 * - `writes`: each command in the log has the model's outcome and changes. The command as its client gave it has the
 *   same ones, so a wrong encoding cannot hide behind the matching decoding.
 * - `queries`: an answer of any level has the model's rows at the position that it reports.
 * - `at-least`: that position is not before the requested one.
 */
export function stock(ledger: Pick<Ledger, 'onEntry'>, fail: Fail): Checker {
  /** By log position: the table's rows after the command at that position. */
  const states = new Timeline<Rows>([]);
  const predictions = new Map<number, Prediction>();
  const usedKeys = new Set<string>();

  const expectSame = (kind: 'writes' | 'queries', what: () => string, is: unknown, should: unknown): void => {
    if (textOf(is) !== textOf(should))
      fail(kind, `${what()} ${JSON.stringify(is)}; expected ${JSON.stringify(should)}`);
  };

  const onLogged = (entry: LedgerEntry, command: StockCommand, outcome: Outcome, position: number): Rows => {
    const before = states.last;
    const what = (verb: string) => (): string => `${JSON.stringify(command)} at position ${position} ${verb}`;
    const { idempotencyId } = command;
    // The `idempotency` checker judges the outcome of a key's second use.
    if (idempotencyId !== undefined && usedKeys.has(idempotencyId)) {
      expectSame('writes', what('reuses a key, but makes the changes'), changesAt(entry, position), []);
      return before;
    }
    if (idempotencyId !== undefined) usedKeys.add(idempotencyId);
    const prediction = predict(before, command, position);
    predictions.set(position, prediction);
    expectSame('writes', what('gives'), verdictOf(outcome), prediction.verdict);
    expectSame('writes', what('makes the changes'), changesAt(entry, position), prediction.changes);
    return prediction.rows;
  };

  ledger.onEntry((entry) => {
    entry.outcomes.forEach((outcome, index) => {
      const command: StockCommand = entry.commands[index] ?? {};
      const position = entry.position + index;
      states.add(position, writesStock(command) ? onLogged(entry, command, outcome, position) : states.last);
    });
  });

  const onOutcome = (command: StockCommand, outcome: Outcome): void => {
    if (!outcome.ok && outcome.error.code === 'DuplicateIdempotencyId') return;
    const { position } = outcome;
    const what = (verb: string) => (): string => `a client sent ${JSON.stringify(command)}, and ${verb}`;
    const { rows: _given, ...given } = predict(states.at(position - 1) ?? [], command, position);
    const { rows: _logged, ...logged } = predictions.get(position) ?? { rows: [] };
    expectSame('writes', what(`the log at position ${position} has a command that does`), logged, given);
    expectSame('writes', what('received'), withoutPart(verdictOf(outcome)), withoutPart(given.verdict));
  };

  const onAnswer = ({ query, level, answer }: Extract<StockCall, { readonly type: 'query' }>): void => {
    const { position } = answer;
    if (level.type === 'at-least' && position < level.position) {
      return fail('at-least', `a read of at least position ${level.position} is answered from position ${position}`);
    }
    const what = (): string => `the ${level.type} read ${JSON.stringify(query)} at position ${position} finds`;
    const rows = states.at(position);
    if (rows === undefined) return fail('queries', `${what()} a state that no replica has executed`);
    expectSame('queries', what, answer.rows, predictAnswer(rows, query as StockQuery));
  };

  return {
    name: 'writes',
    stockAnswered: (call) =>
      call.type === 'query' ? onAnswer(call) : onOutcome(call.command as StockCommand, call.outcome),
  };
}
