import { randomBytes } from 'node:crypto';
import {
  abortMove,
  isOutgoing,
  type MoveFailure,
  type MoveOutcome,
  type MovePlan,
  type MoveStatus,
  moveTenant,
} from '@kimberlite/kernel';
import { CliFailure, type Endpoints, fail, reportOf, UsageFailure } from '@kimberlite/tooling';
import type { CheckName } from './checks.ts';
import { type MoveCluster, moveRecord, openCluster, tenantSize } from './move-cluster.ts';
import { type DriverOptions, MoveDriver, type MoveFigures } from './move-driver.ts';
import { checkMove, endpointsForClients, refuseDowngrade } from './preflight.ts';
import { TenantParts } from './tenant-parts.ts';
import { Throttle } from './throttle.ts';

export interface MoveOptions extends Pick<DriverOptions, 'tenantId' | 'reporter' | 'stop' | 'insist'> {
  /** `move` begins a move or continues the recorded one. `resume` only continues a recorded move. */
  readonly action: 'move' | 'resume' | 'abort';
  readonly source: Endpoints;
  /** The target's endpoints. @default the endpoints that the source has recorded */
  readonly to: readonly string[] | undefined;
  readonly loginAt: (urls: readonly string[]) => Endpoints;
  /** The endpoints to which the tenant's clients are redirected. @default `to` */
  readonly advertised: readonly string[] | undefined;
  readonly skipped: readonly CheckName[];
  readonly isTargetLost: boolean;
}

export interface MoveReport extends Readonly<MoveFigures> {
  readonly outcome: 'moved' | 'aborted';
  /** Where the tenant is now served. */
  readonly endpoints: readonly string[];
  readonly isCopyLeft?: true;
}

const fixes: Readonly<Record<MoveFailure, string>> = {
  'other-move': 'See `kimberlite tenant list`. Without --to, the command continues or aborts the recorded move.',
  rejected: 'Correct that and run the command again, or add --abort.',
  mismatch: 'The source still serves it. Add --abort, and report this with a `kimberlite sysdump` of both clusters.',
  busy: 'The source still serves it. Run the command again, closer to the clusters or after `kimberlite tenant freeze`.',
  undecided: 'See "A move is stuck" in deploy/runbook.md.',
};

/** Moves a tenant, or resumes or aborts its move. */
export async function runMove(options: MoveOptions): Promise<MoveReport> {
  const { tenantId, action } = options;
  const source = await openCluster('source', options.source);
  let target: MoveCluster | null = null;
  try {
    const found = await moveRecord(source.client, tenantId);
    const record = found !== null && isOutgoing(found) ? found : null;
    if (found?.phase === 'arriving' || (found?.phase === 'discarded' && action === 'abort'))
      throw fail(
        'NoMove',
        `This cluster is not the source of tenant ${tenantId}.`,
        `Pass --endpoints ${found.endpoints.join(',')}.`,
      );
    const to = options.to ?? record?.endpoints;
    if (to === undefined && action === 'move') throw new UsageFailure("Missing --to. Give it the target's endpoints.");
    if (to === undefined || (record === null && action === 'resume'))
      throw fail('NoMove', `Tenant ${tenantId} is not being moved from this cluster.`, 'See `kimberlite tenant list`.');
    refuseDowngrade(options.source, [...to, ...(options.advertised ?? [])]);
    target = await openTarget(options, to, record);
    if (target?.id === source.id)
      throw fail('SameCluster', `--endpoints and --to are both cluster ${source.id}.`, 'Give --to another cluster.');
    if (action === 'abort' && found === null && target !== null) await requireTenant(tenantId, source, target);
    const advertised = record?.endpoints ?? options.advertised ?? to;
    if (action !== 'abort' && options.advertised !== undefined && options.advertised.join() !== advertised.join())
      throw fail(
        'MoveConflict',
        `The move began with --advertise ${advertised.join(',')}.`,
        'Keep that, and afterwards run `kimberlite tenant redirect`.',
      );
    // Run the checks only if there is still data to copy. Once the source has released the tenant, nothing may delay
    // its activation at the target.
    const willCopy = record === null || (record.phase === 'leaving' && record.cluster === target?.id);
    if (action !== 'abort' && target !== null && willCopy)
      await checkMove({
        tenantId,
        source,
        target,
        advertised,
        skipped: options.skipped,
        signal: options.stop,
        reporter: options.reporter,
      });
    return await drive(options, source, target, {
      tenantId,
      move: randomBytes(16).toString('hex'),
      source: { cluster: source.id, endpoints: endpointsForClients(source) },
      target: { cluster: target?.id ?? record?.cluster ?? '', endpoints: advertised },
    });
  } catch (error) {
    throw error === options.stop.reason || (error instanceof Error && error.name === 'AbortError')
      ? fail('Interrupted', 'Interrupted.')
      : error;
  } finally {
    await Promise.all([source.client.close(), target?.client.close()]);
  }
}

/**
 * Throws if neither cluster knows the tenant, so that aborting with a mistyped id does not look like a success. Any
 * trace is enough, because a repeated abort may have only a copy left to delete.
 */
async function requireTenant(tenantId: number, source: MoveCluster, target: MoveCluster): Promise<void> {
  const found = [tenantSize(source, tenantId), tenantSize(target, tenantId), moveRecord(target.client, tenantId)];
  if ((await Promise.all(found)).every((each) => each === null))
    throw fail(
      'NoMove',
      `Tenant ${tenantId} is not on this cluster, and has no move.`,
      'See `kimberlite tenant list`.',
    );
}

/** Connects to the target cluster. Returns null if the move is being aborted and the target is not available. */
async function openTarget(
  options: MoveOptions,
  urls: readonly string[],
  record: MoveStatus | null,
): Promise<MoveCluster | null> {
  const isOptional = options.action === 'abort' && record !== null;
  try {
    const target = await openCluster('target', options.loginAt(urls));
    if (!isOptional || target.id === record.cluster || options.to !== undefined) return target;
    // Another cluster has taken over the recorded endpoints. It may be a restore of the target.
    const restored = await moveRecord(target.client, record.tenantId).finally(() => target.client.close());
    if (restored?.move === record.move && restored.phase === 'arrived')
      throw fail('TenantMoved', `A restore of the target serves tenant ${record.tenantId}.`, fixes.undecided);
  } catch (error) {
    // Go on without an optional target only if it is unreachable or the source has not yet released the tenant. A
    // target that refuses the token, for example, is still running.
    const { code, message } = reportOf(error);
    if (!isOptional || (code !== 'ConnectFailed' && record.phase !== 'leaving')) throw error;
    options.reporter.note(message);
  }
  return null;
}

/**
 * Checks the outcome of an abort against the target. The mover goes by the records of the move, which a restore or
 * `forget` may have removed although the target serves the tenant.
 */
async function checkAbort(
  { tenantId, reporter }: MoveOptions,
  source: MoveCluster,
  target: MoveCluster,
  outcome: MoveOutcome,
): Promise<MoveOutcome> {
  const isUndecided = outcome.type === 'failed' && outcome.reason === 'undecided';
  const isAborted = outcome.type === 'aborted' && outcome.isCopyLeft !== true;
  if (!(isUndecided || isAborted) || (await tenantSize(target, tenantId)) === null) return outcome;
  const serves = `The target already serves tenant ${tenantId}`;
  if (isUndecided) throw fail('TenantMoved', `${serves}, but has no record of this move.`, fixes.undecided);
  if ((await tenantSize(source, tenantId)) === null) return { type: 'moved' };
  if ((await moveRecord(target.client, tenantId))?.phase === 'arrived')
    throw fail(
      'TenantMoved',
      `${serves}, and this cluster has a copy too.`,
      'If this cluster was restored to before the switch, delete its copy, and point clients at the target.',
    );
  reporter.note(`The target serves a tenant ${tenantId} of its own, which no recorded move has brought there.`);
  return outcome;
}

async function drive(
  options: MoveOptions,
  source: MoveCluster,
  target: MoveCluster | null,
  plan: MovePlan,
): Promise<MoveReport> {
  const { action, isTargetLost } = options;
  const version = Math.min(source.version, target?.version ?? 0);
  const parts = new TenantParts(source.endpoints, source.id, plan.tenantId, version);
  const { usedBytes = 0, historyBytes = 0 } = (await tenantSize(source, plan.tenantId)) ?? {};
  const driver = new MoveDriver({
    ...options,
    parts,
    throttle: new Throttle(usedBytes + historyBytes),
    clients: { source: source.client, target: target?.client ?? null },
  });
  // A target that answers is not treated as lost, even if the operator has said so.
  const mover =
    action === 'abort' ? abortMove(plan, { isTargetLost: isTargetLost && target === null }) : moveTenant(plan);
  let outcome: MoveOutcome = await driver.run(mover);
  if (action === 'abort' && target !== null) outcome = await checkAbort(options, source, target, outcome);
  if (isTargetLost && outcome.type === 'failed' && outcome.reason === 'undecided')
    outcome = await driver.run(abortMove(plan, { isTargetLost }));
  if (outcome.type === 'failed') {
    const { reason, message } = outcome;
    throw new CliFailure(
      { code: 'MoveFailed', message: `The move stopped, because ${message}.`, reason },
      fixes[reason],
    );
  }
  const { type, ...rest } = outcome;
  return {
    outcome: type,
    endpoints: plan[type === 'moved' ? 'target' : 'source'].endpoints,
    ...rest,
    ...driver.figures,
  };
}
