import { checkConfig } from '@kimberlite/node';
import { reportFindings } from '../checks/finding.ts';
import { type ClusterFacts, judge } from '../checks/judge.ts';
import { type Candidate, type Listener, surveyHosts } from '../checks/survey.ts';
import type { ConfigValues } from '../init/node-config.ts';
import { archiveLocation } from './archive-access.ts';
import { knownArchives } from './archive-checks.ts';
import type { Feature, MemberState, Observation } from './model.ts';
import { dataDirOf } from './node-files.ts';
import { rowOf, troubleOf } from './quorum.ts';
import { markerName } from './restore-marker.ts';

/** The addresses on which a node with this configuration listens. Null if the configuration is invalid. */
export function listenersOf(values: ConfigValues | null): readonly Omit<Listener, 'isTaken'>[] | null {
  const checked = checkConfig(values ?? {});
  if (!checked.ok) return null;
  const {
    peer,
    client,
    admin,
    domains = [],
    http = { host: '::', port: 80 },
    https = { host: '::', port: 443 },
  } = checked.value.config;
  const addresses = { peer, client, admin, ...(domains.length > 0 && { http, https }) };
  return Object.entries(addresses).map(([key, { host, port }]) => ({ key: key as Listener['key'], host, port }));
}

function candidateOf({ isNew, status }: Observation, member: MemberState): Candidate {
  const { host, address, facts, config, node, replica } = member;
  const isFresh = !node.isActive && (isNew || (!facts.hasData && facts.record === null));
  // Treat the node's ports as unknown (null) after an interrupted change, because its configuration file may not match
  // the running process.
  const taken = isFresh ? [] : node.pending === null ? listenersOf(facts.config) : null;
  return {
    host,
    address,
    nodePath: facts.nodePath,
    dataDir: dataDirOf(config),
    state: isFresh ? 'fresh' : troubleOf(status, replica) === null ? 'working' : 'troubled',
    listeners: (listenersOf(config) ?? []).map((each) => ({
      isTaken: taken?.some(({ port }) => port === each.port) ?? true,
      ...each,
    })),
  };
}

/**
 * Whether this run begins an archive. An archive that still lacks its first base does not count while the run may be
 * repairing a node, and a restore has checked the disks before it stopped the old cluster.
 */
function archiveOf(
  { spec, clusterId, status, isNew, directory }: Observation,
  isHealthy: boolean,
): ClusterFacts['archive'] {
  if (spec.backup === undefined) return undefined;
  const known = knownArchives(status).map(({ location }) => location);
  if (known.includes(archiveLocation(spec.backup.to, clusterId)) || directory.has(markerName)) return 'continued';
  return isNew || isHealthy || known.some((location) => location.endsWith(`/${clusterId}`)) ? 'new' : 'continued';
}

/** Examines the hosts before a run changes them. */
export const checks: Feature = {
  async check(observation) {
    const { reached, members, status, spec, messages } = observation;
    const survey = await surveyHosts(
      reached.map((member) => candidateOf(observation, member)),
      spec.domain ?? [],
    );
    const isHealthy = members.every(({ replica }) => troubleOf(status, replica) === null);
    const dataBytes = rowOf(status, status?.primary ?? null)?.diskUsedBytes ?? 0;
    reportFindings(judge(survey, { isHealthy, dataBytes, archive: archiveOf(observation, isHealthy) }), messages);
  },
};
