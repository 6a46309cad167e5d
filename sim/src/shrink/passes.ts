import type { Failure } from '../checkers/checker.ts';
import type { FaultAction } from '../nemesis/action.ts';
import type { WorkloadOptions } from '../workloads/workload.ts';
import { type Candidate, isHistoryFailure, type Size } from './candidate.ts';
import {
  remapClients,
  remapReplicas,
  earlierCalm,
  faster,
  laterStart,
  lengthUs,
  shorterFault,
  shorterGap,
} from './change-script.ts';

/** The smallest failing run so far. It changes during a pass whenever a proposal is accepted. */
export interface Smallest {
  readonly candidate: Candidate;
  readonly size: Size;
  readonly failure: Failure;
  /** Calls its clients made. */
  readonly calls: number;
}

/** A run that may be smaller. */
export interface Proposal {
  readonly candidate: Candidate;
  /** Limits the events spent on a proposal that is unlikely to reproduce the failure. */
  readonly eventsMax?: number;
  /** The proposal relaxes the plan's requirements, so it is accepted even if the run is no smaller. */
  readonly relaxesPlan?: true;
}

type Proposals = Generator<Proposal, void, void>;

/** Proposes runs that may be smaller. Each proposal may depend on whether the previous one was accepted. */
export type Pass = (smallest: () => Smallest) => Proposals;

const withScript = (candidate: Candidate, script: Candidate['script']): Proposal => ({
  candidate: { ...candidate, script },
});
/** A checkpoint interval, in ops, that no run reaches. */
const noCheckpoints = 16_384;

const withPlan = (candidate: Candidate, plan: Partial<Candidate['plan']>): Proposal => ({
  candidate: { ...candidate, plan: { ...candidate.plan, ...plan } },
});

/**
 * Drops the plan's minimums: required fault kinds, acknowledged calls and simulated time. Otherwise the shrunk run
 * would still fail as `hollow` once the bug is fixed.
 */
function* dropMinimums(smallest: () => Smallest): Proposals {
  const none = { faults: [], acknowledgedMin: 0, simulatedSecondsMin: 0 };
  const { plan } = smallest().candidate;
  if (plan.faults.length + plan.acknowledgedMin + plan.simulatedSecondsMin === 0) return;
  const { failure, candidate } = smallest();
  const seconds = Math.min(plan.seconds, Math.ceil(failure.atUs / 100_000) / 10);
  yield { ...withPlan(candidate, { ...none, seconds }), relaxesPlan: true };
  if (smallest().candidate === candidate) yield { ...withPlan(candidate, none), relaxesPlan: true };
}

/** Removes the plan's minimums, and the phases after the faults that the failure does not need. */
function* ending(smallest: () => Smallest): Proposals {
  const plan = (): Candidate['plan'] => smallest().candidate.plan;
  yield* dropMinimums(smallest);
  if (isHistoryFailure(smallest().failure)) yield { candidate: { ...smallest().candidate, endsWhenCalm: true } };
  if (plan().checkpointInterval < noCheckpoints) {
    yield withPlan(smallest().candidate, { checkpointInterval: noCheckpoints });
  }
  if (plan().finalBlackout) yield withPlan(smallest().candidate, { finalBlackout: false });
  if (plan().broken.length > 0) yield withPlan(smallest().candidate, { broken: [], mendsBroken: false });
  for (const patienceSeconds of [5, 10]) {
    if (patienceSeconds < plan().patienceSeconds) yield withPlan(smallest().candidate, { patienceSeconds });
  }
}

/** Cuts the start or the end of the fault phase, or compresses it. */
function* time(smallest: () => Smallest): Proposals {
  const horizonUs = (): number => Math.max(lengthUs(smallest().candidate.script), 0);
  for (const part of [0.95, 0.9, 0.75, 0.5, 0.25, 0.1]) {
    const { candidate } = smallest();
    yield withScript(candidate, laterStart(candidate.script, Math.floor(horizonUs() * part)));
  }
  for (const part of [0.1, 0.25, 0.5, 0.75, 0.9]) {
    const { candidate } = smallest();
    yield withScript(candidate, earlierCalm(candidate.script, Math.floor(horizonUs() * part)));
  }
  for (const factor of [0.25, 0.5, 0.75]) {
    const { candidate } = smallest();
    yield withScript(candidate, faster(candidate.script, factor));
  }
}

/** Start time of a fault that is tried alone. The cluster is serving by then. */
const soonUs = 50_000;
/** Time from the end of that fault to the end of the fault phase, for failures that appear only afterwards. */
const aftermathUs = 200_000;
/**
 * The most events in a run that tries one fault alone. Few are needed, because a single fault has its effect within a
 * few protocol timeouts.
 */
const singleFaultEventsMax = 2_000;
/**
 * The clients' pause between calls when one fault is tried alone. It is long, so that a few protocol timeouts pass
 * within `singleFaultEventsMax` events.
 */
const quietThinkUs = 100_000;

const durationUs = (action: FaultAction): number => ('forUs' in action ? action.forUs : 0);

/** The longest and the shortest action of each kind. */
function extremes(script: readonly FaultAction[]): readonly FaultAction[] {
  const kinds = new Set(script.map(({ kind }) => kind));
  kinds.delete('calm');
  return [...kinds].flatMap((kind) => {
    const sorted = script.filter((action) => action.kind === kind).sort((a, b) => durationUs(b) - durationUs(a));
    return [...new Set([sorted[0], sorted.at(-1)])].flatMap((action) => action ?? []);
  });
}

/**
 * Tries one fault alone, on each replica in turn, because the primary early in a run may differ from the one that the
 * fault originally hit. Tries a light workload first, then the original one.
 */
function* singleFault(smallest: () => Smallest): Proposals {
  for (const action of extremes(smallest().candidate.script)) {
    const { candidate } = smallest();
    if (candidate.script.length <= 1) return;
    const { plan, script } = candidate;
    const calmUs = soonUs + durationUs(action) + aftermathUs;
    const rest = script.some(({ kind }) => kind === 'calm') ? [{ kind: 'calm', atUs: calmUs } as const] : [];
    const quiet = { ...plan.workload, window: 1, thinkUs: Math.max(plan.workload.thinkUs, quietThinkUs) };
    for (const workload of [quiet, plan.workload]) {
      for (let by = 0; by < plan.nodes; by++) {
        const one = remapReplicas([{ ...action, atUs: soonUs }], (replica) => (replica + by) % plan.nodes);
        const proposal = withPlan({ ...candidate, script: [...one, ...rest] }, { workload });
        yield { ...proposal, eventsMax: singleFaultEventsMax };
      }
    }
  }
}

/** Tries other seeds with a fraction of the events each, because some fail early. */
function* earlyFailure(smallest: () => Smallest): Proposals {
  const { seed } = smallest().candidate;
  for (const part of [0.05, 0.1, 0.25, 0.5]) {
    for (let by = 1; by <= 4; by++) {
      const { candidate, size } = smallest();
      yield { candidate: { ...candidate, seed: seed + by }, eventsMax: Math.floor(size.events * part) };
    }
  }
}

/** Tries smaller clusters, keeping each range of consecutive replicas in turn. */
function* nodes(smallest: () => Smallest): Proposals {
  for (const fewer of [1, 2, 3, 4, 5]) {
    const { candidate } = smallest();
    const { plan, script } = candidate;
    if (fewer >= plan.nodes) return;
    for (let first = 0; first < plan.nodes; first++) {
      const renamed = (replica: number): number | null => {
        const place = (replica - first + plan.nodes) % plan.nodes;
        return place < fewer ? place : null;
      };
      const weak = plan.weak.flatMap((replica) => renamed(replica) ?? []);
      const broken = plan.broken.flatMap(({ replica, how }) => {
        const other = renamed(replica);
        return other === null ? [] : [{ replica: other, how }];
      });
      yield withPlan({ ...candidate, script: remapReplicas(script, renamed) }, { nodes: fewer, weak, broken });
      if (smallest().candidate.plan.nodes === fewer) return;
    }
  }
}

/** Removes half of the clients, then each client, then watchers. */
function* clients(smallest: () => Smallest): Proposals {
  const keep = (kept: readonly number[]): Proposal => {
    const { candidate } = smallest();
    const { plan, script } = candidate;
    const some = plan.clients.filter((_, index) => kept.includes(index));
    return withPlan({ ...candidate, script: remapClients(script, kept) }, { clients: some });
  };
  const allClients = (): number[] => smallest().candidate.plan.clients.map((_, index) => index);
  for (const half of [0, 1]) {
    const all = allClients();
    if (all.length > 2) yield keep(all.filter((index) => (index < all.length / 2 ? 0 : 1) === half));
  }
  for (let index = allClients().length - 1; index >= 0; index--) {
    if (allClients().length > 1) yield keep(allClients().filter((other) => other !== index));
  }
  const { candidate } = smallest();
  for (let watchers = 0; watchers < (candidate.plan.watchers ?? 0); watchers++) {
    if (smallest().candidate.plan.watchers !== candidate.plan.watchers) return;
    yield withPlan(smallest().candidate, { watchers });
  }
}

/** Proposes runs in which the clients make fewer or simpler calls. */
function* calls(smallest: () => Smallest): Proposals {
  const change = (by: (workload: WorkloadOptions) => Partial<WorkloadOptions>): Proposal => {
    const { candidate } = smallest();
    const { workload } = candidate.plan;
    return withPlan(candidate, { workload: { ...workload, ...by(workload) } });
  };
  // Do not limit the calls for a liveness failure. An idle cluster would look like one that has stopped answering.
  if (smallest().failure.kind !== 'liveness') {
    for (const part of [0.05, 0.1, 0.25, 0.5, 0.75, 0.9]) {
      yield change(() => ({ callsMax: Math.ceil(smallest().calls * part) }));
    }
  }
  for (const factor of [16, 4, 2]) yield change(({ thinkUs }) => ({ thinkUs: thinkUs * factor }));
  if (smallest().candidate.plan.workload.window > 1) yield change(() => ({ window: 1 }));
  if (smallest().candidate.plan.workload.sharedRate > 0) yield change(() => ({ sharedRate: 0 }));
  for (const keys of [1, 2]) if (smallest().candidate.plan.workload.keys > keys) yield change(() => ({ keys }));
  for (const readRate of [0, 0.5, 0.9]) yield change(() => ({ readRate }));
  yield withPlan(smallest().candidate, { giveUpUs: 1_000_000 });
}

/** Delta debugging: removes ever smaller slices of the script, starting from its end. */
function* faults(smallest: () => Smallest): Proposals {
  let size = Math.ceil(smallest().candidate.script.length / 2);
  while (size >= 1) {
    for (let end = smallest().candidate.script.length; end > 0; end -= size) {
      const { candidate } = smallest();
      const start = Math.max(0, end - size);
      const rest = candidate.script.filter((action, i) => i < start || i >= end || action.kind === 'calm');
      if (rest.length < candidate.script.length) yield withScript(candidate, rest);
    }
    size = size === 1 ? 0 : Math.ceil(size / 2);
  }
}

/** Makes each fault start earlier and last less long. */
function* faultTiming(smallest: () => Smallest): Proposals {
  for (let index = smallest().candidate.script.length - 1; index >= 0; index--) {
    for (const factor of [0, 0.5]) {
      const { candidate } = smallest();
      yield withScript(candidate, shorterGap(candidate.script, index, factor));
    }
    for (const factor of [0.1, 0.5]) {
      const { candidate } = smallest();
      yield withScript(candidate, shorterFault(candidate.script, index, factor));
    }
  }
}

/** How many other seeds to try with the same plan, because one of them may fail sooner. */
const seedsTried = 12;
function* seeds(smallest: () => Smallest): Proposals {
  const first = smallest().candidate.seed;
  for (let by = 1; by <= seedsTried; by++) yield { candidate: { ...smallest().candidate, seed: first + by } };
}

/** Retries a rejected proposal with up to `retries` other seeds, because the failure may depend on timing. */
function withOtherSeeds(pass: Pass, retries: number): Pass {
  return function* retrying(smallest) {
    for (const proposal of pass(smallest)) {
      const { size } = smallest();
      for (let retry = 0; retry <= retries && smallest().size === size; retry++) {
        yield { ...proposal, candidate: { ...proposal.candidate, seed: proposal.candidate.seed + retry } };
      }
    }
  };
}

/** The shrinker repeats these in order while any of them makes progress. */
export const passes: readonly (readonly [name: string, pass: Pass])[] = [
  ['the ending', ending],
  ['one fault', withOtherSeeds(singleFault, 1)],
  ['luck', earlyFailure],
  ['nodes', withOtherSeeds(nodes, 1)],
  ['time', time],
  ['clients', withOtherSeeds(clients, 2)],
  ['calls', withOtherSeeds(calls, 1)],
  ['faults', faults],
  ['moments', faultTiming],
  ['seeds', seeds],
];
