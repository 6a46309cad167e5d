import { setTimeout as sleep } from 'node:timers/promises';
import { isInForce } from '@kimberlite/base';
import type { ClusterStatus } from '@kimberlite/client';

/** How long the answer from the cluster's status is cached. */
const surveyKeptMs = 250;

/**
 * Whether the cluster supports the `ClaimKey` command, which reserves an idempotency key. Null if its status does not
 * show that.
 */
function verdictOf({ replicas, primary }: ClusterStatus): boolean | null {
  const rows = replicas.filter((row) => row.reachable);
  if (rows.some(({ versionInForce }) => isInForce('claimed-keys', versionInForce))) return true;
  if (!rows.some(({ replica }) => replica === primary)) return null;
  // Answer yes if every member's release supports `ClaimKey`. The protocol version is then about to rise, and the
  // primary delays the command until it has.
  return replicas.every((row) => row.reachable && isInForce('claimed-keys', row.versionNewest));
}

/** Finds out whether the cluster takes ClaimKey. An older primary would refuse the whole batch that carries one. */
export class ClaimSupport {
  private readonly versionInForce: () => number;
  private survey: Promise<boolean | null> | undefined;

  constructor(versionInForce: () => number) {
    this.versionInForce = versionInForce;
  }

  /**
   * Resolves with whether the cluster supports `ClaimKey`. Resolves with null if that is still unknown at `deadlineMs`,
   * a `performance.now()` value, or once `isStopping` is true.
   */
  async ask(
    status: () => Promise<ClusterStatus>,
    deadlineMs: number,
    isStopping: () => boolean,
  ): Promise<boolean | null> {
    for (;;) {
      if (isInForce('claimed-keys', this.versionInForce())) return true;
      // Ask the cluster, because this replica may lag behind an upgrade that the others have applied.
      this.survey ??= status()
        .then(verdictOf)
        .finally(() => setTimeout(() => (this.survey = undefined), surveyKeptMs).unref());
      const verdict = await this.survey;
      if (verdict !== null || isStopping() || performance.now() >= deadlineMs) return verdict;
      await sleep(surveyKeptMs);
    }
  }
}
