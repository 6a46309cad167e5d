import { type Database, KimberliteError, type Migration } from '@kimberlite/client';
import { readCatalogue, refusalOf, type Stage, TenantMigration, type Work } from '@kimberlite/client/embedded';
import { migrateModule, type ModuleSchema } from './migrate-module.ts';
import { forecast, forecastRollback, type Releases } from './forecast.ts';
import { lastPasses, orderStages } from './order-stages.ts';
import { commandOf } from './planned-tables.ts';
import type { Misfit, Role } from './release-fit.ts';
import { phases } from './stage-timing.ts';

/** What a deploy or a rollback does to one tenant's tables. */
export interface TenantDeploy {
  readonly tenantId: number;
  /** The changes before and after the switch, and those that the migration leaves out or refuses. */
  readonly texts: Readonly<Record<'before' | 'after' | 'kept' | 'refused', readonly string[]>>;
  readonly refusal?: Error | undefined;
  readonly misfits: Readonly<Record<Role, readonly Misfit[]>>;
  /** The phases in which it has work. */
  readonly phases: ReadonlySet<number>;
  /**
   * Runs the tenant's changes of one phase. It calls `confirm` right before it destroys data, because a rollback may
   * have begun during a long backfill.
   */
  readonly run: (phase: number, confirm: () => Promise<void>) => Promise<Migration>;
  /** Returns descriptions of the changes that a failed `run` had already made. */
  readonly takeChanges: () => readonly string[];
  /** Runs all that remains in the migration's own order, where drops free space first. Absent if nothing is dropped. */
  readonly runDropsFirst?: ((confirm: () => Promise<void>) => Promise<Migration>) | undefined;
}

const unchanged = (tenantId: number): TenantDeploy => ({
  tenantId,
  texts: { before: [], after: [], kept: [], refused: [] },
  misfits: { outgoing: [], incoming: [] },
  phases: new Set(),
  run: async () => ({ changes: [], refused: [] }),
  takeChanges: () => [],
});

function nullIfNoTenant(error: unknown): null {
  if (error instanceof KimberliteError && error.code === 'TenantNotFound') return null;
  throw error;
}

function destroysData(work: Work): boolean {
  if (work.kind === 'backfill') return work.fill.overwrite === true;
  const command = commandOf(work);
  return command?.type === 'AlterTable' && command.drop !== undefined;
}

const confirming =
  (confirm: () => Promise<void>) =>
  async ({ works }: Stage): Promise<void> => {
    if (works.some(destroysData)) await confirm();
  };

/**
 * Whether a byte quota or the budget caused a problem. It matches the text, because a failure of background work has no
 * code. That text is stable, since it is part of the replicated state.
 */
export const lacksSpace = (problem: unknown): boolean =>
  /the (tenant|cluster) uses \d+ of \d+ bytes/.test(String(problem));

/**
 * Drops the indexes whose build failed for lack of space, because a migration refuses to go on while one of its indexes
 * has failed.
 */
async function dropIndexesThatLackedSpace(client: Database, migration: TenantMigration): Promise<void> {
  const { goal, catalogue } = await migration.survey();
  for (const { tenantId, index } of goal.wanted.flatMap(({ indexes }) => indexes)) {
    if (
      catalogue.indexes.some((row) => row['index'] === index && row['state'] === 'failed' && lacksSpace(row['problem']))
    )
      await client.exec({ type: 'DropIndex', tenantId, index });
  }
}

export async function planRollback(client: Database, tenantId: number, releases: Releases): Promise<TenantDeploy> {
  const catalogue = await readCatalogue({ database: client, tenantId, call: {} }).catch(nullIfNoTenant);
  return { ...unchanged(tenantId), ...(catalogue && { misfits: forecastRollback(releases, catalogue) }) };
}

export async function planDeploy(
  client: Database,
  tenantId: number,
  schema: ModuleSchema,
  releases: Releases,
): Promise<TenantDeploy> {
  const idle = unchanged(tenantId);
  const migration = new TenantMigration(client, tenantId, schema.tables, schema.options);
  const survey = await migration.survey().catch(nullIfNoTenant);
  if (survey === null) {
    const texts = { ...idle.texts, before: [`create tenant ${tenantId} and all its tables`] };
    return { ...idle, texts, phases: new Set([phases.add]), run: () => migrateModule(client, tenantId, schema) };
  }
  const { kept, refused } = survey.plan;
  if (refused.length > 0) return { ...idle, texts: { ...idle.texts, refused }, refusal: refusalOf(survey.plan) };
  const ordered = orderStages(survey);
  let passes = lastPasses(ordered);
  const runDropsFirst = async (confirm: () => Promise<void>): Promise<Migration> => {
    // Skip the remaining backfill passes, because the columns that they read will have been dropped.
    passes = [];
    await dropIndexesThatLackedSpace(client, migration);
    return migration.run(undefined, confirming(confirm));
  };
  const listed = (isAfter: boolean): string[] => [
    ...new Set(ordered.flatMap(({ stage, phase }) => ((phase === phases.afterSwitch) === isAfter ? stage.texts : []))),
  ];
  return {
    tenantId,
    texts: { before: listed(false), after: listed(true), kept, refused },
    misfits: forecast(releases, survey.catalogue, ordered),
    // `add` always runs, to wait for the indexes of an interrupted deploy. If there are any stages, `handOver` runs
    // too, to finish whatever remains before the switch.
    phases: new Set([phases.add, ...ordered.flatMap(({ phase }) => [phase, phases.handOver])]),
    run: (now, confirm) =>
      migration.run((current) => {
        if (now === phases.afterSwitch) return [...passes, ...current.plan.stages];
        return orderStages(current).flatMap(({ stage, phase }) => (phase <= now ? stage : []));
      }, confirming(confirm)),
    takeChanges: () => migration.takeChanges(),
    runDropsFirst: ordered.some(({ step }) => step?.drop ?? step?.dropIndexes) ? runDropsFirst : undefined,
  };
}
