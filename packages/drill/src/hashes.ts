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
