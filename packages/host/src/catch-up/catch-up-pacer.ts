import type { Replica } from '@kimberlite/vsr';
import { lagOpsMax, type StatusWarning } from '@kimberlite/wire';
import { LogGrowth } from './log-growth.ts';
import { PacePolicy } from './pace-policy.ts';

/**
 * A voter counts as lagging once it is `from` behind the primary, until it is only `until` behind. `from` is also the
 * delay at which `kimberlite status` shows it as catching up.
 */
const lagUs = { from: 3_000_000, until: 1_000_000 } as const;
/** A voter that has answered no heartbeat for this long counts as down. */
const silenceUs = 3_000_000;

/**
 * Follows the voters through their answers to heartbeats, and gives the replica the limit that `PacePolicy` chooses.
 */
export class CatchUpPacer {
  /** The sizes and times of applied ops. A backup records them too, because it may become the primary. */
  private readonly growth = new LogGrowth();
  /** Decides the limit on writes. Null unless the replica is a serving primary. */
  private policy: PacePolicy | null = null;

  /** Call it several times per second. */
  check<State>(r: Replica<State>): void {
    this.growth.record(r.applied, r.now, (op) => r.wal.entries.get(op)?.header?.bodyLengthBytes);
    this.policy = r.intake.serving ? (this.policy ?? new PacePolicy()) : null;
    this.policy?.update(r.now, this.growth.bytes, this.laggingVoters(r, this.policy));
    const round = this.policy?.round ?? null;
    if (round === null) r.intake.pace = undefined;
    else r.intake.pace ??= { bytesPerSecond: round.bytesPerSecond, untilUs: r.now, lightUntilUs: r.now };
  }

  warnings(): readonly StatusWarning[] {
    const round = this.policy?.round ?? null;
    if (round === null) return [];
    const limit = `${Math.floor(100 * round.share)}% of their rate (${Math.ceil(round.bytesPerSecond / 1024)} KiB/s)`;
    const message = `writes are limited to ${limit} so that replica ${round.voter} can catch up. This ends by itself; if it recurs, check that node's CPU, disk and links`;
    return [{ code: 'writes-paced', message }];
  }

  private laggingVoters<State>(r: Replica<State>, policy: PacePolicy): ReadonlyMap<number, number> {
    const lagging = new Map<number, number>();
    for (const [voter, { applied, atUs }] of r.members.heard) {
      // A backup reports op 0 while it fetches a checkpoint, is quarantined or has a full disk.
      if (!r.group.voters.includes(voter) || applied === 0 || r.now - atUs > silenceUs) continue;
      const delayUs = atUs - this.growth.passedUs(applied);
      if (delayUs <= lagUs.until && r.applied - applied <= lagOpsMax) policy.caughtUp(voter);
      else if (delayUs > lagUs.from || policy.round?.voter === voter) lagging.set(voter, this.growth.bytesAt(applied));
    }
    return lagging;
  }
}
