import {
  acknowledgedAtRate,
  type Measured,
  observeCluster,
  runDrill,
  runDrillOnRemote,
  runDrillOnRunning,
  type RunningDrillOptions,
  type RunningDrillResult,
  transferScenario,
} from '../index.ts';
import { isHostScenario } from '../hosts/host-scenarios.ts';
import { runDrillOnHosts, whenHealthy } from '../hosts/run-on-hosts.ts';
import type { DrillApplication } from '../scenario.ts';
import { applicationRounds, ownWorkload } from './application.ts';
import type { DrillEnvironment } from './environment.ts';
import { type DrillFlags, type DrillName, rateOf } from './flags.ts';
import { nodesFor } from './tested.ts';

export interface DrillRun extends Pick<DrillEnvironment, 'bin' | 'endpoints' | 'hosts' | 'handOver'> {
  readonly flags: DrillFlags;
  /** The absolute paths of `--out` and `--from`. */
  readonly out: string | undefined;
  readonly from: string | undefined;
  readonly application: DrillApplication | undefined;
  readonly signal: AbortSignal;
  /** When this signal fires, the `observe` scenario stops watching and reports its verdict. */
  readonly finish: AbortSignal;
  readonly onProgress: (text: string) => void;
}

export interface DrillOutcome extends Measured {
  /** A line that says where the drill's data was kept. */
  readonly kept: string | null;
}

/** Omits the fields that are undefined, so that the library's defaults apply. */
const given = <T extends object>(fields: T): { [K in keyof T]?: Exclude<T[K], undefined> } =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as never;

const bytesOf = (mib: number | undefined): number | undefined => (mib === undefined ? undefined : mib * 2 ** 20);

export async function runOne(name: DrillName, run: DrillRun): Promise<DrillOutcome> {
  const { flags, bin, endpoints, signal, onProgress } = run;
  const rate = rateOf(name, flags);
  const options = {
    ...given({ rate, rounds: flags.rounds, maxGapMs: flags.maxGapMs, application: run.application }),
    acknowledgedMin: flags.acknowledged ?? acknowledgedAtRate(rate),
    workload: ownWorkload(flags),
    record: flags.report !== undefined,
    signal,
    onProgress,
  };
  if (endpoints !== undefined) {
    const { urls, ...access } = endpoints;
    const { keptTenant, ...measured } = await onRunning(name, run, {
      ...options,
      endpoints: urls,
      access,
      custody: run.hosts?.custody,
    });
    return { ...measured, kept: keptTenant === null ? null : `the drill's data is kept in tenant ${keptTenant}` };
  }
  const isOfTable = name !== 'transfer' && name !== 'observe';
  const cluster = {
    bin,
    nodes: nodesFor(name, flags),
    ...(run.application && { rounds: flags.rounds ?? applicationRounds }),
    ...given({ out: run.out, from: run.from, secure: flags.secure, fileSystem: flags.fileSystem }),
    ...given({ dataBytes: bytesOf(flags.dataMib), cacheBytes: bytesOf(flags.cacheMib), noise: flags.noise }),
  };
  const { kept, ...measured } = await runDrill(isOfTable ? name : transferScenario(run.handOver), {
    ...options,
    ...cluster,
  });
  return { ...measured, kept: kept === null ? null : `data and node logs: ${kept}` };
}

function onRunning(name: DrillName, run: DrillRun, options: RunningDrillOptions): Promise<RunningDrillResult> {
  const { hosts } = run;
  if (hosts !== undefined && isHostScenario(name)) return runDrillOnHosts(name, hosts, options);
  const transfer = transferScenario(run.handOver);
  if (name === 'transfer')
    return runDrillOnRemote(hosts === undefined ? transfer : whenHealthy(transfer, hosts), options);
  if (name !== 'observe') return runDrillOnRunning(name, options);
  const { command, repairCommand, duration } = run.flags;
  const durationMs = duration === undefined ? undefined : duration * 1000;
  return observeCluster({ ...options, ...given({ command, repairCommand, durationMs }), finish: run.finish });
}
