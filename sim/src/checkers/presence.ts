import type { Subscriber } from '../clients/subscriber.ts';
import { callerIdOf } from '../clients/viewers.ts';

const listed = (entries: Iterable<readonly [user: string, value: number]>): string =>
  `[${Array.from(entries, ([user, value]) => `${user}: ${value}`)
    .sort()
    .join(', ')}]`;

/**
 * Describes a subscriber that does not show exactly the latest value of each subscriber of its room, or returns null.
 * Presence may be outdated under faults, so this must hold only some time after them.
 */
export function outdatedPresence(subscribers: readonly Pick<Subscriber, 'index' | 'visits'>[]): string | null {
  for (const { index, visits } of subscribers) {
    for (const { room, present } of visits.values()) {
      const entries = subscribers.flatMap((other) => {
        const value = other.visits.get(room)?.value ?? null;
        return value === null ? [] : [[callerIdOf(other.index), value] as const];
      });
      const [is, should] = [listed(present.values()), listed(entries)];
      if (is !== should) return `client ${index} shows ${is} as present in room ${room}; expected ${should}`;
    }
  }
  return null;
}
