import { unreachable } from '@kimberlite/base';
import type { Account } from '@kimberlite/base/internal';
import type { Action, FunctionCaller, Route } from '@kimberlite/functions';
import { type FunctionRun, Router, shortened } from '@kimberlite/functions/runtime';
import type { ActionEnd, ActionPort, Logger } from '@kimberlite/host';
import type { NodeMetrics } from '../metrics/metrics.ts';
import type { NodeConfig } from '../config/config.ts';
import type { FunctionSource, NodeFunctions } from '../functions/node-functions.ts';
import { ActionChild, runInThisProcess } from './action-process.ts';
import { ActionRuns, type ActionRunsOptions, type RunRequest } from './action-runs.ts';
import { actionMemoryBytesDefault, actionsMaxDefault, waitMsMax } from './protocol/limits.ts';
import type { RunEnd } from './protocol/messages.ts';
import type { RunCalls } from './run-calls.ts';
import { Reruns } from './reruns.ts';
import type { Launch } from './supervisor.ts';

export interface NodeActionsOptions {
  readonly config: NodeConfig;
  readonly functions: NodeFunctions;
  readonly calls: RunCalls;
  readonly logger: Logger;
  readonly metrics: NodeMetrics;
}

/** The dispatcher divides this share between the tenants. */
const started: Account = { tenant: 'started', caller: 'started' };

function endOfAttempt(end: RunEnd): ActionEnd {
  switch (end.type) {
    case 'ok':
      return { type: 'ok' };
    case 'rejected':
      return { type: 'failed', message: shortened(`rejected with ${end.json}`), isFinal: true };
    case 'refused':
      return { type: 'failed', message: end.message, isFinal: true };
    case 'failed':
      return { type: 'failed', message: shortened(end.message) };
    case 'interrupted':
    case 'notRun':
      return { type: 'notRun' };
    default:
      return unreachable(end);
  }
}

/** A node's actions and routes: it follows their module, and reports their runs. */
export class NodeActions {
  readonly runs: ActionRuns;
  router = new Router([]);
  private readonly options: NodeActionsOptions;
  private definitions: ReadonlyMap<string, Action | Route> = new Map();
  private actionNames: readonly string[] = [];
  private readonly reruns: Reruns;
  private launch: Launch | null = null;
  private isStopping = false;

  constructor(options: NodeActionsOptions) {
    const { config, functions, calls, logger, metrics } = options;
    this.options = options;
    const runOptions: ActionRunsOptions = {
      runsMax: config.actionsMax ?? actionsMaxDefault,
      answer: (request, question) => calls.answer(request, question),
      observe: (request, end, tookMs) => this.observe(request, end, tookMs),
      uncaught: ({ message, stack }) =>
        functions.failures.late({ owner: undefined, message, stack }, 'the functions module'),
      ended: (why) => {
        metrics.count('action_process_failures_total', 1);
        logger.write('warn', 'the process of the actions has ended', { why });
      },
    };
    this.runs = new ActionRuns(runOptions);
    this.reruns = new Reruns(() => {
      if (this.isStopping || this.launch === null) return null;
      const spare = new ActionRuns(runOptions);
      spare.supervisor.replace(this.launch);
      return spare;
    });
    metrics.count('action_process_failures_total', 0);
    metrics.watchGauge('action_runs_active', () => this.runs.slots.used + this.reruns.size);
    metrics.watchGauge('action_runs_waiting', () => this.runs.waiting);
  }

  /** The memory to leave to the child. Zero if the module needs none. */
  get memoryBytes(): number {
    return this.definitions.size === 0 ? 0 : (this.options.config.actionMemoryBytes ?? actionMemoryBytesDefault);
  }

  /** The longest that a run may wait and last. */
  get runMsMax(): number {
    return waitMsMax + Math.max(0, ...[...this.definitions.values()].map(({ timeoutMs }) => timeoutMs));
  }

  /** Runs the attempts of started actions. */
  readonly port: ActionPort = {
    names: () => this.actionNames,
    free: () =>
      this.runs.supervisor.isReady && !this.isStopping
        ? Math.max(0, this.runs.slots.available(started) - this.reruns.size)
        : 0,
    run: (attempt, done) => {
      const definition = this.find(attempt.name);
      if (definition?.kind !== 'action') {
        done({ type: 'notRun' });
        return () => {};
      }
      const job = { mayRepeat: true, ...attempt, caller: attempt.caller as FunctionCaller };
      const abort = this.reruns.run(this.runs, { job, definition, account: started }, (end) => done(endOfAttempt(end)));
      return () => abort('the action was cancelled, or this node is no longer the primary');
    },
  };

  find(name: string): Action | Route | undefined {
    return this.definitions.get(name);
  }

  start(): void {
    this.options.functions.follow((source) => this.use(source));
  }

  async stop(graceMs: number): Promise<void> {
    this.isStopping = true;
    await Promise.all([this.runs.stop(graceMs), this.reruns.stop()]);
  }

  private use(source: FunctionSource): void {
    if (this.isStopping) return;
    const { functions = {} } = source;
    const own = Object.entries(functions).filter((entry): entry is [string, Action | Route] =>
      ['action', 'route'].includes(entry[1].kind),
    );
    this.definitions = new Map(own);
    this.actionNames = own.flatMap(([name, { kind }]) => (kind === 'action' ? name : []));
    this.router = new Router(
      own.flatMap(([name, each]) => (each.kind === 'route' ? [[name, each.pattern] as const] : [])),
      { hasDrives: process.platform === 'win32' },
    );
    const launch: Launch = (events) =>
      'path' in source
        ? new ActionChild({ type: 'load', path: source.path, texts: source.texts }, this.memoryBytes, events)
        : runInThisProcess(functions, events);
    this.launch = own.length === 0 ? null : launch;
    this.runs.supervisor.replace(this.launch);
  }

  private observe(
    { job: { name, tenantId }, definition: { kind, site } }: RunRequest,
    end: RunEnd,
    tookMs: number,
  ): void {
    if (end.type === 'interrupted') return;
    const run: FunctionRun = { name, kind, tenantId, tookMs, outcome: end.type === 'notRun' ? 'refused' : end.type };
    this.options.functions.observe(end.type === 'failed' ? { error: { site, ...end }, ...run } : run);
  }
}
