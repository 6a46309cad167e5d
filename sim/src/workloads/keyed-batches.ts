import { type RandomState, randomChance, randomInt, randomPick, withoutToken } from '@kimberlite/base';
import { defaultTiming } from '@kimberlite/client';
import type { CommandInput } from '@kimberlite/kernel';
import { encodeCommand } from '@kimberlite/wire';
import type { Cluster } from '../environment/cluster.ts';
import type { Machine } from '../environment/machine.ts';

// Keyed writes of several callers to a tenant with a small idempotency window, for the checker `key-window`. They go
// through the nodes' gateways, where each call can have a caller of its own.

export const keyTenant = 100_010;
/** The first caller is quiet, and the others send batches. */
export const keyCallers: readonly string[] = ['user', 'billing', 'import'];
export const callerOfKey = (key: string): string => key.slice(0, key.indexOf(' '));

const [tenantId, table] = [keyTenant, 'charges'];
const pauseUsMax = 400_000;
/** The share of steps that send a caller's latest keys again. */
const repeatRate = 0.4;

export class KeyedBatches {
  private readonly cluster: Cluster;
  private readonly random: RandomState;
  private readonly window: number;
  /** How many keys each caller has made. */
  private readonly made = new Map<string, number>();
  private isSetUp = false;

  constructor(cluster: Cluster, window: number) {
    this.cluster = cluster;
    this.random = cluster.scheduler.random('keyed batches');
    this.window = window;
  }

  /** Sends batches through random nodes for as long as `isRunning` holds. */
  start(isRunning: () => boolean): void {
    this.cluster.scheduler.after(randomInt(this.random, 0, pauseUsMax), () => {
      const machine = randomPick(this.random, this.cluster.machines);
      machine.input(() => isRunning() && (this.isSetUp ? this.sendBatch(machine) : this.setUp(machine)));
      if (isRunning()) this.start(isRunning);
    });
  }

  private setUp(machine: Machine): void {
    const tenant = { tenantId, name: 'keys', idempotencyWindow: this.window, ifNotExists: true };
    const columns = { id: 'int' } as const;
    this.send(machine, 'operator', { type: 'CreateTenant', ...tenant }, () =>
      this.send(
        machine,
        'operator',
        { type: 'CreateTable', tenantId, table, columns, primaryKey: ['id'], ifNotExists: true },
        () => {
          this.isSetUp = true;
        },
      ),
    );
  }

  private sendBatch(machine: Machine): void {
    const { random } = this;
    const subject = randomPick(random, keyCallers);
    const size = subject === keyCallers[0] ? 1 : randomInt(random, 1, this.window);
    const before = this.made.get(subject) ?? 0;
    const end = randomChance(random, repeatRate) ? before : before + size;
    this.made.set(subject, end);
    for (let number = Math.max(0, end - size); number < end; number++)
      this.send(machine, subject, {
        type: 'Upsert',
        tenantId,
        table,
        row: { id: 1 },
        idempotencyId: `${subject} ${number}`,
      });
  }

  private send(machine: Machine, subject: string, command: CommandInput, succeeded?: () => void): void {
    const caller = { role: 'admin', tenantId: 'all', tables: null, issuer: null, subject, ...withoutToken } as const;
    const sender = { caller, address: 'simulated', isEncrypted: false };
    const { host } = machine;
    this.cluster.gateways.flightsOf(machine)?.command(sender, JSON.stringify([tenantId, sender]), {
      packed: encodeCommand(command),
      isMutation: true,
      deadlineMs: machine.clock.read().monotonicUs / 1000 + defaultTiming.callTimeoutMs,
      settle: (result) => {
        if (result.type !== 'outcome' || !result.outcome.ok || succeeded === undefined) return;
        this.cluster.scheduler.after(0, () => machine.input(() => machine.host === host && succeeded()));
      },
    });
  }
}
