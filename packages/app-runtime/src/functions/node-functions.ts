import type { UsageMeter } from '@kimberlite/adapter';
import {
  editionHas,
  editionOf,
  type FunctionRun,
  FunctionRunner,
  type Functions,
  type SegmentReads,
} from '@kimberlite/functions/runtime';
import type { Logger } from '@kimberlite/host';
import { nodeHasher } from '@kimberlite/node-base/checksums';
import { truncateUtf8 } from '@kimberlite/node-base/truncate-utf8';
import type { StatusWarning } from '@kimberlite/wire';
import { currentTask, enter, Owner } from '../containment/application-code.ts';
import { handlerSandbox } from '../containment/application-sandbox.ts';
import { isContained } from '../containment/contain-application.ts';
import { Lifetime } from '../containment/lifetime.ts';
import type { Refusals } from '../containment/refusals.ts';
import { HandlerOutput, tapOutput } from '../output/handler-output.ts';
import { logModuleWarnings, ModuleError } from '../modules/load-module.ts';
import type { SecretsChange } from '../secrets/node-secrets.ts';
import { FailureLog } from './failure-log.ts';
import { FunctionMetrics } from './function-metrics.ts';
import { loadFunctions, loadStoppableFunctions, type StoppableFunctions } from './load-functions.ts';
import { watchCrypto, watchRandomSources } from './random-sources.ts';
import type { RuntimeMetrics } from '../ports/metrics.ts';

/**
 * What a node starts with: a module that it can reload, functions that the calling process has given it, or none.
 */
export type FunctionSource =
  (StoppableFunctions & { readonly path: string }) | { readonly functions: Functions | undefined };

/** A module to load on trial. If it has no `texts`, its files are read from disk. */
export type ModuleToTry = Pick<Module, 'path'> & Partial<Pick<Module, 'texts'>>;

type Module = Extract<FunctionSource, { readonly path: string }>;

export async function functionSourceOf(path: string | undefined, functions?: Functions): Promise<FunctionSource> {
  if (functions !== undefined) watchCrypto();
  if (functions !== undefined || path === undefined) return { functions };
  watchRandomSources();
  return { path, ...(await loadStoppableFunctions(path)) };
}

/** The result of reloading the module of functions. */
export interface Reloaded {
  /** The hash of the module that is now in use. */
  readonly hash: string;
  /** Why the files on disk are not in use; null if they are. */
  readonly problem: string | null;
  /** The paths to watch for the next change. */
  readonly files: readonly string[];
}

/**
 * The part of the node that runs actions and routes. It must switch to a new module at the same moment as the mutations
 * and queries that they call.
 */
interface Follower {
  /** Gets ready to use a module. A reload waits for this, and fails if it rejects. */
  readonly prepare: (source: FunctionSource) => Promise<void>;
  readonly use: (source: FunctionSource) => void;
  /** Rejects unless the module loads in another process with this environment. */
  readonly tryWith?: (module: ModuleToTry, environment: NodeJS.ProcessEnv) => Promise<void>;
}

/**
 * While it loads a module, a node warns its peers every `everyMs` that it may be silent for `pauseMs`, so that they
 * start no view change.
 */
const loadNotice = { everyMs: 250, pauseMs: 2000 } as const;

const code = 'functions-reload-failed';
/** A module's error is cut to this size, because clients refuse a status row with a long text. */
export const problemBytesMax = 2000;

/** A node's functions: it reloads their module, and reports their runs. */
export class NodeFunctions {
  readonly runner: FunctionRunner;
  readonly metrics: FunctionMetrics;
  readonly failures: FailureLog;
  readonly output = new HandlerOutput();
  /**
   * Hides secrets in the error of a module that does not load, because it reaches the log, `status` and the webhook.
   */
  readonly maskSecrets: (problem: string) => string;
  private readonly logger: Logger;
  private readonly refusals: Refusals;
  private owners: ReadonlyMap<string, Owner> = new Map();
  /** The `Owner` to which built-in functions, such as `_batch`, are attributed. */
  private readonly builtIn = new Owner('the functions module');
  private readonly mayBlock: ((ms: number) => void) | undefined;
  private source: FunctionSource;
  /** The lifetime of the module that was staged last, until that module is adopted. */
  private staged: Lifetime | undefined;
  /** Whether the secrets have changed since the staged module loaded. */
  private isStagedStale = false;
  private follower: Follower | undefined;
  private warning: StatusWarning | null = null;
  /**
   * Settles when all queued module loads and switches have finished. They run one at a time, so that older files never
   * replace newer ones.
   */
  private changes: Promise<unknown> = Promise.resolve();

  /** `mayBlock` is called before a handler that may block the process for this many milliseconds. */
  constructor(
    source: FunctionSource,
    logger: Logger,
    metrics: RuntimeMetrics,
    refusals: Refusals,
    mayBlock?: (ms: number) => void,
    reads?: () => SegmentReads,
    meter?: UsageMeter,
    maskSecrets = (problem: string): string => problem,
  ) {
    this.maskSecrets = maskSecrets;
    this.source = source;
    this.refusals = refusals;
    this.mayBlock = mayBlock;
    this.logger = logger;
    this.metrics = new FunctionMetrics(metrics);
    this.failures = new FailureLog(logger, this.output);
    // Capture stdout and stderr only if the node owns the process, and not if it is embedded in another program.
    if (isContained()) {
      tapOutput((stream, text) => {
        const task = currentTask();
        if (task !== undefined) this.output.add({ stream, text, function: task.owner.name });
      });
    }
    this.runner = new FunctionRunner({
      sandbox: handlerSandbox(),
      hasher: nodeHasher,
      meter,
      mayBlock: (ms) => mayBlock?.(ms),
      ...(reads && { reads }),
      beforeRun: (name) => {
        const owner = this.owners.get(name) ?? this.builtIn;
        enter(owner);
        return refusals.isHeld(owner) ? { isHeld: true } : refusals.reason(owner);
      },
      observe: (run) => this.observe(run),
    });
    if (source.functions !== undefined) this.use(source.functions, this.module?.lifetime);
    if ('path' in source) {
      logModuleWarnings(logger, source);
      refusals.start(source.hash, [...this.owners.values()]);
    }
    metrics.watchLabelled('functions_module', 'hash', () => (this.module === null ? [] : [[this.module.hash, 1]]));
  }

  get module(): Module | null {
    return 'path' in this.source ? this.source : null;
  }

  /** Counts a run, and logs its failure. */
  observe(run: FunctionRun): void {
    this.metrics.add(run);
    // Count actions and routes without their time, which they spend in another process.
    if (run.kind === 'action' || run.kind === 'route')
      this.runner.meter?.count(run.tenantId, 1, run.outcome === 'ok' ? 0 : 1);
    if (run.error !== undefined) this.failures.failed(run, run.error);
  }

  /** Passes on the module now, and after each reload. */
  follow(follower: Follower): void {
    this.follower = follower;
    follower.use(this.source);
  }

  /** This class's contribution to the node's status: the hash and edition of the loaded module. */
  describe(): { readonly functionsHash?: string; readonly edition?: string } {
    const edition = editionOf(this.source.functions ?? {});
    return { ...(this.module && { functionsHash: this.module.hash }), ...(typeof edition === 'string' && { edition }) };
  }

  warnings(): readonly StatusWarning[] {
    return this.warning === null ? [] : [this.warning];
  }

  /**
   * Loads the module again: from its files, or for a deployed release from the same texts. Resolves with null if there
   * is no module, and never rejects.
   */
  reload(rereadSecrets?: () => SecretsChange | null): Promise<Reloaded | null> {
    return this.inTurn(async () => {
      const secrets = rereadSecrets?.();
      if (secrets) this.isStagedStale = true;
      if (this.module !== null) return this.replace(this.module, secrets);
      secrets?.apply();
      secrets?.accept();
      return null;
    });
  }

  /**
   * Loads a module and starts its child process, ready for `adopt` to switch to it. Any module that was staged earlier
   * is discarded. The current module keeps serving meanwhile.
   */
  stage(load: (lifetime: Lifetime) => Promise<FunctionSource>): Promise<FunctionSource> {
    return this.inTurn(async () => {
      watchRandomSources();
      await this.discardStaged();
      const lifetime = (this.staged = new Lifetime());
      this.isStagedStale = false;
      try {
        const source = await this.announcing(() => load(lifetime));
        await this.follower?.prepare(source);
        // If the active release is deployed again, this load is never adopted. Keep its timers and sockets running
        // anyway, because loading it may have replaced those of the active copy.
        const isInForce = 'path' in source && source.hash === this.module?.hash;
        if (isInForce && !editionHas(source.functions, 'stopped-releases')) lifetime.putInForce(false);
        return source;
      } catch (error) {
        await this.discardStaged();
        throw error;
      }
    });
  }

  /** Switches to `source`, which is either the module that `stage` loaded last or a source without functions. */
  adopt(source: FunctionSource): Promise<void> {
    return this.inTurn(async () => {
      if ('path' in source && source.lifetime === this.staged) this.staged = undefined;
      this.switchTo(source);
      if (this.isStagedStale && this.module !== null) await this.replace(this.module);
    });
  }

  private async discardStaged(): Promise<void> {
    const { staged, module } = this;
    this.staged = undefined;
    staged?.end();
    if (staged?.hasDisplacedWork && module?.lifetime.isOfFiles === false) await this.replace(module);
  }

  private inTurn<T>(change: () => Promise<T>): Promise<T> {
    const result = this.changes.then(change);
    this.changes = result.catch(() => {});
    return result;
  }

  /**
   * Sends pause notices to the peers while `load` runs, because the top level of a large package can outlast the
   * failure timeout.
   */
  private announcing<T>(load: () => Promise<T>): Promise<T> {
    const announce = (): void => this.mayBlock?.(loadNotice.pauseMs);
    const timer = setInterval(announce, loadNotice.everyMs).unref();
    announce();
    return load().finally(() => clearInterval(timer));
  }

  private switchTo(source: FunctionSource): void {
    const isFirst = this.module === null;
    const { functions = {} } = source;
    const lifetime = 'path' in source ? source.lifetime : undefined;
    this.use(functions, lifetime);
    // Stop what the previous module has started. No run still needs it: mutations and queries are synchronous, and
    // running actions have their own process.
    this.module?.lifetime.end();
    lifetime?.putInForce(editionHas(functions, 'stopped-releases'));
    this.source = source;
    this.follower?.use(source);
    this.warning = null;
    if (!('path' in source)) return;
    // A reload lifts the ban on functions that have crashed the node. The first load must keep it, because the previous
    // process may have died in this very module.
    if (!isFirst) this.refusals.clear();
    this.refusals[isFirst ? 'start' : 'watch'](source.hash, [...this.owners.values()]);
    this.refusals.announce();
    logModuleWarnings(this.logger, source);
  }

  private async replace(module: Module, secrets?: SecretsChange | null): Promise<Reloaded> {
    const { path, hash: previous, texts } = module;
    const isDeployed = !module.lifetime.isOfFiles;
    const lifetime = new Lifetime({ isOfFiles: !isDeployed });
    let files: readonly string[] = [path];
    try {
      // Try new secrets in another process first. The module in force reads this process's environment, and must not
      // see a value that is then refused.
      if (secrets) await this.follower?.tryWith?.({ path, ...(isDeployed && { texts }) }, secrets.environment);
      secrets?.apply();
      const loaded = isDeployed
        ? { ...(await this.announcing(() => loadFunctions(path, texts, lifetime))), path, hash: previous, lifetime }
        : { path, lifetime, ...(await loadFunctions(path, undefined, lifetime)) };
      const { hash } = loaded;
      files = loaded.files;
      await this.follower?.prepare(loaded);
      this.switchTo(loaded);
      secrets?.accept();
      this.logger.write('info', 'reloaded the functions', { hash, previous });
      return { hash, problem: null, files };
    } catch (error) {
      if (isDeployed) lifetime.end();
      // Keep the timers and sockets of the failed load until the active module is replaced. The failed load may have
      // cancelled the active module's background jobs to start its own, and nothing would restart them.
      else lifetime.endWith(module.lifetime);
      const thrown = truncateUtf8(error instanceof Error ? error.message : 'unknown error', problemBytesMax);
      if (secrets) return { hash: previous, problem: secrets.refuse(thrown), files };
      const problem = this.maskSecrets(thrown);
      const message = `still using the previous functions: ${problem}`;
      this.warning = { code, message };
      this.logger.write('warn', `reload failed: ${message}`, { code });
      return { hash: previous, problem, files: error instanceof ModuleError ? error.files : files };
    }
  }

  private use(functions: Functions, lifetime?: Lifetime): void {
    this.owners = new Map(
      Object.entries(functions).map(([name, { site }]) => [
        name,
        new Owner('the functions module', name, site, lifetime),
      ]),
    );
    this.runner.load(functions);
    this.metrics.load(functions);
    this.failures.reset();
  }
}
