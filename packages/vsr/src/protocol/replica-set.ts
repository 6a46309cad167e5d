/** A bit set of replica ids. It is cheap to clone, and a duplicated message cannot count twice. */
export type ReplicaSet = number;

export const withReplica = (set: ReplicaSet, replica: number): ReplicaSet => set | (1 << replica);
export const withoutReplica = (set: ReplicaSet, replica: number): ReplicaSet => set & ~(1 << replica);
export const hasReplica = (set: ReplicaSet, replica: number): boolean => (set & (1 << replica)) !== 0;

export function sizeOf(set: ReplicaSet): number {
  let size = 0;
  for (let rest = set; rest !== 0; rest &= rest - 1) size++;
  return size;
}
