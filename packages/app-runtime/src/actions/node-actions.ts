import type { Action, Route } from '@kimberlite/functions';
import { editionHas, type FunctionRun, Router } from '@kimberlite/functions/runtime';
import type { Logger } from '@kimberlite/host';
import { memoryLimitBytes } from '@kimberlite/node-base/memory-limit';
import type { StatusWarning } from '@kimberlite/wire';
import type { FunctionSource, ModuleToTry, NodeFunctions } from '../functions/node-functions.ts';
import { ActionChild, runInThisProcess } from './action-process.ts';
import { ActionRuns, type ActionRunsOptions } from './action-runs.ts';
import type { RunRequest } from './run.ts';
import { actionMemoryBytesDefault, actionsMaxDefault, waitMsMax } from './protocol/limits.ts';
import type { RunEnd } from './protocol/messages.ts';
import type { RunCalls } from './run-calls.ts';
import { StartedRuns } from './started-runs.ts';
import type { Launch } from './supervisor.ts';
import type { ActionsConfig } from '../ports/config.ts';
import type { RuntimeMetrics } from '../ports/metrics.ts';

export interface NodeActionsOptions {
  readonly config: ActionsConfig;
  /** The origin of the first name in `domains`. */
  readonly origin: string | undefined;
  readonly functions: NodeFunctions;
  readonly calls: RunCalls;
  readonly logger: Logger;
  readonly metrics: RuntimeMetrics;
  /** The directory for responses that their clients have not read yet. Absent if the node has no disk. */
  readonly spoolDirectory?: string | undefined;
  /** Whether a test controls the clock. Backoffs then have no jitter, so that the test can skip to a retry. */
  readonly hasTestClock?: boolean;
}

/**
 * Background actions, which mutations start, may get a second child process. At most this share of the memory that the
 * first child leaves is set aside for it, so a small node keeps most of its cache.
 */
const startedMemoryShareMax = 0.25;

const definitionsOf = ({ functions = {} }: FunctionSource): [string, Action | Route][] =>
  Object.entries(functions).filter((entry): entry is [string, Action | Route] =>
    ['action', 'route'].includes(entry[1].kind),
  );

/** Runs a node's actions and routes, switches to their new code when the module reloads, and reports on their runs. */
export class NodeActions {
  /** The runs that a client waits for: routes and directly called actions. Background actions go through `port`. */
  readonly runs: ActionRuns;
  readonly port: StartedRuns;
  router = new Router([]);
  /** Whether routes refuse a `?tenantId=` that contradicts the header `Kimberlite-Tenant`. */
  isTenantHeaderBinding = false;
  private readonly options: NodeActionsOptions;
  private definitions: ReadonlyMap<string, Action | Route> = new Map();
  private readonly processBytes: number;
  private isStopping = false;

  constructor(options: NodeActionsOptions) {
    const { config, functions, calls, logger, metrics } = options;
    this.options = options;
    this.processBytes = config.actionMemoryBytes ?? actionMemoryBytesDefault;
    const runOptions: ActionRunsOptions = {
      runsMax: config.actionsMax ?? actionsMaxDefault,
      memoryBytes: config.actionMemoryBytes,
      origin: options.origin,
      answer: (request, question) => calls.answer(request, question),
      observe: (request, end, tookMs) => this.observe(request, end, tookMs),
      uncaught: ({ message, stack }) =>
        functions.failures.late({ owner: undefined, message, stack }, 'the functions module'),
      ended: (why) => {
        metrics.count('action_process_failures_total', 1);
        logger.write('warn', 'the process of the actions has ended', { why });
        functions.output.add({ stream: 'error', text: `the process of the actions ${why}` });
      },
    };
    this.runs = new ActionRuns(runOptions);
    this.port = new StartedRuns(runOptions, options.hasTestClock !== true, this.sharedWith({}));
    metrics.count('action_process_failures_total', 0);
    metrics.watchGauge('action_runs_active', () => this.runs.slots.used + this.port.active);
    metrics.watchGauge('action_runs_waiting', () => this.runs.waiting + this.port.own.waiting);
  }

  /**
   * The memory to reserve for the child processes. Zero if the module needs none. A node that allows deploys always
   * reserves some, because it sizes its cache before it loads a release.
   */
  get memoryBytes(): number {
    const { processBytes } = this;
    const { deploys, startedActionsProcess } = this.options.config;
    const isKnown = deploys !== 'allow';
    const mayNeedTwo = isKnown
      ? this.port.hasOwnProcess && this.port.names().length > 0
      : startedActionsProcess !== 'shared';
    if (!mayNeedTwo) return isKnown && this.definitions.size === 0 ? 0 : processBytes;
    return (
      processBytes + Math.min(processBytes, Math.max(0, memoryLimitBytes() - processBytes) * startedMemoryShareMax)
    );
  }

  /** The longest that a run may wait and last. */
  get runMsMax(): number {
    return waitMsMax + Math.max(0, ...[...this.definitions.values()].map(({ timeoutMs }) => timeoutMs));
  }

  warnings(): readonly StatusWarning[] {
    const warnings = this.runs.supervisor.warnings();
    return warnings.length > 0 ? warnings : this.port.own.supervisor.warnings('started actions');
  }

  find(name: string): Action | Route | undefined {
    return this.definitions.get(name);
  }

  start(): void {
    this.options.functions.follow({
      prepare: (source) => this.prepare(source),
      use: (source) => this.use(source),
      tryWith: (module, environment) => this.tryWith(module, environment),
    });
  }

  async stop(graceMs: number): Promise<void> {
    this.isStopping = true;
    await Promise.all([this.runs.stop(graceMs), this.port.stop()]);
  }

  /**
   * Returns `runs` if background actions share the routes' child process, or null if they get their own. A module that
   * declares no `edition` shares by default, because it may pass data from a background action to a route in a
   * variable.
   */
  private sharedWith(functions: object): ActionRuns | null {
    const byEdition = editionHas(functions, 'own-actions-process') ? 'own' : 'shared';
    return (this.options.config.startedActionsProcess ?? byEdition) === 'own' ? null : this.runs;
  }

  private launchOf(source: FunctionSource): Launch | null {
    if (definitionsOf(source).length === 0) return null;
    const { output } = this.options.functions;
    const { spoolDirectory } = this.options;
    return (events) =>
      'path' in source
        ? new ActionChild(
            { type: 'load', path: source.path, texts: source.texts, spoolDirectory },
            this.processBytes,
            events,
            output,
          )
        : runInThisProcess(source.functions ?? {}, events, {
            directory: spoolDirectory,
            memoryBytes: this.processBytes,
          });
  }

  private async prepare(source: FunctionSource): Promise<void> {
    const launch = this.launchOf(source);
    if (launch === null) this.runs.supervisor.discardNext();
    else if (!this.isStopping) await this.runs.supervisor.prepare(launch);
  }

  private tryWith(module: ModuleToTry, environment: NodeJS.ProcessEnv): Promise<void> {
    return new Promise((resolve, reject) => {
      const events = {
        ready: () => {
          child.kill();
          resolve();
        },
        ended: (why: string) => reject(new Error(`a trial process ${why}`)),
        message: () => {},
        uncaught: () => {},
      };
      const load = { type: 'load', spoolDirectory: undefined, ...module } as const;
      const child = new ActionChild(load, this.processBytes, events, this.options.functions.output, environment);
    });
  }

  private use(source: FunctionSource): void {
    if (this.isStopping) return;
    const { functions = {} } = source;
    const own = definitionsOf(source);
    this.definitions = new Map(own);
    this.router = new Router(
      own.flatMap(([name, each]) => (each.kind === 'route' ? [[name, each.pattern] as const] : [])),
      { hasDrives: process.platform === 'win32' },
    );
    const launch = this.launchOf(source);
    this.isTenantHeaderBinding = editionHas(functions, 'binding-tenant-header');
    this.runs.memory.pacesByDefault = editionHas(functions, 'paced-routes');
    this.runs.supervisor.replace(launch);
    const actions = own.filter((entry): entry is [string, Action] => entry[1].kind === 'action');
    this.port.use(new Map(actions), launch, this.sharedWith(functions));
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
