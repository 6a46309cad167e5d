import { lookup } from 'node:dns/promises';
import { connect } from 'node:net';
import type { Address } from '@kimberlite/node';
import { type Host, layout } from '../hosts/index.ts';
import { type ClockRange, dialTimeoutMs, type Disks, type Machine, Probe } from './probe.ts';

export interface Listener extends Address {
  readonly key: 'peer' | 'client' | 'admin' | 'http' | 'https';
  /**
   * Whether the port belongs to an installed node. A probe must never take such a port, even if the node is just
   * restarting.
   */
  readonly isTaken: boolean;
}

/** A reachable host that runs a node, or is going to. */
export interface Candidate {
  readonly host: Host;
  readonly address: string;
  readonly nodePath: string;
  readonly dataDir: string;
  /** Where a restore is going to be built. */
  readonly workDir?: string;
  /** `fresh`: its node has never run. `troubled`: its node is down or impaired. */
  readonly state: 'fresh' | 'working' | 'troubled';
  readonly listeners: readonly Listener[];
}

export interface Measured extends Candidate {
  /** The host's memory, disk and clock settings. Undefined if the program that measures them has failed. */
  readonly machine: Machine | undefined;
  readonly disks: Disks | undefined;
  readonly clock: ClockRange;
  /** The median time of a durable write, or an error code. Measured only on a fresh host. */
  readonly syncMs: number | string | undefined;
  /** The ports that the probe holds, and those that it could not open. */
  readonly opened: readonly Listener[];
  readonly refused: readonly (Listener & { readonly code: string })[];
}

export interface BrokenLink {
  /** The host that failed to connect. Null stands for the machine that runs the command. */
  readonly from: Candidate | null;
  readonly to: Candidate;
  readonly listener: Listener;
  readonly code: string;
}

interface Dialled extends Address {
  /** The code of the error, or null if there was none. */
  readonly code: string | null;
  /** The name of the host whose probe has answered. */
  readonly greeting: string;
}

export interface Domain {
  readonly name: string;
  /** The result of dialling each web port at each of the domain's addresses. */
  readonly records: readonly Dialled[];
}

export interface Survey {
  readonly hosts: readonly Measured[];
  readonly brokenLinks: readonly BrokenLink[];
  /** The results of checking the cluster's public domains. Empty unless a host is about to begin serving them. */
  readonly domains: readonly Domain[];
}

/**
 * How long to wait for a probe's greeting after connecting. It is short, because the port may belong to a node, which
 * sends none.
 */
const greetingMsMax = 1500;

function dial(address: Address): Promise<Dialled> {
  return new Promise((resolve) => {
    const socket = connect({ host: address.host, port: address.port, timeout: dialTimeoutMs });
    const end = (code: string | null, greeting = ''): void => {
      resolve({ code, greeting, ...address });
      socket.destroy();
    };
    socket.on('connect', () => socket.setTimeout(greetingMsMax));
    socket.on('timeout', () => end(socket.connecting ? 'ETIMEDOUT' : null));
    socket.on('error', ({ code }: NodeJS.ErrnoException) => end(String(code)));
    socket.on('data', (data) => end(null, String(data))).on('end', () => end(null));
  });
}

async function measure(candidate: Candidate, probe: Probe): Promise<Measured> {
  const machine = await probe.call('machine', candidate.dataDir);
  const paths = {
    data: candidate.dataDir,
    spool: layout.archiver.stateDirectory,
    builds: layout.builds,
    config: layout.node.configDirectory,
  };
  const disks = await probe.call('disks', paths, candidate.workDir ?? null);
  const clock = await probe.clock();
  const syncMs = machine && candidate.state === 'fresh' ? await probe.call('syncMs', machine.directory) : undefined;
  const wanted = candidate.listeners.filter(({ isTaken }) => !isTaken);
  const codes = await probe.call('listen', wanted, candidate.host.name);
  const opened = wanted.filter((_, i) => codes?.[i] === null);
  const refused = wanted.flatMap((listener, i) => (codes?.[i] ? [{ code: codes[i], ...listener }] : []));
  return { machine: codes && machine, disks, clock, syncMs, opened, refused, ...candidate };
}

export const isWeb = ({ key }: Listener): boolean => key === 'http' || key === 'https';

/**
 * Finds the hosts that this one cannot reach. Only links to or from a fresh host are tried, because `status` reports
 * those between existing nodes.
 */
async function linksFrom(from: Measured, probe: Probe, hosts: readonly Measured[]): Promise<readonly BrokenLink[]> {
  const links = hosts
    .filter((to) => to !== from && [from.state, to.state].includes('fresh'))
    .flatMap((to) =>
      to.listeners
        .filter((each) => !isWeb(each) && (each.isTaken ? to.state === 'working' : to.opened.includes(each)))
        .map((listener) => ({ from, to, listener })),
    );
  const codes = await probe.call(
    'dial',
    links.map(({ to, listener }) => ({ host: to.address, port: listener.port })),
  );
  return links.flatMap((link, i) => (codes?.[i] ? [{ code: codes[i], ...link }] : []));
}

async function linkFromHere(to: Measured): Promise<readonly BrokenLink[]> {
  const listener = to.opened.find(({ key }) => key === 'client');
  const code = listener && (await dial({ host: to.address, port: listener.port })).code;
  return listener && code ? [{ from: null, to, listener, code }] : [];
}

/**
 * Finds which host each of a domain's addresses leads to, by dialling it. Comparing addresses would not do, because a
 * host behind a NAT does not know its public one.
 */
async function surveyDomain(name: string, hosts: readonly Measured[]): Promise<readonly Domain[]> {
  const ports = [...new Set(hosts.flatMap(({ opened }) => opened.filter(isWeb).map(({ port }) => port)))];
  if (ports.length === 0) return [];
  const addresses = await lookup(name, { all: true }).catch(() => []);
  const records = await Promise.all(
    addresses.flatMap(({ address }) => ports.map((port) => dial({ host: address, port }))),
  );
  return [{ name, records }];
}

/** Measures all hosts at once, and leaves nothing on them. */
export async function surveyHosts(candidates: readonly Candidate[], names: readonly string[]): Promise<Survey> {
  const probes = candidates.map((candidate) => ({ candidate, probe: new Probe(candidate.host, candidate.nodePath) }));
  try {
    const measured = await Promise.all(
      probes.map(async ({ candidate, probe }) => ({ probe, host: await measure(candidate, probe) })),
    );
    const hosts = measured.map(({ host }) => host);
    const [domains, ...links] = await Promise.all([
      Promise.all(names.map((name) => surveyDomain(name, hosts))),
      ...measured.flatMap(({ host, probe }) => [linksFrom(host, probe, hosts), linkFromHere(host)]),
    ]);
    return { hosts, brokenLinks: links.flat(), domains: domains.flat() };
  } finally {
    await Promise.all(probes.map(({ probe }) => probe.close()));
  }
}
