/** One time per replica id. 0 or a missing entry means never. */
export type TimesUs = readonly number[];

/** Evidence of which messages each peer has received. */
export interface Answered {
  /** The send time of the newest ping or heartbeat that each peer answered. */
  readonly sentUs: TimesUs;
  /** When each peer last supplied a requested prepare, or a part of a large message. */
  readonly gaveUs: TimesUs;
  /** When the last heartbeats were sent, by number modulo their count. */
  readonly heartbeatsUs: TimesUs;
}

export interface RetransmissionState {
  answered: Answered;
  /** The send times of each peer's unanswered prepare requests. */
  owed: number[][];
}

export const nothingAnswered: Answered = { sentUs: [], gaveUs: [], heartbeatsUs: [] };

export const createRetransmissionState = (): RetransmissionState => ({ answered: nothingAnswered, owed: [] });

export const cloneRetransmissionState = (retransmission: RetransmissionState): RetransmissionState => ({
  ...retransmission,
  owed: retransmission.owed.map((times) => [...times]),
});
