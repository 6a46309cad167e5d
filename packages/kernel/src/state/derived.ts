import type { Aggregates, Where } from '@kimberlite/language';
import type { Prepacked } from '@kimberlite/language/packed';
import { isRecord, type StoredFolding } from '@kimberlite/language/values';
import type { Grouping } from '../aggregates/aggregate.ts';
import type { GroupRows } from '../aggregates/group-rows.ts';
import type { Predicate } from '../conditions/predicate.ts';
import { type Edit, OrderedMap } from '../storage/collections/ordered-map.ts';
import type { EntryMap } from '../storage/pages/entry-map.ts';
import type { TableState } from './state.ts';

export interface Derived {
  readonly kind: 'index' | 'projection';
  readonly key: string;
  readonly tenantId: number;
  /** Name of the source table. */
  readonly table: string;
  /** Position of the command that created it. */
  readonly created: number;
  /** The primary key of the last row that the background build has processed, or null once the build is complete. */
  filled: string | null;
  /** Why the build failed, or null. After a failure it stays empty until it is dropped. */
  problem: string | null;
}

export const newlyDerived = { filled: '', problem: null } as const;

/** Whether the index or projection includes the row with this key and version. */
export const includes = ({ created, filled, problem }: Derived, key: string, version: number): boolean =>
  filled === null || (problem === null && (version > created || key <= filled));

export const isUnfinished = ({ filled, problem }: Derived): boolean => filled !== null && problem === null;

/** The encoded progress of a build. Both fields are omitted once it is complete. */
export const progressPlain = ({ filled, problem }: Derived) => ({
  filled: filled ?? undefined,
  problem: problem ?? undefined,
});

/** The inverse of `progressPlain`. */
export function readProgress(value: unknown): { readonly filled?: string; readonly problem?: string } {
  if (!isRecord(value) || typeof value['filled'] !== 'string') return {};
  const { filled, problem } = value;
  return typeof problem === 'string' ? { filled, problem } : { filled };
}

/**
 * A large index is built like a merge sort, from protocol version 5. The rows that predate the index are split into
 * ranges of primary keys, and the sorted entries of each range form a run. The runs are then merged into the index, and
 * keep their entries until the whole merge ends.
 */
export interface IndexRuns {
  /** For each run, the row key after which its range begins. The last range ends with `filled`. */
  readonly after: readonly string[];
  /** The last entry that the merge has copied from the runs into the index. Null until the merge begins. */
  merged: string | null;
  /** Bytes that the build has added to the last run or, once it merges, to the index. */
  bytes: number;
  /** Derived: `maps` holds each run's entries, and `unmerged` counts the entries not yet copied into the index. */
  readonly maps: EntryMap[];
  unmerged: number;
}

/** A build in progress. For an alteration, `key` is that of its table. */
export interface Unfinished {
  readonly kind: Derived['kind'] | 'alteration';
  readonly key: string;
  /** Whether it is a text index. */
  readonly search?: boolean;
}

/** Decides when the next slice of a build is due, and whose it is. From protocol version 5. */
export interface BuildTurns {
  /** Derived: the builds by tenant, and then in build order. */
  readonly queue: OrderedMap<Unfinished>;
  /** Derived: each tenant's oldest build unless that is a text index, by `tenantKey`. */
  readonly withoutText: OrderedMap<Unfinished>;
  /**
   * Derived: for each index that is merging, the bytes that it shares with its runs. The budget counts them only once.
   */
  readonly mergedBytes: OrderedMap<number>;
  /** The tenant that last got a slice in the round-robin order, or 0. */
  readonly tenantId: number;
  /**
   * How many rows the builds may process. Each applied command adds to this credit (see `earnedRows`), and a slice uses
   * it.
   */
  readonly dueRows: number;
}

export const noBuildTurns = (): BuildTurns => ({
  queue: OrderedMap.empty(),
  withoutText: OrderedMap.empty(),
  mergedBytes: OrderedMap.empty(),
  tenantId: 0,
  dueRows: 0,
});

/** A projection's definition, as given in its command. */
export interface ProjectionParts extends StoredFolding {
  readonly name: string;
  readonly where: Where | undefined;
  readonly groupBy: readonly string[];
  readonly aggregates: Aggregates;
}

/** A projection. Key: `namedKey(tenantId, name)`. */
export interface ProjectionState extends Derived, Omit<ProjectionParts, 'where'> {
  edit: Edit | null;
  /**
   * The condition, in packed form. An empty record takes a few bytes packed but over fifty as an object, and every step
   * of the build hashes the condition again.
   */
  readonly where: Prepacked | undefined;
  readonly grouping: Grouping;
  /** Places of the columns it names. */
  readonly places: ReadonlySet<number>;
  readonly predicate: Predicate;
  /** Derived: its groups, as the table that queries see. */
  view: TableState<GroupRows>;
  /** Derived: bytes of its groups. */
  groupBytes: number;
}
