import type { FlipPart } from './flip-state.ts';
import type { FileTarget } from './kinds.ts';

export const segmentDamages = ['bit', 'sector', 'lost', 'misdirected'] as const;
export const packDamages = ['index', 'file'] as const;

/** One direction between two replicas. */
export type LinkEnds = readonly [from: number, to: number];

/** A process that goes down, and for how long. */
export interface Outage {
  readonly replica: number;
  /** Microseconds from the action until it goes down. */
  readonly afterUs: number;
  /** Microseconds until it starts again. */
  readonly forUs: number;
}

/** A byte on a replica's disk. */
interface Spot {
  readonly replica: number;
  readonly file: string;
  readonly offset: number;
}

/** Selects a replica's prepares (`segment`) or its header records (`headers`). */
interface Patch {
  readonly replica: number;
  readonly target: 'segment' | 'headers';
}

/**
 * One fault to inject, fully specified so that applying it needs no further choice. A list of actions is plain JSON,
 * and can be saved, replayed, shrunk or written by hand. `atUs` counts from the start of the fault phase. A lasting
 * fault ends after `forUs`.
 */
export type FaultAction =
  | { readonly atUs: number; readonly kind: 'loss' | 'duplication' | 'replay'; readonly rate: number }
  | { readonly atUs: number; readonly kind: 'reordering' }
  | {
      readonly atUs: number;
      readonly kind: 'slow-network';
      readonly latencyMinUs: number;
      readonly latencyMeanUs: number;
    }
  | { readonly atUs: number; readonly kind: 'narrow-network'; readonly bytesPerSecond: number }
  | {
      readonly atUs: number;
      readonly kind: 'partition' | 'isolate' | 'one-way' | 'bridge' | 'clog';
      readonly links: readonly LinkEnds[];
      readonly forUs: number;
    }
  /** The links alternate between cut and working. */
  | {
      readonly atUs: number;
      readonly kind: 'flapping';
      readonly links: readonly LinkEnds[];
      readonly periodUs: number;
      readonly forUs: number;
    }
  /** Delivers `count` old frames again. They may be of any type, view or incarnation. */
  | { readonly atUs: number; readonly kind: 'old-messages'; readonly count: number }
  /**
   * `crash`: the machine loses power. `kill`: only the process ends. `stop`: the process hands over and exits.
   * `upgrade`: it restarts with the next release.
   */
  | {
      readonly atUs: number;
      readonly kind: 'crash' | 'kill' | 'stop' | 'pause' | 'upgrade';
      readonly replica: number;
      readonly forUs: number;
    }
  /** Crashes after `calls` more port calls, which may be between any two effects of one input. */
  | {
      readonly atUs: number;
      readonly kind: 'crash-mid-turn' | 'crash-in-view-change';
      readonly replica: number;
      readonly calls: number;
      readonly forUs: number;
    }
  | { readonly atUs: number; readonly kind: 'crash-all'; readonly outages: readonly Outage[] }
  /** The `outages` begin when this replica next writes to a file of the target kind. */
  | {
      readonly atUs: number;
      readonly kind: 'power-cut-while-writing';
      readonly replica: number;
      readonly target: FileTarget;
      readonly outages: readonly Outage[];
    }
  | { readonly atUs: number; readonly kind: 'skew'; readonly replica: number; readonly skewUs: number }
  | { readonly atUs: number; readonly kind: 'drift'; readonly replica: number; readonly driftPpm: number }
  | {
      readonly atUs: number;
      readonly kind: 'clock-jump';
      readonly replica: number;
      readonly byUs: number;
      readonly forUs: number;
    }
  /**
   * Power fails at the next write (`torn-write`) or sync (`lost-writes`) of a file of the target kind. With
   * `lost-writes`, no unsynced data survives.
   */
  | {
      readonly atUs: number;
      readonly kind: 'torn-write' | 'lost-writes';
      readonly replica: number;
      readonly target: FileTarget;
      readonly forUs: number;
    }
  /** Power fails at the next directory sync, and every unsynced directory change is lost. */
  | { readonly atUs: number; readonly kind: 'lost-names'; readonly replica: number; readonly forUs: number }
  /** The next sync or write fails. The process must exit, and is then restarted. */
  | {
      readonly atUs: number;
      readonly kind: 'failed-sync' | 'failed-write';
      readonly replica: number;
      readonly forUs: number;
    }
  | { readonly atUs: number; readonly kind: 'full-disk'; readonly replica: number; readonly forUs: number }
  /** Multiplies the disk's latency by `factor`. */
  | {
      readonly atUs: number;
      readonly kind: 'slow-disk';
      readonly replica: number;
      readonly factor: number;
      readonly forUs: number;
    }
  /** Flips one bit of the prepare or header record of `op`. If `bit` is `everyBit`, overwrites the header record. */
  | ({ readonly atUs: number; readonly kind: 'rot' | 'rot-header'; readonly op: number; readonly bit: number } & Spot)
  | ({
      readonly atUs: number;
      readonly kind: 'rot-superblock' | 'rot-file-header' | 'rot-checkpoint';
      readonly bit: number;
    } & Spot)
  /** The sector cannot be read until it is written again. */
  | ({ readonly atUs: number; readonly kind: 'bad-sector'; readonly op: number } & Spot)
  /** Reads fail at this rate. A retry may succeed. */
  | {
      readonly atUs: number;
      readonly kind: 'read-errors';
      readonly replica: number;
      readonly rate: number;
      readonly forUs: number;
    }
  /** Makes the stored write of `op` look misdirected to the place of `toOp`, or lost. Its own place is zeroed. */
  | ({ readonly atUs: number; readonly kind: 'misdirected-write'; readonly op: number; readonly toOp: number } & Patch)
  | ({ readonly atUs: number; readonly kind: 'lost-write'; readonly op: number } & Patch)
  /** The next write of a superblock copy is lost or misdirected within the file, but reports success. */
  | {
      readonly atUs: number;
      readonly kind: 'superblock-astray';
      readonly replica: number;
      readonly fate: 'lost' | 'misdirected';
    }
  /** Each cache miss blocks the process for `readUs`. */
  | {
      readonly atUs: number;
      readonly kind: 'slow-reads';
      readonly replica: number;
      readonly readUs: number;
      readonly forUs: number;
    }
  /** Damages a segment, or a whole pack, as soon as the cluster can tolerate that. `pick` selects it. */
  | {
      readonly atUs: number;
      readonly kind: 'rot-segment';
      readonly replica: number;
      readonly how: (typeof segmentDamages)[number];
      readonly pick: number;
    }
  | {
      readonly atUs: number;
      readonly kind: 'lose-pack';
      readonly replica: number;
      readonly how: (typeof packDamages)[number];
      readonly pick: number;
    }
  /** The machine loses power, or only the process ends, `afterUs` after it next writes or removes a pack. */
  | ({
      readonly atUs: number;
      readonly kind: 'crash-in-packs';
      readonly call: 'write' | 'remove';
      readonly keeps: 'some' | 'nothing' | 'everything';
    } & Outage)
  /**
   * A backup loses the acknowledged end of its log and gets an old start_view; then its primary is down for `forUs`.
   */
  | { readonly atUs: number; readonly kind: 'lose-head'; readonly replica: number; readonly forUs: number }
  /** The machine and its disk are lost permanently. An operator replaces it with an empty one. */
  | { readonly atUs: number; readonly kind: 'lose-machine'; readonly replica: number }
  /**
   * An operator adds and promotes `joins`, removes `leaves`, or replaces one by the other, and retries until success or
   * a timeout. Either may be null.
   */
  | {
      readonly atUs: number;
      readonly kind: 'change-members';
      readonly joins: number | null;
      readonly leaves: number | null;
    }
  /** Corrupts one value in this part of the replica's memory. `pick` selects the value. */
  | {
      readonly atUs: number;
      readonly kind: 'flip-state';
      readonly replica: number;
      readonly part: FlipPart;
      readonly pick: number;
    }
  | {
      readonly atUs: number;
      readonly kind: 'client-crash' | 'slow-reader';
      readonly client: number;
      readonly forUs: number;
    }
  | {
      readonly atUs: number;
      readonly kind: 'client-cut';
      readonly client: number;
      readonly replica: number;
      readonly forUs: number;
    }
  /** A client sends this replica requests that violate the session rules. */
  | { readonly atUs: number; readonly kind: 'rude-client'; readonly replica: number }
  /** After `leadUs`, each session sends a full window of requests. Together they overflow the primary's queue. */
  | {
      readonly atUs: number;
      readonly kind: 'flood';
      readonly replica: number;
      readonly sessions: number;
      readonly leadUs: number;
    }
  /** Registers more sessions than the session table holds. */
  | { readonly atUs: number; readonly kind: 'session-flood'; readonly replica: number; readonly sessions: number }
  /** From now on damage may exceed what the protocol tolerates. The cluster may stop, but not answer wrongly. */
  | { readonly atUs: number; readonly kind: 'exceed' }
  /** Ends the fault phase. Later actions in the list are ignored. */
  | { readonly atUs: number; readonly kind: 'calm' };

/** The action type of these kinds. Kinds that share a type must all be named. */
export type ActionOf<Kind extends FaultAction['kind']> = Extract<FaultAction, { readonly kind: Kind }>;

/** One line for the trace. */
export function describeAction(action: FaultAction): string {
  const { kind, atUs, ...rest } = action;
  const fields = Object.entries(rest).map(([name, value]) => `${name} ${JSON.stringify(value)}`);
  return fields.length === 0 ? kind : `${kind}: ${fields.join(', ')}`;
}
