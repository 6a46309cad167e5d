import { requestQueueMax, unreachable } from '@kimberlite/base';
import { YoungMap } from '@kimberlite/base/internal';
import type { ClientReply } from '@kimberlite/vsr';
import type { Clock, ConnectionId, RequestKind } from '../context/ports.ts';

/** Unanswered requests of one kind that are timed per connection: as many as a primary queues for all clients. */
export const timedRequestsMax = requestQueueMax;

/** Arrival times in microseconds, by connection and then by request or query number. */
type Arrivals = YoungMap<ConnectionId, Map<number, number>>;

/**
 * Times requests from their arrival until their reply is sent. It reads the clock at most twice per event-loop
 * iteration: at the first arrival, and after the replies are sent.
 */
export class RequestTimer {
  private readonly clock: Clock;
  private readonly observe: (kind: RequestKind, durationUs: number) => void;
  private readonly arrivals: Readonly<Record<RequestKind, Arrivals>> = { write: new YoungMap(), read: new YoungMap() };
  /** Arrival times of the requests that were answered in this iteration. */
  private readonly answered: Readonly<Record<RequestKind, number[]>> = { write: [], read: [] };
  private iterationStartUs: number | null = null;

  constructor(clock: Clock, observe: (kind: RequestKind, durationUs: number) => void) {
    this.clock = clock;
    this.observe = observe;
  }

  /** A resent request keeps its first arrival time. Otherwise no duration could exceed the client's resend interval. */
  arrived(connection: ConnectionId, kind: RequestKind, number: number): void {
    const arrivals = kind === 'read' ? this.arrivals.read : this.arrivals.write;
    let waiting = arrivals.get(connection);
    if (waiting === undefined) arrivals.set(connection, (waiting = new Map()));
    if (waiting.has(number)) return;
    // Drop all arrival times at the limit, because some requests never get a reply, such as those that a client
    // abandons during a view change.
    if (waiting.size >= timedRequestsMax) waiting.clear();
    this.iterationStartUs ??= this.clock.read().monotonicUs;
    waiting.set(number, this.iterationStartUs);
  }

  /** Refusals are not timed: they are fast, and would make an overloaded node look quick. */
  replied(connection: ConnectionId, reply: ClientReply): void {
    switch (reply.type) {
      case 'outcome':
        return this.finish(this.arrivals.write.get(connection), reply.number, this.answered.write);
      case 'answer':
        return this.finish(this.arrivals.read.get(connection), reply.query, this.answered.read);
      case 'refused':
      case 'mismatch':
        return this.forget(connection, 'write', reply.number);
      case 'query-refused':
        return this.forget(connection, 'read', reply.query);
      case 'registered':
      case 'evicted':
        // Forget the arrival times of earlier writes, because a new session reuses their request numbers.
        return this.arrivals.write.get(connection)?.clear();
      default:
        unreachable(reply);
    }
  }

  forget(connection: ConnectionId, kind: RequestKind, number: number): void {
    this.arrivals[kind].get(connection)?.delete(number);
  }

  close(connection: ConnectionId): void {
    this.arrivals.write.delete(connection);
    this.arrivals.read.delete(connection);
  }

  /** Call it after sending the replies of this iteration. */
  flushed(): void {
    this.iterationStartUs = null;
    const { write, read } = this.answered;
    if (write.length + read.length === 0) return;
    const nowUs = this.clock.read().monotonicUs;
    for (const arrivedUs of write) this.observe('write', nowUs - arrivedUs);
    for (const arrivedUs of read) this.observe('read', nowUs - arrivedUs);
    write.length = 0;
    read.length = 0;
  }

  private finish(waiting: Map<number, number> | undefined, number: number, answered: number[]): void {
    const arrivedUs = waiting?.get(number);
    if (arrivedUs === undefined) return;
    waiting?.delete(number);
    answered.push(arrivedUs);
  }
}
