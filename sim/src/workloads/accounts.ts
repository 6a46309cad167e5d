import { type RandomState, randomChance, randomInt, randomPick } from '@kimberlite/base';
import { encodeValue } from '@kimberlite/client/internal';
import { type Functions, mutation, reject, z } from '@kimberlite/functions';
import { type ClientCommand, type CommandInput, ttlMsMax } from '@kimberlite/kernel';
import type { Fail } from '../checkers/checker.ts';
import type { ClusterClient, CommandEnd } from '../clients/cluster-client.ts';
import { submitMutation } from './function-calls.ts';
import { Setup } from './setup.ts';

// A workload of the commands that an application with sign-in sends besides row writes: code releases, sign-outs, and
// payments whose idempotency keys allow a retry after a rejection.

export const accountTenant = 100_008;
export const releaseRowNames: readonly string[] = ['head', ...[...'abc'].map((digit) => digit.repeat(32))];
export const subjects: readonly string[] = ['ada', 'bob', 'eve'];
export const sessions: readonly string[] = Array.from({ length: 32 }, (_, index) => `session-${index}`);
/**
 * Starts each idempotency key that is sent with `retryRejected`, so that a checker notices if the log lacks that flag.
 */
export const retriedKeyPrefix = 'retried-';

/** How often a payment's key is sent, by any clients. */
const usesOfKey = 4;
/** Sign-outs get the longest time to live, so that a wrong clock cannot make one expire. */
const ttlMs = ttlMsMax;
const tenantId = accountTenant;
const table = 'credits';
const credit = { id: 1 } as const;

export const accountFunctions: Functions = {
  signOut: mutation(z.object({ session: z.string(), isUndone: z.boolean() }), ({ tx }, { session, isUndone }) => {
    tx.revokeTokens({ session, ttlMs });
    return isUndone ? reject('Undone') : { sessions: [session] };
  }),
  pay: mutation(z.null(), ({ tx }) => (tx.table(table).deleteWhere(credit).count > 0 ? {} : reject('NoCredit'))),
};

/**
 * Adds the commands of protocol version 5 to `CommandInput`. That public union lacks them, because it must stay as it
 * was released.
 */
type Input = CommandInput | Extract<ClientCommand, { readonly type: 'SignOut' | 'StoreRelease' }>;

/** Draws the commands for the checkers `releases`, `sign-outs` and `idempotency`. */
export class Accounts {
  readonly setup: Setup;
  private readonly random: RandomState;
  private readonly fail: Fail;
  private readonly answered: () => void;
  /**
   * The latest known version of the `head` row among the stored releases. Each deploy requires this version, so
   * concurrent deploys conflict.
   */
  private head = 0;
  private payments = 0;

  constructor(random: RandomState, fail: Fail, answered: () => void) {
    this.random = random;
    this.fail = fail;
    this.answered = answered;
    const commands: readonly Input[] = [
      { type: 'CreateTenant', tenantId, name: 'accounts' },
      { type: 'CreateTable', tenantId, table, columns: { id: 'int' }, primaryKey: ['id'] },
      // This command is rejected until protocol version 5 is in force, so the setup waits for that version.
      { type: 'SignOut', tenantId, sessions: ['setup'], ttlMs },
    ];
    this.setup = new Setup(commands as readonly CommandInput[], random);
  }

  step(client: ClusterClient, done: () => void): void {
    if (!this.setup.isDone) return this.setup.step(client, done);
    const command = randomPick(this.random, [this.drawRelease, this.drawSignOut, this.drawPayment])();
    const ended = (end: CommandEnd): void => {
      if (end.type === 'outcome') {
        const { outcome } = end;
        this.answered();
        if (command.type === 'StoreRelease' && !outcome.ok && outcome.error.code === 'PreconditionFailed')
          this.head = outcome.error.actualVersion;
      }
      done();
    };
    if (command.type === 'Invoke') submitMutation(client, command, this.fail, ended);
    else client.submit(command as CommandInput, ended);
  }

  private readonly drawRelease = (): Input => {
    const { random } = this;
    const some = (rate: number): string[] => releaseRowNames.filter(() => randomChance(random, rate));
    const data = (): Uint8Array => new Uint8Array(randomPick(random, [0, 20, 600])).fill(randomInt(random, 0, 255));
    const put = some(0.35).map((name) => ({ name, data: data() }));
    return { type: 'StoreRelease', ifHead: this.head, put, remove: some(0.2) };
  };

  private readonly drawSignOut = (): Input => {
    const { random } = this;
    const session = (): string => randomPick(random, sessions);
    // Draw `at` at random, so that some sign-outs are older than the stored one and must not replace it.
    if (randomChance(random, 0.4))
      return { type: 'SignOut', tenantId, subject: randomPick(random, subjects), at: 1000 * randomInt(random, 1, 99) };
    if (randomChance(random, 0.3)) return { type: 'SignOut', tenantId, sessions: [session(), session()], ttlMs };
    const input = encodeValue({ session: session(), isUndone: randomChance(random, 0.3) });
    return { type: 'Invoke', tenantId, name: 'signOut', input };
  };

  /**
   * Draws a payment, or sometimes restores the single `credit` row. A payment deletes that row, and is rejected while
   * it is missing.
   */
  private readonly drawPayment = (): CommandInput => {
    if (randomChance(this.random, 0.2)) return { type: 'Upsert', tenantId, table, row: credit };
    const number = Math.floor(this.payments++ / usesOfKey);
    const key = { tenantId, idempotencyId: retriedKeyPrefix + number, retryRejected: true };
    return number % 2 === 0
      ? { type: 'Invoke', name: 'pay', input: encodeValue(null), ...key }
      : { type: 'Transaction', commands: [{ type: 'Delete', tenantId, table, key: credit }], ...key };
  };
}
