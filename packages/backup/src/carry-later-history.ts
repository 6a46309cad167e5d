import { isInForce, protocolVersion } from '@kimberlite/base';
import { WithLaterHistory } from '@kimberlite/kernel';
import type { MachineState } from '@kimberlite/machine/runtime';
import { counted } from '@kimberlite/tooling';
import type { Replay } from '@kimberlite/vsr';
import type { ReplayOptions } from './directory/replay-directory.ts';
import { kernelOf, LaterHistoryReader } from './read-later-history.ts';

export interface Carried {
  readonly state: unknown;
  /** The protocol version that the state needs. */
  readonly version: number;
  /**
   * For a restore to an earlier position or time, the number of later revocations that were kept. Null if the backup's
   * end cannot be read.
   */
  readonly laterRevocations?: number | null;
}

/**
 * Adds to a replayed state the ids that were issued, and the access that was revoked, after the replay's target.
 * `versionMax` is the newest protocol version that the restored nodes allow. A fork or an export omits it, because this
 * release reads the result.
 */
type Carry = (replay: Replay, versionMax?: number) => Carried;

/** The most items that a warning lists by name. */
const namedMax = 20;

const listed = (items: readonly unknown[]): string =>
  items.slice(0, namedMax).join(', ') + (items.length > namedMax ? ` and ${items.length - namedMax} more` : '');

function* damageWarnings(path: string, reader: LaterHistoryReader, target: number): Generator<string> {
  const { problem, earlierProblem, lacksRows, history } = reader;
  const position = lacksRows ? target : Math.max(target, history.end?.position ?? 0);
  if (problem !== undefined) {
    yield `Warning: tokens that were revoked after position ${position} are valid again; revoke them once more. ` +
      `Ids from after it may be issued again. The end of ${path} cannot be read: ${problem}`;
  }
  if (earlierProblem !== undefined)
    yield `Warning: if a table or tenant was deleted after the target, its later ids and sign-outs may be missing: ${earlierProblem}`;
}

function* omissionWarnings({ leftOut: { signOuts, signIns, tables }, version }: WithLaterHistory): Generator<string> {
  if (signOuts > 0) {
    yield `Warning: protocolVersionMax holds the version, and protocol ${version} cannot store ${counted(signOuts, 'later sign-out')}. ` +
      'Those tokens are valid again until they expire; restore without that key, or replace the signing key.';
  }
  if (signIns > 0)
    yield `Warning: a constraint keeps ${counted(signIns, 'ended session')} of better-auth from expiring. Empty its table of sessions.`;
  if (tables.length > 0) {
    const names = tables.map(({ tenantId, name, lastId }) => `${lastId} for "${name}" of tenant ${tenantId}`);
    yield `Warning: protocol ${version} cannot store the ids of ${counted(tables.length, 'table')} from after the target. ` +
      `When you create them again, set lastId to ${listed(names)}.`;
  }
}

function* clusterNotes({ lostTenants, version }: WithLaterHistory, targetVersion: number): Generator<string> {
  if (lostTenants.length > 0) {
    yield `These tenants were created after the target: ${listed(lostTenants)}. ` +
      (isInForce('issued-ids', version)
        ? 'If you create one again, other than by importing it, it needs new tokens.'
        : 'Their tokens are still valid, so give their ids to no other tenant.');
  }
  if (version > targetVersion) {
    yield `The new cluster starts in protocol ${version}, which it needs to keep later ids and sign-outs. ` +
      `To go back to an older release, restore with --protocol-version-max ${targetVersion}.`;
  }
}

/**
 * Returns a function that adds, to the state at `options.until`, the ids that were issued and the access that was
 * revoked after it. Call this before the replay to that target, so that the two states are not in memory together.
 */
export async function prepareCarry(path: string, options: ReplayOptions): Promise<Carry> {
  if (options.until === undefined) return (replay) => ({ state: replay.state(), version: replay.version() });
  const reader = new LaterHistoryReader(options);
  await reader.read(path);
  return (replay, versionMax) => {
    const target = kernelOf(replay.state(), options);
    // The restored nodes may still run the release that made the backup, so stay within the protocol version at the
    // backup's end.
    const limit = versionMax === undefined ? protocolVersion : Math.min(versionMax, reader.history.end?.version ?? 0);
    const carried = new WithLaterHistory(target, reader.history, replay.version(), limit);
    const notes = [...damageWarnings(path, reader, target.position), ...omissionWarnings(carried)];
    if (versionMax !== undefined) notes.push(...clusterNotes(carried, replay.version()));
    for (const note of notes) options.reporter.note(note);
    return {
      state: options.machine ? { ...(replay.state() as MachineState), kernel: carried.state } : carried.state,
      version: carried.version,
      laterRevocations: reader.problem === undefined ? carried.revocations : null,
    };
  };
}
