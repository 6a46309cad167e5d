import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { fail } from '@kimberlite/tooling';
import { z } from 'zod';
import type { NewFile } from '../directory/new-files.ts';
import type { DraftDirectory } from './draft.ts';
import type { Cluster, HostRecord, Member } from './model.ts';

// Each run that changes the hosts adds a revision to the directory, and then gives it to the hosts. So a host whose
// revision the directory lacks was changed from another copy of the directory.

export const recordName = 'revisions.json';

/** How many revisions are remembered, and so how many runs a host may miss. */
const revisionsMax = 10_000;

const recordSchema = z.object({
  /** `generating`: the directory may be incomplete, and no host has been changed. `new`: no node has started. */
  phase: z.enum(['generating', 'new', 'founded']),
  revisions: z.array(z.string()),
});

type DirectoryRecord = z.output<typeof recordSchema>;

export const recordFile = (record: DirectoryRecord): NewFile => ({
  name: recordName,
  text: `${JSON.stringify(record, null, 2)}\n`,
  isSecret: false,
});

/**
 * A record that marks the cluster as new, which allows `cluster up` to create data directories. Write it only together
 * with a new cluster id.
 */
export const newRecordFile = (): NewFile => recordFile({ phase: 'new', revisions: [] });

/**
 * Reads the directory's record. A directory without one was made by `kimberlite init`. Its cluster may already have
 * run, so it counts as `founded`.
 */
export function readRecord(directory: DraftDirectory): DirectoryRecord {
  if (!directory.has(recordName)) return { phase: 'founded', revisions: [] };
  const text = directory.read(recordName);
  try {
    return recordSchema.parse(JSON.parse(text));
  } catch {
    const fix = 'Restore it from a copy. Or delete it, and run `kimberlite cluster up --overwrite`.';
    throw fail('ConfigInvalid', `${directory.file(recordName)} is damaged.`, fix);
  }
}

/** The members that another copy of the directory has changed. */
export function changedElsewhere({ directory, members }: Cluster): readonly Member[] {
  const { revisions } = readRecord(directory);
  return members.filter(({ facts }) => facts?.record != null && !revisions.includes(facts.record.revision));
}

/** Saves the directory with a new revision, and returns the record for the hosts. */
export function saveRevision(cluster: Cluster): HostRecord {
  const { directory, clusterId, isNew, env, nowMs } = cluster;
  const overwritten = changedElsewhere(cluster).flatMap(({ facts }) => facts?.record?.revision ?? []);
  const revision = randomUUID();
  const revisions = [...new Set([...readRecord(directory).revisions, ...overwritten, revision])].slice(-revisionsMax);
  directory.save();
  directory.write(recordFile({ phase: isNew ? 'new' : 'founded', revisions }));
  directory.save();
  const by = `${env['USER'] ?? 'a user'} on ${hostname()} at ${new Date(nowMs).toISOString()}`;
  return { clusterId, revision, by, isFounded: !isNew };
}
