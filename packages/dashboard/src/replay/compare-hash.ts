export type Said = readonly [kind: 'good' | 'bad' | 'wait', text: string];

/** A hash as `kimberlite status` and the cluster's page show it: a prefix, optionally with the op. */
const shown = /^([0-9a-f]{8,32})(?:\s*@\s*(\d+))?$/;

const hashLength = 32;

/** The result of comparing a hash that the user entered with the replayed state. */
export function compareHash(given: string, replayed: { readonly stateHash: string; readonly op: number }): Said {
  const text = given.trim().toLowerCase();
  if (text === '') return ['good', 'Replayed. `kimberlite status` shows the same hash at that op.'];
  const [, hash, op] = shown.exec(text) ?? [];
  if (hash === undefined) return ['wait', 'Enter the state hash: 32 hexadecimal digits, or at least the first 8.'];
  if (op !== undefined && Number(op) !== replayed.op) {
    return ['wait', `Cannot compare: that hash was taken at op ${op}, but this log ends at op ${replayed.op}.`];
  }
  if (!replayed.stateHash.startsWith(hash))
    return ['bad', 'The state hashes differ. Check that the hash was taken at this op.'];
  return ['good', hash.length === hashLength ? 'The state hashes match.' : 'The state hash prefix matches.'];
}
