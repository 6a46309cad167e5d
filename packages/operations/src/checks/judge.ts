// Turns measurements of the hosts into findings. A host that already has a node gets only warnings, because a fatal
// finding would stop a command that may be repairing that node. The exceptions are a restore and a new archive, which
// stop something that works.
import { freeBytesFor } from '@kimberlite/backup';
import { formatSize } from '@kimberlite/base/internal';
import { layout } from '../hosts/index.ts';
import type { Finding } from './finding.ts';
import type { ClockRange, Disks } from './probe.ts';
import { type BrokenLink, type Domain, isWeb, type Measured, type Survey } from './survey.ts';

const [mib, gib] = [2 ** 20, 2 ** 30];
/**
 * The sizes that the manual advises. A host passes with `share` of them, because a machine reports a little less than
 * it is sold with.
 */
const advised = { memoryBytes: 3 * gib, freeBytes: 8 * gib, share: 0.85 } as const;
/** The least free disk space with which a node can keep its first log files and checkpoints. */
const freeBytesMin = 128 * mib;
/** The free space for a build or the configuration: the least that a new host needs, and what leaves room to upgrade. */
const systemBytes = { min: 16 * mib, advised: 256 * mib } as const;
/** What the manual advises for an archiver's spool: this many times the data, and this much for the log. */
const spoolAdvised = { factor: 3, logBytes: 512 * mib } as const;
/** The least that an archiver's first base takes, with the log that it fetches meanwhile. */
const baseBytesMin = 8 * mib;
/** A restore holds the downloaded base and the new data directory at once, and a long log adds working files. */
const restoreFactor = { min: 2, advised: 4 } as const;
/** A sync that takes longer counts as slow. An SSD is several times faster, even over a cloud's network. */
const slowSyncMs = 20;
/**
 * Limits on the difference between clocks: `warn` is the threshold of the monitoring alert, and from `outvoted` on the
 * cluster overrules a clock.
 */
const clockMs = { warn: 250, outvoted: 1000 } as const;
/** How far this machine's clock may be from the hosts'. It matters because certificates and tokens are dated here. */
const ownClockMsMax = 30_000;

const syncTime =
  'Install chrony or systemd-timesyncd, run `timedatectl set-ntp true`, and wait until `timedatectl` reports a synchronized clock.';

const sizeText = (bytes: number): string =>
  formatSize(bytes, bytes < gib ? { round: 'down' } : { unit: 'GiB', round: 'tenths' });
const secondsText = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

type Check = false | readonly [isFatal: boolean, problem: string, remedy: string];

const about = (subject: string, checks: readonly Check[]): Finding[] =>
  checks
    .filter((check) => check !== false)
    .map(([isFatal, problem, remedy]) => ({ isFatal, subject, problem, remedy }));

function machineChecks({ machine, state, syncMs }: Measured, dataBytes: number): readonly Check[] {
  if (machine === undefined)
    return [[false, 'the checks did not finish', "Check the host's load, its disks and the connection."]];
  const { memoryBytes, freeBytes, directory, isInMemory, isClockSynchronized } = machine;
  const space = `${directory} has ${sizeText(freeBytes)} free`;
  if (state !== 'fresh') return [freeBytes < gib && [false, space, 'Free some space, or enlarge the volume.']];
  const wantedBytes = Math.max(advised.freeBytes, 2 * dataBytes);
  const mount = `Mount a writable SSD volume of at least ${sizeText(wantedBytes)} at /var/lib/kimberlite.`;
  return [
    freeBytes < advised.share * wantedBytes && [freeBytes < freeBytesMin, space, mount],
    isInMemory && [false, `${directory} is in memory, so a reboot erases it`, mount],
    typeof syncMs === 'string' && [true, `${directory} cannot be written (${syncMs})`, mount],
    typeof syncMs === 'number' &&
      syncMs > slowSyncMs && [false, `a sync takes ${Math.round(syncMs)} ms, and every write waits for one`, mount],
    memoryBytes < advised.share * advised.memoryBytes && [
      false,
      `the host has ${sizeText(memoryBytes)} of memory`,
      `Give it ${sizeText(advised.memoryBytes)}, or see docs/operations/sizing.md.`,
    ],
    !isClockSynchronized && [false, 'the clock is not synchronized', syncTime],
  ];
}

/** Checks the disks other than the data's, which are often one small root disk. */
function systemChecks({ data, builds, config }: Disks, isFresh: boolean): readonly Check[] {
  return (builds.device === config.device ? [builds] : [builds, config]).map(
    ({ directory, device, freeBytes }) =>
      device !== data.device &&
      freeBytes < systemBytes.advised && [
        isFresh && freeBytes < systemBytes.min,
        `${directory} has ${sizeText(freeBytes)} free for Kimberlite's own files`,
        `Leave at least ${sizeText(systemBytes.advised)} free on that disk.`,
      ],
  );
}

function restoreCheck({ data, leftoverBytes }: Disks, restoredBytes: number): Check {
  const [freeBytes, wantedBytes] = [data.freeBytes + leftoverBytes, restoreFactor.advised * restoredBytes];
  return (
    freeBytes < wantedBytes && [
      freeBytes < restoreFactor.min * restoredBytes,
      `${data.directory} has ${sizeText(freeBytes)} free to restore ${sizeText(restoredBytes)} of data`,
      `Leave ${sizeText(wantedBytes)} free there, for example by deleting data that was set aside earlier.`,
    ]
  );
}

/**
 * Checks the disk of the archiver's spool. Any host's archiver may be the one that takes an archive's first base, so a
 * new archive needs the space on each. `addedBytes` are about to be written to the data's disk.
 */
function spoolCheck({ spool, data }: Disks, isNewArchive: boolean, stateBytes: number, addedBytes: number): Check {
  const freeBytes = Math.max(0, spool.freeBytes - (spool.device === data.device ? addedBytes : 0));
  const baseBytes = Math.max(stateBytes, baseBytesMin);
  const wantedBytes = freeBytesFor(spoolAdvised.factor * baseBytes + spoolAdvised.logBytes);
  const fitsBase = freeBytes >= freeBytesFor(baseBytes);
  const outlook = fitsBase ? '' : `, too little for a backup of ${sizeText(baseBytes)}`;
  return (
    freeBytes < (isNewArchive ? wantedBytes : freeBytesFor(spoolAdvised.factor * baseBytes)) && [
      isNewArchive && !fitsBase,
      `${spool.directory} has ${sizeText(freeBytes)} free for the archiver's spool${outlook}`,
      `Free ${sizeText(wantedBytes)} there, or mount such a volume at ${layout.archiver.stateDirectory}. The archiver leaves 4 GiB to the host's other programs.`,
    ]
  );
}

function diskChecks({ disks, state }: Measured, hosts: readonly Measured[], cluster: ClusterFacts): readonly Check[] {
  if (disks === undefined) return [];
  const { archive, restoredBytes } = cluster;
  // A node's files also hold replaced data until it compacts them, so the smallest size is the most exact.
  const sizes = hosts.flatMap((each) => each.disks?.stateBytes || []);
  const stateBytes = restoredBytes ?? (sizes.length === 0 ? 0 : Math.min(...sizes));
  const addedBytes = (restoredBytes ?? (disks.stateBytes === 0 ? stateBytes : 0)) - disks.leftoverBytes;
  return [
    ...systemChecks(disks, state === 'fresh'),
    restoredBytes !== undefined && restoreCheck(disks, restoredBytes),
    archive !== undefined && spoolCheck(disks, archive === 'new', stateBytes, addedBytes),
  ];
}

/** The smallest difference between two clocks that their measured ranges allow. */
const gapMs = (a: ClockRange, b: ClockRange): number => Math.max(0, a.minMs - b.maxMs, b.minMs - a.maxMs);

/** How far a clock is from the majority of these hosts: the median of its differences from theirs. */
const offMs = (clock: ClockRange, hosts: readonly Measured[]): number =>
  hosts.map((host) => gapMs(clock, host.clock)).sort((a, b) => a - b)[hosts.length >> 1] ?? 0;

function clockCheck({ clock, state }: Measured, hosts: readonly Measured[]): Check {
  // Compare with the working nodes if there are any, because their clocks determine the cluster's time.
  const working = hosts.filter((host) => host.state === 'working');
  const ms = offMs(clock, working.length > 0 ? working : hosts);
  const problem = `the clock differs from the other hosts' by at least ${secondsText(ms)}`;
  return ms > clockMs.warn && [state === 'fresh' && ms >= clockMs.outvoted, problem, syncTime];
}

function portChecks({ refused, state }: Measured, isHealthy: boolean): readonly Check[] {
  const isFatal = state === 'fresh' || isHealthy;
  return refused.map(({ key, host, port, code }) =>
    code === 'EADDRINUSE'
      ? [isFatal, `port ${port} (${key}) is in use`, 'Stop the program that `sudo ss -ltnp` shows for the port.']
      : [
          isFatal,
          `cannot listen on ${host} (${code})`,
          "In cluster.yaml, set the host's `address` to one that it has itself, or to a name.",
        ],
  );
}

function linkFindings({ from, to, listener: { key, port }, code }: BrokenLink): Finding[] {
  const isName = code === 'ENOTFOUND' || code === 'EAI_AGAIN';
  const problem = isName
    ? `cannot resolve ${to.address}`
    : `cannot reach ${to.address} on port ${port} (${key}, ${code})`;
  if (from === null) {
    const remedy =
      '`kimberlite deploy` and `status` need the client ports. Make them reachable from here, for example by a VPN.';
    return about('this machine', [[false, problem, remedy]]);
  }
  if (isName && key !== 'peer') return [];
  const remedy = isName
    ? 'Add the name to DNS or to /etc/hosts, or list the host in cluster.yaml as { ssh: NAME, address: IP }.'
    : 'Allow these TCP ports between all hosts, in their firewalls and security groups.';
  return about(from.host.name, [[key === 'peer' && from.state !== 'troubled', problem, remedy]]);
}

/**
 * Checks a domain's DNS records. Problems are only warnings: records may still be spreading, and the nodes keep trying
 * to get their certificate.
 */
function domainFindings({ name, records }: Domain, hosts: readonly Measured[]): Finding[] {
  const point = "Give the domain an A or AAAA record for each host's public address, and no other.";
  if (records.length === 0) return about(name, [[false, 'the name has no address', point]]);
  const probed = hosts.filter(({ opened }) => opened.some(isWeb)).map(({ host }) => host.name);
  const closed = records.filter(({ code }) => code !== null);
  const missing = probed.filter((host) => !records.some(({ greeting }) => greeting === host));
  const isOurs = (address: string): boolean =>
    records.some(({ host, greeting }) => host === address && probed.includes(greeting));
  const foreign = records.filter(({ host, code }) => code === null && !isOurs(host)).map(({ host }) => host);
  return about(name, [
    ...closed.map(
      ({ host, port, code }): Check => [
        false,
        `${host} does not answer on port ${port} (${code})`,
        "Open ports 80 and 443 to the internet, or remove the record if it is not a host's.",
      ],
    ),
    missing.length > 0 && [false, `no record reaches ${missing.join(', ')}`, point],
    probed.length === hosts.length &&
      foreign.length > 0 && [false, `another server answers at ${[...new Set(foreign)].join(', ')}`, point],
  ]);
}

export interface ClusterFacts {
  /** The size of the data on a working node's disk. */
  readonly dataBytes: number;
  /** Whether every member works, so that the run repairs nothing. */
  readonly isHealthy: boolean;
  /** Whether the hosts' archivers are about to begin an archive, or continue one. Undefined without archivers. */
  readonly archive?: 'new' | 'continued' | undefined;
  /** The size of the state that each host is about to restore. */
  readonly restoredBytes?: number;
}

export function judge(survey: Survey, cluster: ClusterFacts): readonly Finding[] {
  const { dataBytes, isHealthy } = cluster;
  const { hosts, brokenLinks } = survey;
  const ownMs = offMs({ minMs: 0, maxMs: 0 }, hosts);
  return [
    ...hosts.flatMap((each) =>
      about(each.host.name, [
        ...machineChecks(each, dataBytes),
        ...diskChecks(each, hosts, cluster),
        clockCheck(each, hosts),
        ...portChecks(each, isHealthy),
      ]),
    ),
    ...about('this machine', [
      ownMs > ownClockMsMax && [
        false,
        `the clock differs from the hosts' by ${secondsText(ownMs)}`,
        'Correct the wrong one, or the nodes may refuse new certificates and tokens.',
      ],
    ]),
    ...brokenLinks.flatMap(linkFindings),
    ...survey.domains.flatMap((domain) => domainFindings(domain, hosts)),
  ];
}
