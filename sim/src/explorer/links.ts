import { assert, encodeUtf8, type Hasher } from '@kimberlite/base';
import type { Message } from '@kimberlite/vsr';
import type { EventTable } from './events.ts';
import { type Receiver, receiverKey, relevantMessages } from './receivers.ts';
import { DigestList, PairTable } from './tables.ts';

// The network is, for each ordered pair of replicas, the set of messages ever sent. Any of them may be delivered at any
// time, repeatedly or never, so loss, duplication, delay and reordering need no events of their own.

interface Link {
  /** Identifies the ordered pair of replicas. */
  readonly label: number;
  /** The messages on the link, as the ascending `EventTable` indexes of their delivery events. */
  readonly members: readonly number[];
}

/**
 * Stores each distinct set of messages on a link once, under an index. The empty set of the link `label` has the index
 * `label + 1`.
 */
export class LinkTable {
  readonly digests = new DigestList();
  private readonly links: Link[] = [];
  private readonly byKey = new Map<string, number>();
  private readonly batches: (readonly number[])[] = [[]];
  private readonly batchesByKey = new Map<string, number>([['', 0]]);
  private readonly batched = new PairTable();
  private readonly reduced = new PairTable();
  private readonly receivers: Receiver[] = [];
  private readonly receiversByKey = new Map<string, number>();
  private readonly events: EventTable;
  private readonly hasher: Hasher;

  constructor(labels: number, events: EventTable, hasher: Hasher) {
    this.events = events;
    this.hasher = hasher;
    this.links.push({ label: -1, members: [] });
    this.digests.push('0'.repeat(32));
    for (let label = 0; label < labels; label++) this.intern(label, []);
  }

  get size(): number {
    return this.links.length;
  }

  members(link: number): readonly number[] {
    return this.at(link).members;
  }

  /**
   * Interns a list of messages that are sent together, given as delivery events, and returns its index. The empty list
   * has index 0.
   */
  batch(deliveries: readonly number[]): number {
    const ordered = [...new Set(deliveries)].sort((a, b) => a - b);
    const key = ordered.join();
    const known = this.batchesByKey.get(key);
    if (known !== undefined) return known;
    const number = this.batches.length;
    this.batches.push(ordered);
    this.batchesByKey.set(key, number);
    return number;
  }

  /** Returns the link with the batch's messages added. */
  withBatch(link: number, batch: number): number {
    const known = this.batched.get(link, batch);
    if (known !== 0) return known;
    const { label, members } = this.at(link);
    const more = (this.batches[batch] ?? []).filter((delivery) => !members.includes(delivery));
    const grown =
      more.length === 0
        ? link
        : this.intern(
            label,
            [...members, ...more].sort((a, b) => a - b),
          );
    this.batched.set(link, batch, grown);
    return grown;
  }

  /** Interns a receiver description and returns its number. */
  receiver(receiver: Receiver): number {
    const key = receiverKey(receiver);
    const known = this.receiversByKey.get(key);
    if (known !== undefined) return known;
    const number = this.receivers.length;
    this.receivers.push(receiver);
    this.receiversByKey.set(key, number);
    return number;
  }

  /** Returns the link without the messages that can no longer affect this receiver. */
  reduce(link: number, receiver: number): number {
    const known = this.reduced.get(link, receiver);
    if (known !== 0) return known;
    const { label, members } = this.at(link);
    const messages = members.map((delivery) => this.message(delivery));
    const left = relevantMessages(messages, this.receivers[receiver] as Receiver).map((m) => this.events.ofMessage(m));
    const reduced = this.intern(
      label,
      [...new Set(left)].sort((a, b) => a - b),
    );
    this.reduced.set(link, receiver, reduced);
    return reduced;
  }

  private message(delivery: number): Message {
    const event = this.events.at(delivery);
    assert(event.type === 'deliver', 'only deliveries are in these sets');
    return event.message;
  }

  private at(link: number): Link {
    const found = this.links[link];
    assert(found !== undefined, 'the set index exists');
    return found;
  }

  private intern(label: number, members: readonly number[]): number {
    const key = `${label}:${members.join()}`;
    const known = this.byKey.get(key);
    if (known !== undefined) return known;
    const number = this.links.length;
    this.links.push({ label, members });
    this.byKey.set(key, number);
    // Hash the messages' digests rather than their numbers, which depend on the order of exploration.
    const digests = members.map((delivery) => this.events.digests[delivery]).sort();
    this.digests.push(this.hasher(encodeUtf8(`${label}:${digests.join()}`)));
    return number;
  }
}
