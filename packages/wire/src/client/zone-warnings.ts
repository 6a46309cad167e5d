import { quorumsOf } from '@kimberlite/base';
import type { StatusWarning } from './client-message.ts';

/** A voter's part of a status survey. One that did not answer has the zone that its peers remember, if any. */
export interface VoterZones {
  readonly replica: number;
  readonly reachable: boolean;
  readonly zone?: string;
  readonly primaryZones?: readonly string[];
}

const named = (voters: readonly VoterZones[]): string =>
  `replica${voters.length === 1 ? '' : 's'} ${voters.map(({ replica }) => replica).join(', ')}`;

/** The problems in how the voters are spread over zones. A cluster without zones has none. */
export function zoneWarnings(voters: readonly VoterZones[]): readonly StatusWarning[] {
  return [...vitalZones(voters), ...missingZones(voters), ...differentPreferences(voters), ...emptyZones(voters)];
}

function vitalZones(voters: readonly VoterZones[]): StatusWarning[] {
  if (voters.length < 2) return [];
  const { replication, viewChange } = quorumsOf(voters.length);
  return [...new Set(voters.flatMap(({ zone }) => zone ?? []))].flatMap((zone) => {
    const { length } = voters.filter((voter) => voter.zone === zone);
    if (voters.length - length >= Math.max(replication, viewChange)) return [];
    const found = `Zone ${zone} holds ${length} of ${voters.length} voters, so losing it stops writes.`;
    return { code: 'zone-holds-quorum', message: `${found} Spread the voters so that each zone has fewer than half.` };
  });
}

function missingZones(voters: readonly VoterZones[]): StatusWarning[] {
  const without = voters.filter(({ reachable, zone }) => reachable && zone === undefined);
  if (without.length === 0 || voters.every(({ zone }) => zone === undefined)) return [];
  return [{ code: 'zone-missing', message: `No zone is set on ${named(without)}. Set \`zone\` on every node.` }];
}

function differentPreferences(voters: readonly VoterZones[]): StatusWarning[] {
  const answered = voters.filter(({ reachable }) => reachable);
  const listOf = ({ primaryZones = [] }: VoterZones): string => `[${primaryZones.join(', ')}]`;
  const lists = [...new Set(answered.map(listOf))];
  if (lists.length <= 1) return [];
  const groups = lists.map((list) => `${list} on ${named(answered.filter((voter) => listOf(voter) === list))}`);
  const fix = 'The primary does not move to a preferred zone until all voters have the same list.';
  return [{ code: 'primary-zones-differ', message: `primaryZones differ: ${groups.join('; ')}. ${fix}` }];
}

function emptyZones(voters: readonly VoterZones[]): StatusWarning[] {
  // Do not warn while an unreachable voter's zone is unknown, because it may be in a zone that seems empty.
  if (voters.some(({ reachable, zone }) => !reachable && zone === undefined)) return [];
  const preferred = new Set(voters.flatMap(({ primaryZones }) => primaryZones ?? []));
  const empty = [...preferred].filter((name) => !voters.some(({ zone }) => zone === name));
  if (empty.length === 0) return [];
  const message = `primaryZones names ${empty.join(', ')}, where no voter runs. Correct the list, or a node's \`zone\`.`;
  return [{ code: 'primary-zone-empty', message }];
}
