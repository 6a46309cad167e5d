import type { ConnectionNumber } from './session-types.ts';

/**
 * The size of the range of connection numbers that each session gets. At one dial per millisecond, it lasts for
 * decades.
 */
export const connectionSpan: number = 2 ** 40;

interface Member<Input, Output> {
  step(input: Input, nowMs: number): readonly Output[];
  tickInMs(): number | null;
}

/** Sessions with several clusters that share one set of sockets and one timer. */
export class SessionGroup<Input extends object, Output, M extends Member<Input, Output>> {
  readonly all: M[] = [];

  add(create: (firstConnection: ConnectionNumber) => M): M {
    const member = create(this.all.length * connectionSpan + 1);
    this.all.push(member);
    return member;
  }

  /**
   * Passes a connection's event to the session that owns the connection, and any other event to all sessions. A session
   * ignores calls and watches that are not its own.
   */
  step(input: Input, nowMs: number): readonly Output[] {
    const { all } = this;
    if (all.length === 1) return (all[0] as M).step(input, nowMs);
    if ('connection' in input)
      return (all[Math.floor((input.connection as number) / connectionSpan)] as M).step(input, nowMs);
    return all.flatMap((member) => member.step(input, nowMs));
  }

  tickInMs(): number | null {
    let soonestMs = Infinity;
    for (const member of this.all) soonestMs = Math.min(soonestMs, member.tickInMs() ?? Infinity);
    return soonestMs < Infinity ? soonestMs : null;
  }
}
