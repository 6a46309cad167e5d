import type { StatusDocument } from '@kimberlite/tooling';

/** A line for each archive. A node that was down has missed reports, so the one that knows most archivers is believed. */
export function describeArchives({ replicas }: StatusDocument): readonly string[] {
  const bestLast = replicas
    .flatMap((row) => (row.reachable ? (row.archives ?? []) : []))
    .toSorted(
      (a, b) => Number(a.archiver !== null) - Number(b.archiver !== null) || a.standbys.length - b.standbys.length,
    );
  const archives = new Map(bestLast.map((archive) => [archive.location, archive]));
  return [...archives.values()].map(({ location, archiver, standbys, verification }) => {
    const others = standbys.length === 0 ? '' : `, with ${standbys.join(', ')} standing by`;
    const who = `${archiver ?? 'No host'} archives to ${location}${others}.`;
    if (verification === null) return who;
    const time = new Date(verification.atMs).toISOString().replace(/\.\d+/, '');
    return `${who} Verified at ${time}: ${verification.ok ? 'intact' : 'DAMAGED'}.`;
  });
}
