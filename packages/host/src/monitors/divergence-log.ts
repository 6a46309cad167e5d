import { type Replica, replicaStatus } from '@kimberlite/vsr';
import { describeDivergence } from '@kimberlite/wire';
import type { Ports } from '../context/ports.ts';

/** Logs the start, progress and end of a quarantine. */
export class DivergenceLog {
  private readonly ports: Pick<Ports, 'journal' | 'metrics'>;
  /** The cause and progress that were logged last; null outside a quarantine. */
  private logged: string | null = null;

  constructor(ports: Pick<Ports, 'journal' | 'metrics'>) {
    this.ports = ports;
  }

  /** Whether the replica was quarantined at the last `check`. */
  get isQuarantined(): boolean {
    return this.logged !== null;
  }

  /** Call it after each step of the replica. */
  check<State>(replica: Replica<State>): void {
    const { quarantine, dispute } = replica.divergence;
    if (quarantine === null && dispute === null && this.logged === null) return;
    const { divergence, applied } = replicaStatus(replica);
    const { journal: logger, metrics } = this.ports;
    if (divergence === null) {
      this.logged = null;
      return logger.write('info', 'quarantine ended: the state matches the other replicas again', { applied });
    }
    const now = `${divergence.cause} ${divergence.progress}`;
    if (now === this.logged) return;
    const began = this.logged === null;
    this.logged = now;
    if (began) metrics.count('divergences_total', 1);
    const level = began || divergence.cause === 'no-majority' ? 'error' : 'warn';
    logger.write(level, `this replica is quarantined: ${describeDivergence(divergence)}`, { ...divergence, applied });
  }
}
