import { op, timestamp, view } from '@kimberlite/base';
import type { Message } from '@kimberlite/vsr';
import { recoverImage } from './durable-image.ts';
import type { Local } from './local.ts';
import { replicaCount } from './world.ts';

// State-space reduction: a message that can no longer affect its receiver is removed from its link, so states that
// differ only in that message merge. Each rule below says why its messages can never have an effect again.

/** The facts about a receiver that the rules depend on. */
export interface Receiver {
  /** The replica will never again be in a view below this one. */
  readonly leastView: number;
  /** The view in which it is normal; 0 if it is not. */
  readonly normalView: number;
  readonly primary: boolean;
  /** Its log in `normalView` will never again end below this op while it is in that view. */
  readonly settledHead: number;
  /** Its in-memory view. It will never again be the normal primary of a lower one. */
  readonly view: number;
  /** For a primary in normal status: acks up to this op have no effect. */
  readonly commit: number;
  /** For a primary in normal status: the replicas whose acks it has counted, by op. */
  readonly acks: ReadonlyMap<number, number>;
}

const noAcks: ReadonlyMap<number, number> = new Map();

/**
 * Computes the lower bounds that will hold for this replica from now on. If it may still crash, they come from its
 * disk. Otherwise they come from its memory, because its view never decreases, nor does its head within a view.
 */
export function receiverOf({ replica: r, image }: Local, mayCrash: boolean): Receiver {
  const { superblock } = image;
  const normalView = r.status === 'normal' ? r.view : 0;
  // Find the head that would survive a crash that loses all pending writes. It counts only if the disk has this view as
  // both view and log view: the replica then restarts in normal status in this view, or unsure of its head.
  const durableHead =
    superblock.logView === superblock.view && superblock.view === normalView ? recoverImage(image).head : 0;
  const primary = normalView !== 0 && normalView % replicaCount === r.self;
  return {
    leastView: mayCrash ? superblock.view : r.view,
    normalView,
    primary,
    settledHead: mayCrash ? Math.min(r.head, durableHead) : r.head,
    view: r.view,
    commit: primary ? r.commit : 0,
    acks: primary ? r.replication.acks : noAcks,
  };
}

export function receiverKey(receiver: Receiver): string {
  const { leastView, normalView, primary, settledHead, view: inMemory, commit, acks } = receiver;
  const counted = [...acks].map(([at, set]) => `${at}:${set}`).sort();
  return `${leastView}/${normalView}${primary ? 'p' : 'b'}${settledHead}/${inMemory}/${commit}/${counted.join()}`;
}

/**
 * Whether an ack can never affect the receiver again. An ack counts only once, and a primary that has left its view by
 * a vote or a crash is never again that view's normal primary. The `never-resumed` property checks the latter, so this
 * rule may rely on it.
 */
function isObsoleteAck(ack: Extract<Message, { type: 'prepare-ok' }>, receiver: Receiver): boolean {
  if (ack.view < receiver.view) return true;
  if (!receiver.primary || ack.view !== receiver.normalView) return false;
  return ack.op <= receiver.commit || ((receiver.acks.get(ack.op) ?? 0) & (1 << ack.from)) !== 0;
}

/**
 * Whether a message can never affect the receiver again. For most types that holds once the message's view is below
 * every view that the receiver can still be in.
 */
function isObsolete(message: Message, receiver: Receiver): boolean {
  const { leastView } = receiver;
  switch (message.type) {
    case 'prepare-ok':
      return isObsoleteAck(message, receiver);
    case 'prepare':
    case 'heartbeat':
    case 'start-view-change':
    case 'do-view-change':
    case 'start-view':
      return message.view < leastView;
    default:
      return false;
  }
}

const headOf = (message: Extract<Message, { type: 'start-view' }>): number => message.suffix.at(-1)?.op ?? 0;

/** True if `other` has every effect that `message` has. */
function isSubsumedBy(message: Message, other: Message, receiver: Receiver): boolean {
  if (message.type === 'request-start-view' && other.type === 'request-start-view') {
    // Keep only the request with the lower view. A primary answers any request whose view is not above its own, and the
    // answer does not depend on that view.
    return other.view < message.view && other.nonce === message.nonce;
  }
  if (message.type === 'start-view' && other.type === 'start-view') {
    // Keep only one of two start_views whose logs the receiver ignores because it already has them. Their only effect
    // is to stop request_start_view retries.
    const ignored = (m: typeof message): boolean =>
      m.view === receiver.normalView && m.nonce === '' && headOf(m) <= receiver.settledHead;
    return ignored(message) && ignored(other) && comesBefore(other, message);
  }
  if (message.type === 'do-view-change' && other.type === 'request-start-view') {
    // A normal primary answers both messages with start_view, and request_start_view stays answerable for longer.
    return receiver.primary && message.view === receiver.normalView && other.view <= message.view && other.nonce === '';
  }
  return false;
}

type StartView = Extract<Message, { type: 'start-view' }>;

const comesBefore = (a: StartView, b: StartView): boolean =>
  headOf(a) < headOf(b) ||
  (headOf(a) === headOf(b) && (a.commit < b.commit || (a.commit === b.commit && a.suffix.length > b.suffix.length)));

const zeroedFields = {
  logView: view(0),
  commit: op(0),
  checkpoint: op(0),
  head: op(0),
  timestamp: timestamp(0),
  suffix: [],
};

/** Returns a message that will always have the same effect on this receiver, with irrelevant fields zeroed. */
function simplified(message: Message, { leastView, normalView, primary }: Receiver): Message {
  switch (message.type) {
    case 'request-start-view':
      // Zero the request's view once the receiver can never be below it. A primary gives the same answer to every
      // request whose view is not above its own.
      return message.view <= leastView ? { ...message, view: view(0) } : message;
    case 'do-view-change': {
      // A primary in normal status answers with start_view without reading the other fields, and never returns to
      // view-change status in this view.
      const answered = primary && message.view === normalView;
      return answered ? { type: message.type, from: message.from, view: message.view, ...zeroedFields } : message;
    }
    default:
      return message;
  }
}

/** The messages that can still affect the receiver, in simplified form. */
export function relevantMessages(messages: readonly Message[], receiver: Receiver): readonly Message[] {
  const alive = messages
    .filter((message) => !isObsolete(message, receiver))
    .map((message) => simplified(message, receiver));
  return alive.filter((message) => !alive.some((other) => isSubsumedBy(message, other, receiver)));
}
