import { type Caller, err, ok } from '@kimberlite/base';
import { encodeQueryAnswer } from '@kimberlite/wire';
import type { QueryContext } from '../definition.ts';
import { queryCaller } from './access.ts';
import { rejectionOf } from './apply-commands.ts';
import { readOnlyValue } from './held-state.ts';
import { describeThrown, type MachineState, type Program, requireSynchronous } from './machine-state.ts';
import type { Ask } from './requests.ts';
import { parseInput, resultJson, unknownName } from './run-command.ts';
import { installedOrInitial } from './upgrades.ts';

/** The answer has the table kernel's form: one row, whose only column is the result as JSON. Never throws. */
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
    // A third parameter with a default value is the function's own, such as the depth of a recursion, and must keep that value.
    const context: QueryContext[] = query.length === 2 ? [] : [{ caller: queryCaller(holder, caller) }];
    const value: unknown = Reflect.apply(query, undefined, [readOnlyValue(machine, held), given, ...context]);
    return answer(requireSynchronous(value, 'the query'));
  } catch (error) {
    return encodeQueryAnswer(err(rejectionOf('failed', `the query failed: ${describeThrown(error, 'message')}`)));
  }
}
