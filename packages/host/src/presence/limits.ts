// The limits and times of presence. docs/guides/real-time.md states those that users can notice.

/** The most entries of one room. A newcomer is sent all of them, which is at most about 2 MiB. */
export const entriesPerRoomMax = 2_000;
/** The most entries, and the most viewers, of one caller in a room on one node, so that no caller can fill or slow it. */
export const perCallerInRoomMax = 100;
/** The most entries of one caller on a node, in all rooms together. */
export const entriesPerCallerMax = 1_000;
/** The entries that a node's own subscribers may have. One tenant may take half of what is free. */
export const entriesPerNodeMax = 100_000;

/** The values that a subscriber may send in a second, and at once. The SDK sends at most 50. */
export const updatesPerSecondMax = 100;
export const updatesBurstMax = 500;

/** The shortest time between two updates of a room. Changes in between are combined. */
export const updateMsMin = 20;
/** A room's updates may take this share of the node's time. A large, busy room is therefore updated less often. */
export const roomTimeShare = 0.1;
/** Estimated costs: one message to one subscriber, one value to validate, and the bytes that are sent in a millisecond. */
export const sendMs = 0.02;
export const checkMs = 0.01;
export const sentBytesPerMs = 512_000;
/** The most estimated time for updates in one event-loop iteration. The remaining rooms and subscribers wait. */
export const passMsMax = 5;
/** The most values that are validated in one run, which must end within a handler's time limit. */
export const checkedMax = 256;
/** Unread bytes of a connection above which it skips updates. */
export const waitingBytesMax = 65_536;

/** The interval at which claims are renewed and expired. */
export const reviewMs = 1_000;
/**
 * A node relays each of its claims again at every third review, so a lost frame needs no repair. Its peers drop a claim
 * that is not renewed for `relayedMs`, which leaves the subscribers of a dead node time to reconnect.
 */
export const renewalReviews = 3;
export const relayedMs = 13_000;
/** A present subscriber is probed after `probeMs` of silence, and dropped after `silentMs`. */
export const probeMs = 4_000;
export const silentMs = 13_000;
/** How long an entry stays after its connection has broken, so that a subscriber that reconnects does not flicker. */
export const lingerMs = 10_000;
