import type { NodeEvent, NodeEventKind } from '@kimberlite/wire';

/** Events kept of each kind, so that frequent checkpoints or a flapping link cannot displace a view change. */
export const eventsPerKindMax = 100;
/** Characters kept of a message, which may quote a peer. */
const messageLengthMax = 500;

export type Change = Pick<NodeEvent, 'kind' | 'level' | 'message'>;

/** The latest events of this process, in memory. */
export class EventRing {
  private readonly byKind = new Map<NodeEventKind, NodeEvent[]>();
  private sequence = 0;

  add({ kind, level, message }: Change, timeMs: number): void {
    const events = this.byKind.get(kind) ?? [];
    this.byKind.set(kind, events);
    this.sequence += 1;
    events.push({ sequence: this.sequence, timeMs, kind, level, message: message.slice(0, messageLengthMax) });
    if (events.length > eventsPerKindMax) events.shift();
  }

  /** Oldest first. */
  after(sequence: number): readonly NodeEvent[] {
    const events = [...this.byKind.values()].flat().filter((event) => event.sequence > sequence);
    return events.sort((a, b) => a.sequence - b.sequence);
  }
}
