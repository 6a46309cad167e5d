import { assert } from '@kimberlite/base';

// The bounds of an exploration, within which every schedule is visited.

export const replicaCount = 3;

/** A bounded world: three replicas that have formed view 1 and registered their clients, and what may still happen. */
export interface World {
  readonly name: string;
  /** The number of clients, each with one request. A request becomes an op whenever a primary accepts it. */
  readonly requests: number;
  /** Retransmissions of all requests together. A client without a reply may retry at any replica. */
  readonly retries: number;
  /** The most view changes. No replica votes to leave view `1 + viewChanges`. */
  readonly viewChanges: number;
  /** Crashes with restart, of any replica, between any two events. */
  readonly crashes: number;
  /** How many of those crashes may also corrupt a synced prepare, leaving only its header record. */
  readonly rot: number;
  /** Heartbeats delivered per primary, after the one that opens its view. With 0, that one is dropped too. */
  readonly heartbeats: number;
  /** How often a repair request that was not answered goes to another peer. */
  readonly repairAttempts: number;
  /** Log reads and writes take time, so other events, including a crash, may happen before they complete. */
  readonly slowLog: boolean;
  /** Superblock writes take time. */
  readonly slowSuperblock: boolean;
  /** Explores the timers that resend prepares (with a newer commit number) and request_start_view. */
  readonly resends: boolean;
}

/** The upper limit of each bound. The explorer's tables assume few ops and views. */
export const worldBounds = {
  requests: 4,
  retries: 3,
  viewChanges: 3,
  crashes: 3,
  rot: 3,
  heartbeats: 2,
  repairAttempts: 3,
} as const;

export function checkWorld(world: World): World {
  for (const [name, most] of Object.entries(worldBounds)) {
    const value = world[name as keyof typeof worldBounds];
    assert(Number.isInteger(value) && value >= 0 && value <= most, () => `a world has 0 to ${most} ${name}`);
  }
  assert(world.requests >= 1, 'a world needs at least one request');
  assert(
    world.rot <= world.crashes,
    'corrupting a prepare needs a crash, because it happens while the replica is down',
  );
  return world;
}

/**
 * View 1 is the first to serve, because a replica that boots as a view's primary never resumes that view, not even view
 * 0.
 */
export const firstView = 1;
export const lastView = (world: World): number => firstView + world.viewChanges;
