import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs } from '@kimberlite/base';
import { editionHas, editionOf } from '@kimberlite/functions/runtime';
import type { Logger } from '@kimberlite/host';
import { truncateUtf8 } from '@kimberlite/node-base/truncate-utf8';
import type { Replica } from '@kimberlite/vsr';
import type { ReleaseList, StatusWarning } from '@kimberlite/wire';
import { describeThrown } from '../containment/places.ts';
import { loadFunctions } from '../functions/load-functions.ts';
import { type FunctionSource, type NodeFunctions, problemBytesMax } from '../functions/node-functions.ts';
import type { SiteDirectory } from '../site/site.ts';
import { outlivingPart, withdrawalOf } from './outliving-files.ts';
import { describeChange } from './release-change.ts';
import { moduleOf, ReleaseFiles } from './release-files.ts';
import { type Head, type ReleaseAnswer, shortId } from './release-format.ts';
import { listReleases } from './release-list.ts';
import { ReleaseState } from './release-state.ts';
import { encodeSchemaExports } from './schema-exports.ts';

export interface NodeReleasesOptions {
  readonly directory: string;
  readonly replica: () => Replica<unknown> | undefined;
  readonly functions: NodeFunctions;
  /** What the node runs until the first deploy. */
  readonly configured: FunctionSource;
  readonly useSites: (directories: readonly SiteDirectory[]) => void;
  readonly isPrimary: () => boolean;
  readonly stepDown: () => void;
  readonly maskSecrets?: (problem: string) => string;
  readonly logger: Logger;
  readonly closed: AbortSignal;
}

/** A deploy's request to load its release as a test, before the release is activated. */
interface Trial {
  readonly id: string;
  readonly position: number;
  readonly askedAtMs: number;
  answer?: ReleaseAnswer;
  source?: FunctionSource;
}

/** How often the state is polled for a new release. Catching up and state sync can change it without applying an op. */
const checkMs = { waiting: 25, serving: 1000 } as const;
/** The interval between attempts to load the release in force, whose missing package may be installed meanwhile. */
const retryMs = { min: 2000, max: 60_000 } as const;
/**
 * How long a release stays on trial without a request from its deploy, after which its process is freed. A deploy that
 * is only slow asks again after its migration.
 */
const trialMsMax = 900_000;
/**
 * How long a node waits for a release to load before it tells the deploy to ask again. It is well within the timeout of
 * an admin request.
 */
const answerMsMax = 5000;
/** While the release is loading, at most `countMax` HTTP requests and actions wait for it, each for at most `msMax`. */
const held = { msMax: 30_000, countMax: 10_000 } as const;

const code = 'release-load-failed';
const notYet = (reason: string): ReleaseAnswer => ({ ok: false, reason, again: true });

/**
 * Keeps a node's functions and static site at the active deployed release, and test-loads the next release before a
 * deploy activates it.
 */
export class NodeReleases {
  /** Why the node serves neither functions nor the site, or null. */
  problem: string | null = 'this node is catching up, and does not know the release in force yet';
  private readonly options: NodeReleasesOptions;
  private readonly state: ReleaseState;
  private readonly files: ReleaseFiles;
  private readonly waiting = new Set<() => void>();
  /** The id of the release in use, null for the configured files, and undefined for nothing. */
  private inUse: string | null | undefined;
  private trial: Trial | null = null;
  private failure: { readonly id: string | null; readonly count: number; readonly retryAtMs: number } | null = null;
  /**
   * Whether a primary that cannot load the release may hand over its role. It may once for each failed attempt, so that
   * the role stops moving if no node can load it.
   */
  private mayStepDown = false;
  private tidied: string | null = '';
  private seen: Head | null = null;
  private isWorking = false;

  constructor(options: NodeReleasesOptions) {
    this.options = options;
    this.state = new ReleaseState(options.replica, options.closed);
    this.files = new ReleaseFiles(options.directory, this.state.readChunk);
  }

  start(): void {
    if (this.options.closed.aborted) return;
    this.check();
    setTimeout(() => this.start(), this.problem === null ? checkMs.serving : checkMs.waiting).unref();
  }

  /** Checks whether the active release has changed. Call it after each op that has effects. */
  noteApplied(): void {
    if (this.seen !== null) queueMicrotask(this.checkIfChanged);
  }

  /** Ends the wait before the next attempt to load the release in force, which may only have lacked a secret. */
  retryNow(): void {
    this.failure &&= { ...this.failure, retryAtMs: 0 };
  }

  warnings(): readonly StatusWarning[] {
    return this.failure === null || this.problem === null ? [] : [{ code, message: this.problem }];
  }

  /** Describes the stored releases. Resolves with null until the replica has caught up. */
  async list(): Promise<ReleaseList | null> {
    const head = this.state.head();
    return head && listReleases(head, this.state.readChunk);
  }

  /** Resolves with null once the node serves, or with the problem if that takes too long. */
  ready(): Promise<string | null> {
    if (this.problem === null || this.failure !== null || this.waiting.size >= held.countMax)
      return Promise.resolve(this.problem);
    return new Promise((resolve) => {
      const end = (): void => {
        clearTimeout(timer);
        this.waiting.delete(end);
        resolve(this.problem);
      };
      const timer = setTimeout(end, held.msMax).unref();
      this.waiting.add(end);
    });
  }

  /**
   * Tells a deploy whether its release has loaded on this node: as a test if the release is still pending, or else as
   * the active one. It first waits for the replica to apply `position`, that of the deploy's last write.
   */
  async answer(id: string, position: number): Promise<ReleaseAnswer> {
    for (const untilMs = performance.now() + answerMsMax; ; await sleep(checkMs.waiting)) {
      const answer = this.answerNow(id, position);
      if (answer.ok || !answer.again || this.options.closed.aborted || performance.now() > untilMs) return answer;
    }
  }

  private answerNow(id: string, position: number): ReleaseAnswer {
    const head = this.state.head();
    if (head === null || !this.state.has(position)) return notYet('it is catching up with the log');
    // Check now, because a write to the `head` row of `$releases` has no effects and so does not reach `noteApplied`.
    this.checkIfChanged();
    if (head.pending !== id) {
      if (head.kept[0] !== id) return { ok: false, reason: 'another deploy has taken over', again: false };
      if (this.inUse === id) return { ok: true };
      return { ok: false, reason: this.problem ?? 'it is switching', again: this.failure?.id !== id };
    }
    if (this.trial?.id !== id || this.trial.position < position)
      this.trial = { id, position, askedAtMs: performance.now() };
    this.check();
    return this.trial?.answer ?? notYet('it is still loading the release');
  }

  private readonly checkIfChanged = (): void => {
    if (this.state.head() !== this.seen) this.check();
  };

  /** Starts the next piece of work, unless one is running. */
  private check(): void {
    const before = this.seen;
    const head = (this.seen = this.state.head());
    if (head === null || this.options.closed.aborted) return;
    if (head.withdrawn !== before?.withdrawn) this.useSites();
    const wanted = head.kept[0] ?? null;
    if (this.failure?.id !== wanted) this.failure = null;
    if (this.failure === null)
      this.problem = wanted === this.inUse ? null : 'this node is loading the release in force';
    if (this.problem === null || this.failure !== null) for (const end of this.waiting) end();
    if (this.failure !== null && this.mayStepDown && this.options.isPrimary()) {
      this.mayStepDown = false;
      this.options.stepDown();
    }
    const work = this.isWorking ? null : this.nextWork(head, wanted);
    if (work === null) return;
    this.isWorking = true;
    void work.then(() => {
      this.isWorking = false;
      this.check();
    });
  }

  private nextWork(head: Head, wanted: string | null): Promise<unknown> | null {
    const [{ trial }, nowMs] = [this, performance.now()];
    if (trial?.id === head.pending && trial.answer === undefined && (wanted === this.inUse || this.failure !== null))
      return this.try(trial);
    // Do not retry a failed release while another is loaded on trial. The retry would displace the trial's process, and
    // the new release may be the fix.
    const mayLoad =
      this.failure === null || (trial?.source === undefined ? nowMs >= this.failure.retryAtMs : trial.id === wanted);
    if (wanted !== this.inUse && mayLoad) return this.switchTo(wanted, head);
    if (trial !== null && (trial.id !== head.pending || nowMs - trial.askedAtMs > trialMsMax)) {
      this.trial = null;
      return this.options.functions.stage(async () => ({ functions: undefined })).then(() => this.useSites());
    }
    const ids = head.pending === null ? head.kept : [...head.kept, head.pending];
    if (this.tidied === ids.join()) return null;
    this.tidied = ids.join();
    this.useSites();
    return this.files.removeOthers(ids).catch((error) => this.warn('cannot remove the files of old releases', error));
  }

  private async try(trial: Trial): Promise<void> {
    try {
      const source = await this.stage(trial.id);
      const edition = editionOf(source.functions ?? {})?.toString() ?? null;
      const schema = encodeSchemaExports('exports' in source ? source.exports : {});
      trial.answer = { ok: true, edition, schema, change: describeChange(this.options.functions.module, source) };
      trial.source = source;
      this.useSites();
    } catch (error) {
      trial.answer = { ok: false, reason: this.warn('a new release does not load', error), again: false };
    }
  }

  private async switchTo(id: string | null, head: Head): Promise<void> {
    const { functions, logger } = this.options;
    try {
      const tried = this.trial?.id === id ? this.trial.source : undefined;
      this.trial = null;
      // Unpack the release in force before the earlier releases, because the disk may not have space for all of them.
      const source = tried ?? (await this.stage(id));
      for (const [i, each] of head.kept.entries())
        await this.files
          .unpack(each, head.kept.slice(0, i))
          .catch((error) => this.warn('cannot unpack an earlier release', error));
      await functions.adopt(source);
      [this.inUse, this.failure] = [id, null];
      this.useSites();
      if (id !== null) logger.write('info', 'switched to a release', { release: shortId(id) });
    } catch (error) {
      if (this.options.closed.aborted) return;
      const count = this.failure?.count ?? 0;
      const retryAtMs = performance.now() + backoffMs(retryMs.min, count, { maxMs: retryMs.max });
      this.failure = { id, count: count + 1, retryAtMs };
      // Leave the module's error out of `problem`, which callers see, because it may hold a secret.
      this.problem = 'this node cannot load the release in force; see its log, then repair the host or deploy again';
      this.warn('the release in force does not load', error);
      this.inUse = undefined;
      // Unload the previous module, so that timers and started actions do not go on running replaced code.
      await functions.adopt({ functions: undefined });
      this.mayStepDown = true;
    }
  }

  private async stage(id: string | null): Promise<FunctionSource> {
    const { functions, configured } = this.options;
    if (id === null) return functions.stage(async () => configured);
    this.tidied = null;
    const { path, texts } = moduleOf(await this.files.unpack(id));
    return functions.stage(async (lifetime) => ({
      ...(await loadFunctions(path, texts, lifetime)),
      path,
      hash: shortId(id),
      lifetime,
    }));
  }

  /**
   * Chooses the releases whose site files are served. The one on trial is included last, because a page from a node
   * that has switched a moment earlier may ask for its scripts.
   */
  private useSites(): void {
    const { inUse, trial, seen: head, files, options } = this;
    if (typeof inUse !== 'string' || head === null) return options.useSites([]);
    const partOf = (id: string, ...modules: FunctionSource[]): SiteDirectory[] => {
      const hasEdition = modules.some(({ functions = {} }) => editionHas(functions, 'withdrawn-files'));
      return files.sitesOf([id]).map((site) => outlivingPart(site, withdrawalOf(head, id, hasEdition)));
    };
    const running = options.functions.module ?? { functions: undefined };
    options.useSites([
      ...files.sitesOf([inUse]),
      ...head.kept.flatMap((id) => (id === inUse ? [] : partOf(id, running))),
      ...(trial?.source !== undefined && trial.id === head.pending ? partOf(trial.id, running, trial.source) : []),
    ]);
  }

  /** Logs an error, and returns its text with the paths that the files have in the project. */
  private warn(message: string, error: unknown): string {
    const thrown = truncateUtf8(this.files.withProjectPaths(describeThrown(error).message), problemBytesMax);
    const problem = this.options.maskSecrets?.(thrown) ?? thrown;
    this.options.logger.write('warn', message, { code, problem });
    return problem;
  }
}
