import { type RandomState, randomChance, randomInt, randomPick } from '@kimberlite/base';
import { type CommandInput, hasSignOuts, type KernelState, query, type TransactionPartInput } from '@kimberlite/kernel';
import type { ClusterClient } from '../clients/cluster-client.ts';
import { accountTenant } from './accounts.ts';
import { actionsIn, actionTenants } from './actions.ts';
import { onlyPostponed, orderTables } from './orders.ts';
import { projectTables } from './project-schema.ts';

/** The topic that the run's subscribers read. */
export const followedTopic = 'news';
/** The inbox of one of the timers, which a client reads. */
export const followedInbox = 'once-1';

/** The longest delay of a timer. Every timer has then finished by the time the cluster must be idle. */
const delayMsMax = 300;

/**
 * Deletes a row that never exists. Its table does exist, so a timer with this write is accepted, and rejected only when
 * it runs.
 */
const rejectedWrite = { type: 'Delete', table: 'rows', key: { id: 0 } } as const;

/**
 * Whether a row has yet to expire or a timer or an action to run. It ignores what expires only long after a run: the
 * records of finished timers, failed actions and sign-outs, and rows whose expiry a reference has postponed.
 */
export function awaitsTimer(state: KernelState, tenantIds: readonly number[]): boolean {
  const tables = tenantIds.flatMap((tenantId) => {
    const answer = query(state, { tenantId, table: '$timers' });
    return answer.ok && answer.value.rows.length > 0 ? [answer.value.rows] : [];
  });
  const related = [...orderTables, ...projectTables];
  const kept = tenantIds.flatMap((tenantId) => related.filter((table) => onlyPostponed(state, tenantId, table)));
  const actions = actionTenants.map((tenantId) => actionsIn(state, tenantId)).filter((rows) => rows.length > 0);
  if (actions.flat().some((row) => row['state'] !== 'failed')) return true;
  return (
    state.timers.size > tables.length + kept.length + actions.length + Number(hasSignOuts(state, accountTenant)) ||
    tables.flat().some((row) => row['state'] === 'pending')
  );
}

/**
 * Publishes messages and sets timers, for the `topics` and `timers` checkers. Each scheduled transaction sends its own
 * serial number to the inbox that is named after its timer, which makes every run visible.
 */
export class Deliveries {
  private readonly tenantId: number;
  private readonly random: RandomState;
  private serial = 0;

  constructor(options: { readonly tenantId: number; readonly random: RandomState }) {
    this.tenantId = options.tenantId;
    this.random = options.random;
  }

  step(client: ClusterClient, done: () => void): void {
    client.submit(this.next(), done);
  }

  private next(): CommandInput {
    const { tenantId, random } = this;
    if (randomChance(random, 0.5)) return { ...this.part(), tenantId };
    const commands = [this.part(), ...(randomChance(random, 0.3) ? this.repeating() : [this.part()])];
    if (randomChance(random, 0.2)) commands.push({ type: 'Delete', table: 'missing', key: { id: 1 } });
    return { type: 'Transaction', tenantId, commands };
  }

  private part(): TransactionPartInput {
    const { random } = this;
    const timer = `once-${randomInt(random, 1, 4)}`;
    const message = ++this.serial;
    return randomPick<TransactionPartInput>(random, [
      { type: 'Publish', topic: followedTopic, message },
      { type: 'Publish', topic: followedTopic, message },
      { type: 'Publish', topic: 'other', message },
      { type: 'Schedule', timer, afterMs: randomInt(random, 0, delayMsMax), commands: [this.report(timer)] },
      { type: 'Schedule', timer, afterMs: randomInt(random, 0, 20), commands: [this.report(timer)] },
      { type: 'Schedule', timer, afterMs: randomInt(random, 0, 20), commands: [this.report(timer), rejectedWrite] },
      { type: 'Cancel', timer },
    ]);
  }

  /** A repeating timer, and another that ends it. */
  private repeating(): readonly TransactionPartInput[] {
    const { random } = this;
    const stop = [this.report('stop'), { type: 'Cancel', timer: 'repeat' } as const];
    return [
      { type: 'Schedule', timer: 'repeat', everyMs: randomInt(random, 10, 100), commands: [this.report('repeat')] },
      { type: 'Schedule', timer: 'stop', afterMs: delayMsMax, commands: stop },
    ];
  }

  private report(inbox: string): TransactionPartInput {
    return { type: 'Send', inbox, message: ++this.serial };
  }
}
