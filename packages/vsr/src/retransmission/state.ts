/** One time for each replica, by id; 0 or nothing: never. */
export type TimesUs = readonly number[];

/** What the others have answered. */
export interface Answered {
  /** When the newest ping or heartbeat that each has answered was sent. */
  readonly sentUs: TimesUs;
  /** When each last gave something it was asked for. */
  readonly gaveUs: TimesUs;
  /** When the last heartbeats were sent, by number modulo their count. */
  readonly heartbeatsUs: TimesUs;
}

export interface RetransmissionState {
  /** Decides when something is sent again. */
  answered: Answered;
  /** By peer: when each prepare that it was asked for, and has not given, was asked for. */
  owed: number[][];
}

export const nothingAnswered: Answered = { sentUs: [], gaveUs: [], heartbeatsUs: [] };

export const createRetransmissionState = (): RetransmissionState => ({ answered: nothingAnswered, owed: [] });

export const cloneRetransmissionState = (retransmission: RetransmissionState): RetransmissionState => ({
  ...retransmission,
  owed: retransmission.owed.map((times) => [...times]),
});
