import { setTimeout as sleep } from 'node:timers/promises';
import { withTls } from '@kimberlite/base';
import {
  type AnsweredRow,
  CliFailure,
  type Endpoints,
  fail,
  isAccessCode,
  type StatusDocument,
  statusOf,
} from '@kimberlite/tooling';
import { SourceError, type SourceNode } from './node-requests.ts';

const retryMs = 250;
/**
 * If some nodes have trimmed the requested data, how long to wait for an unavailable node that may still have it. It
 * covers a view change.
 */
const trimmedWaitMs = 3000;

/** No node that answers has the requested ops or checkpoint any more. */
export class Trimmed extends Error {
  override readonly name = 'Trimmed';
}

interface Failure {
  readonly code: SourceError['code'];
  readonly text: string;
}

export interface SourcesOptions {
  readonly endpoints: Endpoints;
  /** The cluster and last op of the archive so far, if it has begun. */
  readonly archived: () => { readonly cluster: string; readonly op: number } | null;
  /** Called if the cluster's log ends before the archive's. */
  readonly onShorterLog?: () => void;
  /** Called after each round in which no node could serve. It may throw to give up. */
  readonly onStuck: (reasons: string, forMs: number) => void;
}

const otherHistory = (detail: string): CliFailure =>
  fail(
    'OtherHistory',
    `The cluster has this archive's cluster id, but its log does not continue the archive:\n${detail}`,
    'Check --endpoints. If the cluster was formatted again or lost data, keep this archive and use a new directory.',
  );

function expectCluster(archived: string, found: string): void {
  if (archived === found) return;
  const fix = 'Check --endpoints. A restored cluster needs a new directory.';
  throw fail('WrongCluster', `The archive is of cluster ${archived}, but the nodes are of cluster ${found}.`, fix);
}

const answered = ({ replicas }: StatusDocument): AnsweredRow[] => replicas.filter((row) => row.reachable);

/** Throws if the failures of all nodes show that retrying is pointless. */
function expectTemporary(failures: readonly Failure[], forMs: number): void {
  const reasons = failures.map(({ text }) => text).join('\n');
  const all = (test: (code: Failure['code']) => boolean): boolean => failures.every(({ code }) => test(code));
  const code = failures[0]?.code;
  if (isAccessCode(code) && all(isAccessCode)) {
    throw fail(
      code,
      `Every node refused the request:\n${reasons}`,
      code === 'Unauthenticated'
        ? 'Put a valid admin token for all tenants into the token file, and run it again.'
        : 'Under authentication it needs an admin token for all tenants.',
    );
  }
  if (all((each) => each === 'OldRelease')) {
    const fix = "Upgrade the nodes, or run `kimberlite backup DIR OUT` on a node's machine.";
    throw fail('UpgradeNeeded', `No node can send a backup:\n${reasons}`, fix);
  }
  if (all((each) => each === 'OtherHistory')) throw otherHistory(reasons);
  const has = (wanted: Failure['code']): boolean => failures.some((each) => each.code === wanted);
  if (has('Trimmed') && (!has('Unavailable') || forMs >= trimmedWaitMs)) throw new Trimmed(reasons);
}

/** The nodes of one cluster, and the choice among them. */
export class Sources {
  private readonly options: SourcesOptions;
  private status: StatusDocument | null = null;
  private problem = '';
  /**
   * For each replica, the value of `failures` at its last failure. Of the replicas that have failed, the one that
   * failed longest ago is tried first.
   */
  private readonly failedAt = new Map<number, number>();
  private failures = 0;

  constructor(options: SourcesOptions) {
    this.options = options;
  }

  /** The nodes that last answered. Backups come first, to spare the primary. */
  get nodes(): readonly SourceNode[] {
    const { endpoints } = this.options;
    const rank = ({ replica, role }: AnsweredRow): number =>
      this.failedAt.get(replica) ?? (role === 'primary' ? 0 : -1);
    return (this.status === null ? [] : answered(this.status))
      .sort((a, b) => rank(a) - rank(b))
      .flatMap(({ replica, cluster, adminUrl }) =>
        adminUrl === null
          ? []
          : { replica, cluster, endpoints, adminUrl: endpoints.tls === undefined ? adminUrl : withTls(adminUrl) },
      );
  }

  /** The members that did not answer the last `refresh`. */
  get unreachable(): readonly number[] {
    return this.status?.replicas.flatMap(({ reachable, replica }) => (reachable ? [] : replica)) ?? [];
  }

  /** The primary at the last `refresh`. */
  get primary(): number | null {
    return this.status?.primary ?? null;
  }

  /** The primary's commit number at the last `refresh`, or null if no primary has a quorum and is caught up. */
  get commit(): number | null {
    const { status } = this;
    const primary = status && answered(status).find(({ replica }) => replica === status.primary);
    return primary && status.hasQuorum && primary.health?.isCaughtUp !== false ? primary.commit : null;
  }

  /** Asks the endpoints for the current members. Rejects if none answers, or they are not the archive's cluster. */
  async connect(): Promise<void> {
    const archived = this.options.archived();
    const status = await statusOf(this.options.endpoints);
    const head = Math.max(...answered(status).map(({ op }) => op));
    if (archived !== null) expectCluster(archived.cluster, status.cluster);
    if (archived !== null && status.canCommit && head < archived.op) {
      this.options.onShorterLog?.();
      throw otherHistory(`its log ends at op ${head}, and the archive at op ${archived.op}`);
    }
    this.status = status;
    this.problem = '';
  }

  /** Like `connect`, but keeps the known nodes if no endpoint answers. */
  async refresh(): Promise<void> {
    try {
      await this.connect();
    } catch (error) {
      if (!(error instanceof CliFailure) || error.report.code !== 'ConnectFailed') throw error;
      this.problem = error.message.split('\n').slice(0, -1).join('\n');
    }
  }

  /**
   * Runs `work` on one node after another until it succeeds. `progress` counts what the work has achieved. When that
   * count changes, earlier failures are forgotten, because they concerned data that is no longer being requested.
   */
  async use<T>(signal: AbortSignal, work: (node: SourceNode) => Promise<T>, progress = (): number => 0): Promise<T> {
    let stuckAtMs: number | null = null;
    for (;;) {
      const before = progress();
      const failures: Failure[] = [];
      for (const node of this.nodes) {
        try {
          return await work(node);
        } catch (error) {
          signal.throwIfAborted();
          if (!(error instanceof SourceError)) throw error;
          this.failedAt.set(node.replica, ++this.failures);
          failures.push({ code: error.code, text: `replica ${node.replica} at ${node.adminUrl}: ${error.message}` });
          if (progress() !== before) break;
        }
      }
      if (progress() !== before) stuckAtMs = null;
      else {
        stuckAtMs ??= performance.now();
        await this.afterFailedRound(failures, performance.now() - stuckAtMs, signal);
      }
    }
  }

  private async afterFailedRound(failures: readonly Failure[], forMs: number, signal: AbortSignal): Promise<void> {
    if (failures.length > 0) expectTemporary(failures, forMs);
    this.options.onStuck(failures.map(({ text }) => text).join('\n') || this.problem, forMs);
    await sleep(retryMs, undefined, { signal });
    await this.refresh();
  }
}
