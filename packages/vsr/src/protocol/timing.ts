/** Protocol timeouts and intervals, in milliseconds. They affect liveness and latency, never safety. */
export interface Timing {
  /**
   * Interval between the primary's heartbeats.
   * @default 40
   */
  readonly heartbeatMs: number;
  /**
   * Shortest time without a heartbeat before a backup votes to leave the view.
   * @default 200
   */
  readonly heartbeatTimeoutFloorMs: number;
  /**
   * Upper limit of the adaptive heartbeat timeout, before jitter.
   * @default 1000
   */
  readonly heartbeatTimeoutCeilingMs: number;
  /**
   * The heartbeat timeout as a multiple of the longest recent gap between heartbeats.
   * @default 3
   */
  readonly heartbeatGapFactor: number;
  /**
   * Interval between transmissions of a vote.
   * @default 60
   */
  readonly voteResendMs: number;
  /**
   * How long a peer's vote counts.
   * @default 500
   */
  readonly voteWindowMs: number;
  /**
   * Initial timeout of a view change. It doubles with each failed view.
   * @default 300
   */
  readonly viewChangeMs: number;
  /**
   * Upper limit of the view-change timeout.
   * @default 4000
   */
  readonly viewChangeCeilingMs: number;
  /**
   * Interval between transmissions of do_view_change.
   * @default 80
   */
  readonly doViewChangeResendMs: number;
  /**
   * Initial delay before an unacknowledged prepare is resent.
   * @default 100
   */
  readonly prepareResendMs: number;
  /**
   * Upper limit of the delay between transmissions of a prepare.
   * @default 1000
   */
  readonly prepareResendCeilingMs: number;
  /**
   * How long a primary waits without a quorum before it stops sending heartbeats.
   * @default 500
   */
  readonly abdicateMs: number;
  /**
   * How long a primary may fail to apply committed ops before it votes to leave the view.
   * @default 2000
   */
  readonly forfeitMs: number;
  /**
   * How long a committed op may stay unwritten on the primary before it hands over.
   * @default 1000
   */
  readonly diskLagMs: number;
  /**
   * Initial delay before a request for start_view is resent.
   * @default 50
   */
  readonly requestStartViewMs: number;
  /**
   * Interval between repair rounds.
   * @default 30
   */
  readonly repairMs: number;
  /**
   * How long a repair request may go unanswered before another peer is asked.
   * @default 150
   */
  readonly repairTimeoutMs: number;
  /**
   * Delay before a checkpoint is retried on a full disk.
   * @default 1000
   */
  readonly checkpointRetryMs: number;
  /**
   * Interval between pings.
   * @default 500
   */
  readonly pingMs: number;
  /**
   * Interval between pings while clocks disagree or a fetch is pending.
   * @default 40
   */
  readonly pingUnsynchronizedMs: number;
  /**
   * How long a clock sample stays valid.
   * @default 10_000
   */
  readonly clockSampleLifeMs: number;
  /**
   * How far two correct clocks may differ, excluding network delay.
   * @default 1000
   */
  readonly clockToleranceMs: number;
  /**
   * How long a query may wait before it is refused.
   * @default 2000
   */
  readonly queryTimeoutMs: number;
  /**
   * Interval between checks for expired queries.
   * @default 100
   */
  readonly queryExpiryMs: number;
  /**
   * Interval between slices of the memory audit.
   * @default 25
   */
  readonly auditMs: number;
  /**
   * Pause between passes of the memory audit.
   * @default 1000
   */
  readonly auditRestMs: number;
  /**
   * How long a stopping primary tries to hand over.
   * @default 1500
   */
  readonly stopMs: number;
  /**
   * The retry delay suggested to refused clients.
   * @default 50
   */
  readonly retryAfterMs: number;
}

export const defaultTiming: Timing = {
  heartbeatMs: 40,
  heartbeatTimeoutFloorMs: 200,
  heartbeatTimeoutCeilingMs: 1000,
  heartbeatGapFactor: 3,
  voteResendMs: 60,
  voteWindowMs: 500,
  viewChangeMs: 300,
  viewChangeCeilingMs: 4000,
  doViewChangeResendMs: 80,
  prepareResendMs: 100,
  prepareResendCeilingMs: 1000,
  abdicateMs: 500,
  forfeitMs: 2000,
  diskLagMs: 1000,
  requestStartViewMs: 50,
  repairMs: 30,
  repairTimeoutMs: 150,
  checkpointRetryMs: 1000,
  pingMs: 500,
  pingUnsynchronizedMs: 40,
  clockSampleLifeMs: 10_000,
  clockToleranceMs: 1000,
  queryTimeoutMs: 2000,
  queryExpiryMs: 100,
  auditMs: 25,
  auditRestMs: 1000,
  stopMs: 1500,
  retryAfterMs: 50,
};

/** How long a query may run, including the time it waits for slices. It bounds how long its captured state is kept. */
export const queryRunMsMax = 60_000;
