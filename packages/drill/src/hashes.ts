/** The state hashes of all replicas at the same op, in replica order. */
export interface HashesAtOp {
  readonly op: number;
  readonly hashes: readonly string[];
}

/** The status fields needed to compare a replica's state and to check that it is idle. */
export interface HashStatus {
  readonly status: string;
  readonly op: number;
  readonly stateHash: string;
  readonly stateHashOp: number;
  readonly recentHashes?: readonly { readonly op: number; readonly hash: string }[];
}

/**
 * Returns the hashes once all replicas are idle, or have diverged, at the same op. Returns undefined if a replica
 * is unreachable, still opening its log, at a different op or still busy.
 */
export function compareHashes(rows: readonly (HashStatus | undefined)[]): HashesAtOp | undefined {
  const present = rows.flatMap((row) => (row === undefined || row.stateHash === '' ? [] : [row]));
  const [first] = present;
  if (first === undefined || present.length < rows.length) return undefined;
  const op = first.stateHashOp;
  if (present.some((row) => row.stateHashOp !== op)) return undefined;
  const found = { op, hashes: present.map((row) => row.stateHash) };
  const idle = present.every((row) => row.status === 'normal' && row.op === op);
  return idle || isDiverged(found) ? found : undefined;
}

export const isDiverged = ({ hashes }: HashesAtOp): boolean => new Set(hashes).size > 1;

/**
 * Finds hashes of one op while clients write. Two busy replicas are seldom asked at the same op, but all hash every
 * 64th op, and show the newest of those in their status.
 */
export class SeenHashes {
  /** The state hashes reported so far, by op and then by replica. */
  private readonly seen = new Map<number, Map<number, string>>();
  private readonly opMin: number;

  /** Ignores the states before `opMin`. */
  constructor(opMin: number) {
    this.opMin = opMin;
  }

  /**
   * Records the hashes in one status row per replica. Returns the hashes at the newest op that all of these replicas
   * have reported, now or earlier.
   */
  add(rows: readonly (HashStatus & { readonly replica: number })[]): HashesAtOp | undefined {
    for (const { replica, stateHash, stateHashOp, recentHashes = [] } of rows) {
      for (const { op, hash } of [...recentHashes, { op: stateHashOp, hash: stateHash }])
        if (op >= this.opMin && hash !== '') this.seen.set(op, (this.seen.get(op) ?? new Map()).set(replica, hash));
    }
    return [...this.seen]
      .map(([op, byReplica]) => ({ op, hashes: rows.flatMap(({ replica }) => byReplica.get(replica) ?? []) }))
      .filter(({ hashes }) => hashes.length === rows.length)
      .sort((a, b) => b.op - a.op)[0];
  }
}
