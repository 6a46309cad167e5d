import { type Caller, callerKey } from '@kimberlite/base';
import type { Handlers } from '../protocol/state-machine.ts';
import type { Replica } from '../replica.ts';
import { armTimer } from './timers.ts';

/**
 * A caller must wait, or "rest", after a slow handler (see `TimeShares`). This is the interval at which its waiting
 * work is checked again.
 */
const restCheckMs = 5;

/** A request or a query. */
export interface Sent {
  readonly client: string;
  readonly caller?: Caller | undefined;
}

export const senderKey = ({ client, caller }: Sent): string => callerKey(caller, client);

export const mustRest = <S>(r: Replica<S>, group: number, sent: Sent): boolean =>
  r.shares.hasSlowCallers && r.shares.waitMs(group, senderKey(sent), r.now / 1000) > 0;

export const awaitRest = <S>(r: Replica<S>): void => armTimer(r, 'rest', restCheckMs);

export class SenderHandlers<S> implements Handlers {
  private readonly r: Replica<S>;
  private readonly sent: Sent;

  constructor(r: Replica<S>, sent: Sent) {
    this.r = r;
    this.sent = sent;
  }

  mustWait(group: number): boolean {
    return mustRest(this.r, group, this.sent);
  }

  /** Records a handler's run. The clock was read at the start of the step, so the run ended `tookMs` after `r.now`. */
  ran(group: number, tookMs: number): void {
    this.r.shares.noteHandler(group, senderKey(this.sent), tookMs, this.r.now / 1000 + tookMs);
  }
}
