import { type RandomState, randomChance, randomInt, randomPick } from '@kimberlite/base';
import { encodeValue } from '@kimberlite/client/internal';
import { action, defineFunctions, type Functions, mutation, reject, z } from '@kimberlite/functions';
import { type KernelState, query, type Row } from '@kimberlite/kernel';
import type { Fail } from '../checkers/checker.ts';
import type { ClusterClient } from '../clients/cluster-client.ts';
import type { SimSandbox } from '../environment/sandbox.ts';
import { submitMutation } from './function-calls.ts';
import { createCounter } from './gateway-functions.ts';
import { Setup } from './setup.ts';

export const actionTenants: readonly number[] = [100_005, 100_006];
export const actionNames = ['mail', 'charge'] as const;

const start = z.object({ name: z.enum(actionNames), id: z.number(), attempts: z.number(), afterMs: z.number() });
const endings = ['commit', 'commit', 'commit', 'reject', 'throw', 'bad-write'] as const;
/**
 * The input of the mutation `begin`: the actions to start, and how the mutation ends. `by` describes the caller if the
 * call came through a gateway.
 */
const beginning = z.object({ starts: z.array(start), ending: z.enum(endings), by: z.string().optional() });

/** What the mutation returns for each action that it has started. */
export type Started = z.infer<typeof start> & { readonly runId: string; readonly by?: string };

/**
 * Defines the mutation `begin` and the actions that it starts. The actions' handlers are empty, because
 * `simulatedActions` simulates their runs.
 */
export function actionFunctions(sandbox: SimSandbox): Functions {
  const stoodIn = action(z.number(), () => undefined);
  return defineFunctions({
    mail: stoodIn,
    charge: stoodIn,
    begin: mutation(
      beginning,
      ({ tx }, { starts, ending, by }) => {
        const started = starts.map((each): Started => {
          const { name, id, attempts, afterMs } = each;
          return { ...each, ...(by && { by }), ...tx.start(name, id, { attempts, afterMs, backoffMs: 20 }) };
        });
        sandbox.mayTerminate();
        if (ending === 'throw') throw new Error('the mutation fails after its starts');
        if (ending === 'bad-write') tx.table('missing').insert({ id: 1 });
        return ending === 'reject' ? reject('Refused') : started;
      },
      { public: true },
    ),
  });
}

export function actionsIn(state: KernelState, tenantId: number): readonly Row[] {
  const answer = query(state, { tenantId, table: '$actions' });
  return answer.ok ? answer.value.rows : [];
}

export function drawStarts(random: RandomState, nextId: () => number): z.infer<typeof beginning> {
  const starts = Array.from({ length: randomInt(random, 1, 2) }, () => ({
    name: randomPick(random, actionNames),
    id: nextId(),
    attempts: randomInt(random, 1, 3),
    afterMs: randomChance(random, 0.2) ? randomInt(random, 1, 200) : 0,
  }));
  return { starts, ending: randomPick(random, endings) };
}

/** Calls a mutation that starts actions and then commits or fails, for the `actions` checker. */
export class ActionCalls {
  readonly setup: Setup;
  private readonly random: RandomState;
  private readonly fail: Fail;
  private readonly answered: () => void;
  private serial = 0;

  constructor(random: RandomState, fail: Fail, answered: () => void, hasGateways: boolean) {
    this.random = random;
    this.fail = fail;
    this.answered = answered;
    const commands = actionTenants.flatMap((tenantId) => [
      { type: 'CreateTenant', tenantId, name: `actions${tenantId}` } as const,
      ...(hasGateways ? [createCounter(tenantId)] : []),
      // This command is rejected until the protocol version in force has actions, so the setup waits for that version.
      { type: 'CancelAction', tenantId, runId: 'none' } as const,
    ]);
    this.setup = new Setup(commands, random);
  }

  step(client: ClusterClient, done: () => void): void {
    if (!this.setup.isDone) return this.setup.step(client, done);
    const { random } = this;
    const input = encodeValue(drawStarts(random, () => ++this.serial));
    const command = { type: 'Invoke', tenantId: randomPick(random, actionTenants), name: 'begin', input } as const;
    submitMutation(client, command, this.fail, (end) => {
      if (end.type === 'outcome') this.answered();
      done();
    });
  }
}
