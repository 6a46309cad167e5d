import type { StatusRow } from './client-message.ts';

/** Says which replica runs which module of functions. Null if all run the same one, or all none. */
export function describeModuleDifference(rows: readonly Pick<StatusRow, 'replica' | 'functionsHash'>[]): string | null {
  const hashes = [...new Set(rows.map(({ functionsHash }) => functionsHash))];
  if (hashes.length <= 1) return null;
  const groups = hashes.map((hash) => {
    const replicas = rows.filter(({ functionsHash }) => functionsHash === hash).map(({ replica }) => replica);
    return `${hash ?? 'none'} on replica${replicas.length === 1 ? '' : 's'} ${replicas.join(', ')}`;
  });
  const fix = hashes.includes(undefined)
    ? 'Calls fail on a node that has none; unless it is loading a release, restart it with --functions.'
    : 'A failover would change what calls do; give all nodes the same files and send SIGHUP.';
  return `Function modules differ: ${groups.join('; ')}. ${fix}`;
}
