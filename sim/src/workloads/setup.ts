import { type RandomState, randomChance } from '@kimberlite/base';
import type { CommandInput } from '@kimberlite/kernel';
import type { ClusterClient } from '../clients/cluster-client.ts';

/** The share of steps that try again while the protocol version in force rejects the commands. */
const prematureRate = 0.2;

/** The commands that create a workload's tenants and tables. Any client may send them, any number of times. */
export class Setup {
  private readonly commands: readonly CommandInput[];
  private readonly random: RandomState;
  /** The number of commands that are known to have succeeded. */
  private created = 0;
  private isPremature = false;

  constructor(commands: readonly CommandInput[], random: RandomState) {
    this.commands = commands;
    this.random = random;
  }

  get isDone(): boolean {
    return this.created === this.commands.length;
  }

  /**
   * Whether this workload takes the client's next step. While its setup cannot finish yet, it leaves most steps to the
   * other workloads.
   */
  takesStep(): boolean {
    return !this.isPremature || randomChance(this.random, prematureRate);
  }

  /** Sends the commands that are missing. */
  step(client: ClusterClient, done: () => void): void {
    const { created } = this;
    const missing = this.commands.slice(created);
    let waiting = missing.length;
    for (const [i, command] of missing.entries()) {
      client.submit(command, (end) => {
        if (end.type === 'outcome' && this.created === created + i) {
          const isDone = end.outcome.ok || end.outcome.error.code.endsWith('AlreadyExists');
          this.isPremature = !isDone;
          if (isDone) this.created += 1;
        }
        if (--waiting === 0) done();
      });
    }
  }
}
