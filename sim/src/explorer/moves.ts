import type { EventTable } from './events.ts';
import type { LinkTable } from './links.ts';
import type { LocalTable } from './locals.ts';
import { crashes, ownEvents } from './own-events.ts';
import { PairTable } from './tables.ts';
import { type Batches, batchesOf, type Transition, type TransitionTable } from './transitions.ts';
import type { World } from './world.ts';

export interface Move {
  readonly event: number;
  readonly transition: Transition;
}

/** A group of events that can happen at a replica, excluding those with no effect. */
export interface Moves {
  /** Moves that change the replica or violate a property. */
  readonly changes: readonly Move[];
  /** Moves that only send messages. */
  readonly sends: readonly Move[];
  /** All messages from `sends`, by receiver; null if there are none. */
  readonly batches: Batches | null;
}

/** Caches the possible moves by local state and incoming link. */
export class MoveTable {
  private readonly own: (Moves | undefined)[] = [];
  private readonly crashing: (Moves | undefined)[] = [];
  private readonly deliveries: Moves[] = [{ changes: [], sends: [], batches: null }];
  private readonly numbers = new PairTable();
  private readonly parts: {
    readonly world: World;
    readonly events: EventTable;
    readonly locals: LocalTable;
    readonly links: LinkTable;
    readonly transitions: TransitionTable;
  };

  constructor(parts: MoveTable['parts']) {
    this.parts = parts;
  }

  /** Moves caused by timers and I/O completions. */
  ownOf(local: number): Moves {
    const known = this.own[local];
    if (known !== undefined) return known;
    const { locals, events, world } = this.parts;
    const moves = this.classify(
      local,
      ownEvents(locals.at(local), world).map((event) => events.of(event)),
    );
    this.own[local] = moves;
    return moves;
  }

  crashesOf(local: number): Moves {
    const known = this.crashing[local];
    if (known !== undefined) return known;
    const { locals, events, world } = this.parts;
    const outcomes = crashes(locals.at(local), world, world.rot > 0);
    const moves = this.classify(
      local,
      outcomes.map((outcome) => events.of({ type: 'crash', outcome })),
    );
    this.crashing[local] = moves;
    return moves;
  }

  /** Moves caused by the messages on one link. */
  deliveriesOf(local: number, link: number): Moves {
    const known = this.numbers.get(local, link);
    if (known !== 0) return this.deliveries[known] as Moves;
    const moves = this.classify(local, this.parts.links.members(link));
    this.numbers.set(local, link, this.deliveries.length);
    this.deliveries.push(moves);
    return moves;
  }

  private classify(local: number, events: readonly number[]): Moves {
    const changes: Move[] = [];
    const sends: Move[] = [];
    for (const event of events) {
      const transition = this.parts.transitions.of(local, event);
      if (transition === null) continue;
      const onlySends = transition.to === local && transition.violation === null;
      (onlySends ? sends : changes).push({ event, transition });
    }
    const sent = sends.flatMap(({ transition }) => transition.sent);
    return { changes, sends, batches: sent.length === 0 ? null : batchesOf(sent, this.parts.links) };
  }
}
