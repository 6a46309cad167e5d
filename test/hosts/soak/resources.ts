import { accessOf, httpsGet } from '../access.ts';
import type { Lab } from '../lab/lab.ts';
import { probeOutput } from './heap-probe.ts';
import type { Report } from './report.ts';

/** The replica whose process is never restarted, because a restart would hide a leak. */
export const survivor = 0;

/** By how much a resource's mean may rise from the third quarter of the soak to the fourth, besides its slack. */
const growthMax = 1.1;
/** These are judged on the survivor. Their slack covers the noise of small values. */
const processSlack = {
  heapMiB: 0,
  externalMiB: 4,
  rssMiB: 0,
  descriptors: 2,
  childRssMiB: 0,
  childDescriptors: 2,
  archiverHeapMiB: 0,
  archiverExternalMiB: 4,
  archiverRssMiB: 0,
  // An archiver that holds the lease has about ten more than a standby, and the lease moves between the hosts.
  archiverDescriptors: 10,
};
/**
 * These are judged on every host. The log and the packs grow and shrink by whole files, so their slack is half of one.
 * An archiver's is a whole log file, which it keeps in its spool once it has taken over from another host.
 */
const diskSlack = { logMiB: 32, packsMiB: 8, archiverDiskMiB: 64, otherDiskMiB: 1 };

type Sample = Readonly<Record<string, number>>;

/** Prints lines of a name and a number. A child may exit while the script reads it. */
const hostScript = String.raw`
  main() { systemctl show --property MainPID --value "$1"; }
  members() { cat "/sys/fs/cgroup$(systemctl show --property ControlGroup --value "$1")/cgroup.procs"; }
  rss() { for p; do cat /proc/$p/status || true; done | awk '/^VmRSS/ { n += $2 } END { print n / 1024 }'; }
  descriptors() { for p; do ls /proc/$p/fd || true; done | wc -l; }
  node=$(main kimberlite) archiver=$(main kimberlite-archiver)
  children=$(members kimberlite | grep -vx "$node" || true)
  # A node keeps up to two descriptors for each pack, and the number of packs rises until it merges them. Further
  # descriptors, and those of a deleted pack, are counted.
  packs=$({ readlink /proc/$node/fd/* || true; } | awk '/\.pack$/ && seen[$0]++ < 2 { n++ } END { print n + 0 }')
  echo pid $node; echo rssMiB $(rss $node)
  echo packDescriptors $packs; echo descriptors $(($(descriptors $node) - packs))
  echo children $(echo $children | wc -w)
  echo childRssMiB $(rss $children); echo childDescriptors $(descriptors $children)
  echo archiverRssMiB $(rss $archiver); echo archiverDescriptors $(descriptors $archiver)
  cat /proc/$archiver/root${probeOutput}
  # Releases share their unchanged files through hard links, so count each inode once.
  find /var/lib/kimberlite* /tmp /var/tmp -type f -printf '%k %u %D:%i %f\n' | awk '
    seen[$3]++ { next }
    $2 == "kimberlite-archiver" { n["archiverDiskMiB"] += $1; next }
    { n[/\.wal$/ ? "logMiB" : /\.pack$/ ? "packsMiB" : "otherDiskMiB"] += $1 }
    END { for (kind in n) print kind, n[kind] / 1024 }'`;

const metrics = {
  heapMiB: 'kimberlite_heap_live_bytes',
  heapUsedMiB: 'nodejs_heap_size_used_bytes',
  externalMiB: 'nodejs_external_memory_bytes',
  cacheMiB: 'kimberlite_cache_bytes',
  stateMiB: 'kimberlite_state_bytes',
  reclaimableMiB: 'kimberlite_state_reclaimable_bytes',
  isPrimary: 'kimberlite_replica_is_primary',
  op: 'kimberlite_replica_applied_op',
  checkpointOp: 'kimberlite_replica_checkpoint_op',
  connections: 'kimberlite_client_connections',
  watches: 'kimberlite_watches',
  divergences: 'kimberlite_divergences_total',
  cpuSeconds: 'process_cpu_seconds_total',
};

const rounded = (value: number): number => Math.round(10 * value) / 10;

async function measure(lab: Lab, replica: number): Promise<Sample> {
  const page = await httpsGet(`https://db-${replica}:${7021 + replica}/metrics`, accessOf(lab).tls.ca());
  const sample: Record<string, number> = { packsMiB: 0, archiverDiskMiB: 0 };
  for (const [name, metric] of Object.entries(metrics)) {
    const value = Number(new RegExp(`^${metric}(?:\\{.*\\})? (\\S+)`, 'm').exec(page)?.[1]);
    sample[name] = rounded(name.endsWith('MiB') ? value / 2 ** 20 : value);
  }
  const printed = await lab.host(`db-${replica}`).run(hostScript);
  for (const [, name, value] of printed.matchAll(/^(\w+) (\S+)$/gm)) sample[name] = rounded(Number(value));
  return sample;
}

/** Samples what the nodes use, and judges whether it levels off. */
export class Resources {
  private readonly lab: Lab;
  private readonly report: Report;
  private readonly samples: Sample[] = [];
  private readonly startMs = performance.now();

  constructor(lab: Lab, report: Report) {
    this.lab = lab;
    this.report = report;
  }

  /** Skips a node that does not answer. A whole quarter without samples fails in `judge`. */
  async sample(replica: number): Promise<void> {
    const minute = rounded((performance.now() - this.startMs) / 60_000);
    try {
      const sample: Sample = { minute, replica, ...(await measure(this.lab, replica)) };
      this.samples.push(sample);
      this.report.append('samples.jsonl', JSON.stringify(sample));
      if (sample.divergences > 0) this.report.problem('data', `db-${replica} has diverged`);
    } catch (error) {
      this.report.log(`no sample of db-${replica}: ${error.message}`);
    }
  }

  /** Reports what has grown on a host, and returns a line for each resource with its mean in each quarter. */
  judge(replica: number, minutes: number): string[] {
    const samples = this.samples.filter((sample) => sample.replica === replica);
    if (replica === survivor && new Set(samples.map(({ pid }) => pid)).size > 1)
      this.report.problem('step', `the node on db-${replica} has restarted`);
    return Object.entries({ ...(replica === survivor && processSlack), ...diskSlack }).map(([name, slack]) => {
      const means = [0, 1, 2, 3].map((quarter) => {
        const within = samples.filter(({ minute }) => Math.floor((4 * minute) / minutes) === quarter);
        return rounded(within.reduce((sum, sample) => sum + sample[name], 0) / within.length);
      });
      const line = `db-${replica} ${name}: ${means.join(', ')}`;
      const isLevel = means[3] <= growthMax * means[2] + slack;
      if (!isLevel) this.report.problem('growth', line);
      return line;
    });
  }
}
