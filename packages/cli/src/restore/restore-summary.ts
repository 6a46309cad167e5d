import { type Candidate, describeWork, type Restored, type RestoreOptions } from '@kimberlite/backup';
import { findReleaseRows, type KernelState } from '@kimberlite/kernel';
import type { NodeConfig } from '@kimberlite/node';

const flaws: Readonly<Record<NonNullable<Candidate['flaw']>, string>> = {
  running: 'its node is still running; stop it',
  recovering: 'it had not finished recovering',
  quarantined: 'its state had diverged',
  torn: 'its log ends with an incomplete write',
};

function candidateLine({ path, replica, op, flaw }: Candidate, isChosen: boolean): string {
  const notes = [
    replica === null ? 'backup' : `replica ${replica}`,
    `ends at op ${op}`,
    ...(flaw ? [flaws[flaw]] : []),
  ];
  return `${isChosen ? '*' : ' '} ${path}: ${notes.join(', ')}`;
}

function lossLine({ isComplete, candidates, position, time }: Restored, hasTarget: boolean): string {
  const later = `after position ${position} (${time})`;
  if (hasTarget) return `Every write ${later} is left out.`;
  if (isComplete) {
    return 'No acknowledged write is lost, if these directories are as their nodes left them: they form a quorum.';
  }
  const hasSurvivor = candidates.some(({ replica }) => replica !== null);
  const why = hasSurvivor
    ? "a quorum of stopped nodes' directories would be needed to rule that out"
    : 'the backup ends there';
  return `Writes that the old cluster acknowledged ${later} are lost, if there were any: ${why}.`;
}

/** Which source was restored, and what the new cluster may lack. */
export function restoreSummary(restored: Restored, hasTarget: boolean): readonly string[] {
  const { candidates, source, op, stateHash, laterRevocations } = restored;
  const isListed = candidates.length > 1 || candidates.some(({ flaw }) => flaw !== null);
  return [
    ...(isListed ? candidates.map((each) => candidateLine(each, each.path === source)) : []),
    `Restored ${source}${candidates.length > 1 ? ', the most advanced' : ''}: op ${op}, state hash ${stateHash}.`,
    lossLine(restored, hasTarget),
    ...(laterRevocations ? [`${laterRevocations} token revocation(s) from after that position are kept.`] : []),
    ...(restored.work === undefined ? [] : describeWork(restored.work)),
  ];
}

/**
 * Adds a warning for nodes that would hold a deployed application without serving it. A backup has no configuration,
 * and a restore does not allow deploys on its own, because a copy for a rehearsal would then send real mail.
 */
export const warningOfIdleRelease = (configs: readonly NodeConfig[], options: RestoreOptions): RestoreOptions => ({
  ...options,
  afterFormat: async (replay) => {
    if (options.machine || configs.every(({ deploys }) => deploys === 'allow')) return;
    if (findReleaseRows(replay.state() as KernelState) === undefined) return;
    options.reporter.note(
      'Warning: the backup holds a deployed application, which the new nodes will not serve. To serve it, add `deploys: allow` ' +
        "to each node's configuration, with the old cluster's `publicTenants` and `authSigningKey`.",
    );
  },
});
