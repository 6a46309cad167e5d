import { type Caller, err, ok, slowHandlerMs } from '@kimberlite/base';
import type { Present, RunningQuery } from '@kimberlite/vsr';
import { encodeQueryAnswer } from '@kimberlite/wire';
import type { QueryContext } from '../definition.ts';
import { queryCaller } from './access.ts';
import { rejectionOf } from './apply-commands.ts';
import { readOnlyValue } from './held-state.ts';
import { describeThrown, type MachineState, type Program, requireSynchronous } from './machine-state.ts';
import type { Ask } from './requests.ts';
import { parseInput, resultJson, unknownName } from './run-command.ts';
import { installedOrInitial } from './upgrades.ts';

/**
 * Runs a query, and passes the context as its third argument only if the query expects it. `(state, input, limit = 10)`
 * must keep its default, for example. `length` is the query function's, which counts the parameters before the first
 * default. Below 2 it says nothing about the third, so the query runs without the context, and again with it after a
 * `TypeError`. Queries are pure, so running twice is safe.
 */
function withContext(run: (...context: QueryContext[]) => unknown, length: number, context: QueryContext): unknown {
  if (length > 2) return run(context);
  try {
    return run();
  } catch (error) {
    if (length === 2 || !(error instanceof TypeError)) throw error;
    return run(context);
  }
}

/**
 * Runs a client's query of the machine. The answer is encoded like that of a table query: one row, whose only column is
 * the result as JSON. Never throws.
 */
export function answerAsk(
  program: Program,
  state: MachineState,
  { name, input, caller }: Ask,
  holder: Caller | undefined,
): Uint8Array {
  const { position, timestamp } = state.kernel;
  const answer = (value: unknown): Uint8Array =>
    encodeQueryAnswer(ok({ rows: [{ json: resultJson(value) }], position, timestamp }));
  try {
    const { machine, held } = installedOrInitial(program, state);
    if (name === null) return answer({ name: machine.name, version: machine.version });
    const { queries = {} } = machine;
    const query = Object.hasOwn(queries, name) ? queries[name] : undefined;
    if (query === undefined) return encodeQueryAnswer(err(rejectionOf('invalid', unknownName('query', name, queries))));
    const given = input === null ? undefined : parseInput(input);
    const run = (...context: QueryContext[]): unknown =>
      Reflect.apply(query, undefined, [readOnlyValue(machine, held), given, ...context]);
    const context = { caller: queryCaller(holder, caller) };
    const runAndAnswer = (): Uint8Array =>
      answer(requireSynchronous(withContext(run, query.length, context), 'the query'));
    return program.guardQuery?.(name, runAndAnswer) ?? runAndAnswer();
  } catch (error) {
    return encodeQueryAnswer(err(rejectionOf('failed', `the query failed: ${describeThrown(error, 'message')}`)));
  }
}

/**
 * Like `answerAsk`, but waits while `holdsQuery` holds the query back. Its caller is delayed between attempts, as after
 * a slow handler.
 */
export function startAsk(
  program: Program,
  state: MachineState,
  ask: Ask,
  present: Present<MachineState> | undefined,
): Uint8Array | RunningQuery {
  const advance = (): Uint8Array | null => {
    if (ask.name === null || program.holdsQuery?.(ask.name) !== true)
      return answerAsk(program, state, ask, present?.caller);
    present?.handlers?.ran(0, slowHandlerMs);
    return null;
  };
  return advance() ?? { group: 0, memoryBytes: 0, runsHandler: true, advance, reset: () => {}, timedOut };
}

const timedOut = (limitMs: number): Uint8Array =>
  encodeQueryAnswer(
    err(rejectionOf('failed', `the query waited ${limitMs} ms for another node's run of it; try again`)),
  );
