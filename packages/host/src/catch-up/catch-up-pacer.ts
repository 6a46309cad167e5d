import { formatSize } from '@kimberlite/base/internal';
import { checkpointsLag, type Message, type Replica } from '@kimberlite/vsr';
import { lagOpsMax, type StatusWarning } from '@kimberlite/wire';
import { LogGaps } from './log-gaps.ts';
import { LogGrowth } from './log-growth.ts';
import { PacePolicy, type Standing } from './pace-policy.ts';
import { WriteProbe } from './write-probe.ts';

/**
 * A voter is far behind from a delay of `far`, at which `kimberlite status` shows it as catching up. It has caught up
 * at a delay of `caughtUp`.
 */
const delayUs = { far: 3_000_000, caughtUp: 1_000_000 } as const;
/** A voter that has answered no heartbeat for this long counts as down. */
const silenceUs = 3_000_000;
/** A voter counts as fetching for this long after it has requested data, since it must also load or apply that. */
const fetchingUs = 15_000_000;

/** What the pacer keeps while the replica serves as the primary of one view. */
interface Serving {
  readonly view: number;
  readonly gaps: LogGaps;
  readonly policy: PacePolicy;
  readonly probe: WriteProbe;
}

/** Follows the voters through their messages, and gives the replica the limit that `PacePolicy` chooses. */
export class CatchUpPacer {
  /** The sizes and times of applied ops. A backup records them too, because it may become the primary. */
  private readonly growth = new LogGrowth();
  private serving: Serving | null = null;
  /** When each peer last requested segments or a prepare. */
  private readonly requestedUs = new Map<number, number>();

  /** Call it after the replica has handled the message. */
  observe<State>(r: Replica<State>, message: Message): void {
    if (message.type === 'prepare-ok') this.serving?.gaps.noteAck(message.from, message.op);
    if (message.type === 'request-segments' || message.type === 'request-prepare')
      this.requestedUs.set(message.from, r.now);
    if (message.type !== 'request-start-view') return;
    const applied = r.members.heard.get(message.from)?.applied ?? 0;
    this.serving?.gaps.noteStartViewRequest(message.from, r.head, applied, r.now);
  }

  /** Call it four times per second. Writes that take longer than that interval count as slow. */
  check<State>(r: Replica<State>): void {
    const { intake } = r;
    this.growth.record(r.applied, r.now, (op) => r.wal.entries.get(op)?.header?.bodyLengthBytes);
    if (!intake.serving) this.serving = null;
    else if (this.serving?.view !== r.view)
      this.serving = { view: r.view, gaps: new LogGaps(r.head), policy: new PacePolicy(), probe: new WriteProbe() };
    if (this.serving !== null) {
      const { gaps, policy, probe } = this.serving;
      const areQueued = intake.queue.length > 0;
      const areStalled = areQueued && checkpointsLag(r);
      const writes = { bytes: this.growth.bytes, areSlow: probe.check(r), areQueued, areStalled };
      const others = r.group.voters.filter((voter) => voter !== r.self);
      policy.update(r.now, writes, new Map(others.map((voter) => [voter, this.standingOf(r, voter, gaps)])));
    }
    const limit = this.serving?.policy.limit ?? null;
    const { untilUs = r.now, lightUntilUs = r.now } = intake.pace ?? {};
    intake.pace =
      limit === null
        ? undefined
        : { bytesPerSecond: limit.bytesPerSecond, waitUsMax: limit.waitUsMax, untilUs, lightUntilUs };
  }

  warnings(): readonly StatusWarning[] {
    const limit = this.serving?.policy.limit ?? null;
    if (limit === null) return [];
    const rate = `${Math.round(100 * limit.share)}% of their rate (${formatSize(limit.bytesPerSecond, { unit: 'KiB' })}/s)`;
    const message = `writes are limited to ${rate} so that replica ${limit.voter} can catch up. This ends by itself; if it recurs, check that node's CPU, disk and links`;
    return [{ code: 'writes-paced', message }];
  }

  private standingOf<State>(r: Replica<State>, voter: number, gaps: LogGaps): Standing {
    const heard = r.members.heard.get(voter);
    if (heard === undefined || r.now - heard.atUs > silenceUs) return { type: 'unknown' };
    const { applied, atUs } = heard;
    const isFetching = r.now - (this.requestedUs.get(voter) ?? Number.NEGATIVE_INFINITY) <= fetchingUs;
    // A backup reports op 0 while it fetches a checkpoint, is quarantined or has a full disk.
    if (applied === 0) return { type: isFetching ? 'fetching' : 'unknown' };
    const behindUs = atUs - this.growth.passedUs(applied);
    if (behindUs <= delayUs.caughtUp && r.applied - applied <= lagOpsMax) return { type: 'caught-up' };
    if (gaps.isClosing(voter, applied)) return { type: isFetching ? 'fetching' : 'unknown' };
    return { type: 'behind', bytes: this.growth.bytesAt(applied), isFar: behindUs > delayUs.far };
  }
}
