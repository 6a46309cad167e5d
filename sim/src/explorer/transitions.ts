import type { Hasher, PrepareHeader } from '@kimberlite/base';
import type { EventTable } from './events.ts';
import type { Local } from './local.ts';
import type { LocalTable } from './locals.ts';
import { type AlwaysProperty, PropertyError, type Violation } from './property.ts';
import { EventRunner, type EventResult } from './run-event.ts';
import { sometimesHits } from './sometimes.ts';
import type { LinkTable } from './links.ts';
import { PairTable } from './tables.ts';
import { replicaCount, type World } from './world.ts';

/** The effect of one event on one replica. It is independent of the other replicas, which see only its messages. */
export interface Transition {
  /** The index of the replica's local state after the event. */
  readonly to: number;
  /** The messages sent, as a flat list that alternates a receiver and the index of the delivery event. */
  readonly sent: readonly number[];
  /** `sent` as one batch per receiver; null if it is empty. */
  readonly batches: Batches | null;
  /** The `PrepareTable` indexes of the prepares that this event created. */
  readonly made: readonly number[];
  readonly hits: number;
  readonly violation: Violation | null;
}

/** For each receiving replica, the `LinkTable` index of the batch of messages sent to it, or 0 if there are none. */
export type Batches = readonly number[];

const noBatches: Batches = Array.from({ length: replicaCount }, () => 0);

export function batchesOf(sent: readonly number[], links: LinkTable): Batches {
  return noBatches.map((_, receiver) => {
    const deliveries: number[] = [];
    for (let i = 0; i < sent.length; i += 2) if (sent[i] === receiver) deliveries.push(sent[i + 1] as number);
    return links.batch(deliveries);
  });
}

const noTransition = 1;

/**
 * Caches transitions. A step depends only on the local state and the event, and a world has far fewer local states than
 * global ones, so the real `step` runs once for each pair.
 */
export class TransitionTable {
  /** Steps that were really run. */
  stepsRun = 0;
  hits = 0;
  private readonly numbers = new PairTable();
  private readonly transitions: (Transition | null)[] = [null, null];
  private readonly runner: EventRunner;
  private readonly locals: LocalTable;
  private readonly events: EventTable;
  private readonly links: LinkTable;
  private readonly stateHashes = new Map<string, string>();

  constructor(parts: {
    readonly world: World;
    readonly hasher: Hasher;
    readonly ignore: ReadonlySet<AlwaysProperty>;
    readonly locals: LocalTable;
    readonly events: EventTable;
    readonly links: LinkTable;
  }) {
    const { world, hasher, ignore, locals, events, links } = parts;
    this.runner = new EventRunner(world, hasher, ignore);
    this.locals = locals;
    this.events = events;
    this.links = links;
  }

  /**
   * Returns the effect of an event on a local state, both given by index. Null if the event changes nothing and sends
   * nothing.
   */
  of(local: number, event: number): Transition | null {
    const known = this.numbers.get(local, event);
    if (known !== 0) return this.transitions[known] as Transition | null;
    const transition = this.compute(local, event);
    this.numbers.set(local, event, transition === null ? noTransition : this.transitions.length);
    if (transition !== null) this.transitions.push(transition);
    return transition;
  }

  /** The cached transition, or null if there is none. */
  known(local: number, event: number): Transition | null {
    return this.transitions[this.numbers.get(local, event)] ?? null;
  }

  private compute(number: number, eventNumber: number): Transition | null {
    const { locals, events } = this;
    const before = locals.at(number);
    const event = events.at(eventNumber);
    this.stepsRun += 1;
    let ran: EventResult;
    try {
      ran = this.runner.run(before, event);
      this.checkState(ran.local);
    } catch (error) {
      if (!(error instanceof PropertyError)) throw error;
      const violation = { property: error.property, message: error.message };
      return { to: number, sent: [], batches: null, made: [], hits: 0, violation };
    }
    const to = locals.of(ran.local);
    const hits = sometimesHits(before, event, ran);
    this.hits |= hits;
    if (to === number && ran.sent.length === 0) return null;
    const made = madeHere(ran).map((prepare) => locals.prepares.of(prepare.id, prepare));
    const sent = ran.sent.flatMap(({ to: receiver, message }) => [receiver, events.ofMessage(message)]);
    return { to, sent, batches: sent.length === 0 ? null : batchesOf(sent, this.links), made, hits, violation: null };
  }

  /**
   * Checks that replicas whose last applied op has the same id have the same state hash. The id covers all earlier ops
   * through the hash chain, so it determines the state.
   */
  private checkState({ replica }: Local): void {
    const hash = replica.machine.stateHash(replica.state);
    const known = this.stateHashes.get(replica.execution.appliedId);
    if (known === undefined) this.stateHashes.set(replica.execution.appliedId, hash);
    else if (known !== hash) {
      throw new PropertyError('equal-state', `replica ${replica.self} at op ${replica.applied}: ${hash}, not ${known}`);
    }
  }
}

/** Headers of the prepares that this event sent in the view in which they were made. */
function madeHere({ sent }: EventResult): readonly PrepareHeader[] {
  const made = new Set<PrepareHeader>();
  for (const { message } of sent) {
    if (message.type === 'prepare' && message.prepare.header.view === message.view) made.add(message.prepare.header);
  }
  return [...made];
}
