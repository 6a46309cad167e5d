import { isMember, isNormalPrimary } from '../core/role.ts';
import { silenceMs } from '../failure-detection/reachability.ts';
import { isChanging } from '../membership/state.ts';
import { membersOf } from '../protocol/group.ts';
import { whyNotSpoken } from '../protocol/version.ts';
import type { Replica } from '../replica.ts';
import { whyNotServing } from '../requests/serving.ts';
import { flush } from '../superblock/flush.ts';
import { offeredVersion } from './state.ts';

// Raises the protocol version in force. protocol/version.ts describes the scheme.

/**
 * Adopts the version from a checkpoint or an applied op. Throws before changing anything if this release does not
 * support it.
 */
export function putInForce<S>(r: Replica<S>, version: number): void {
  const { versions } = r;
  const why = whyNotSpoken(versions.range, version);
  if (why !== null) throw new Error(`${why}. That version has not changed this directory`);
  if (version === versions.inForce) return;
  versions.inForce = version;
  // Persist the version, so that an older release refuses to start before it reads the log.
  if (version > r.durable.versionInForce) flush(r);
}

/** Applies an upgrade op. Two primaries may each have proposed one, so a version that is not higher is ignored. */
export function applyUpgrade<S>(r: Replica<S>, version: number): void {
  r.versions.proposed = null;
  if (version > r.versions.inForce) putInForce(r, version);
}

/** Records a member's newest version for this view, if an upgrade is still possible. */
export function notePeerVersion<S>(r: Replica<S>, from: number, newest: number): void {
  const { said, range, inForce } = r.versions;
  if (range.newest > inForce && isMember(r, from)) said.set(from, { newest, atUs: r.now });
}

/** The newest version that all members, including standbys, recently reported. Null if any report is missing. */
function commonVersion<S>(r: Replica<S>): number | null {
  let newest = offeredVersion(r.versions);
  for (const member of membersOf(r.group)) {
    if (member === r.self) continue;
    const last = r.versions.said.get(member);
    if (last === undefined || r.now - last.atUs >= silenceMs * 1000) return null;
    newest = Math.min(newest, last.newest);
  }
  return newest;
}

/**
 * Proposes an upgrade if all members support it, one at a time. It waits during membership changes, because a new
 * member may run an older release.
 */
export function considerUpgrade<S>(r: Replica<S>): void {
  const { versions, members } = r;
  if (offeredVersion(versions) <= versions.inForce || versions.proposed !== null) return;
  if (!isNormalPrimary(r) || whyNotServing(r) !== null || isChanging(r) || members.queue.length > 0) return;
  const version = commonVersion(r);
  if (version === null || version <= versions.inForce) return;
  r.mark('upgrade-proposed');
  versions.proposed = version;
  members.queue = [{ type: 'upgrade', version }];
}

/** Drops the reports when the view ends. The next primary collects its own. */
export function forgetPeerVersions<S>({ versions }: Replica<S>): void {
  versions.said.clear();
  versions.proposed = null;
}
