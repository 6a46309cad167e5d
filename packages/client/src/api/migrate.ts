import { features, isInForce } from '@kimberlite/base';
import type { ClientCommand, Row } from '@kimberlite/language';
import { needsVersion, newestFeature } from '@kimberlite/wire/client';
import { deadlineOf, untilBuilt } from '../calls/await-build.ts';
import type { Executor } from '../calls/executor.ts';
import { internals } from '../calls/internals.ts';
import { type CallOptions, invalidOption } from '../driver/call-options.ts';
import { checkDefinition, type TableDefinition } from '../schema/define-table.ts';
import { type Entry, entryColumns, findEntry, fingerprintOf, logTable } from '../schema/migration-log.ts';
import { checkSteps, type MigrationStep } from '../schema/migration-steps.ts';
import { type Goal, planMigration } from '../schema/plan-migration.ts';
import type { Catalogue, Plan, Stage, Work } from '../schema/plan-types.ts';
import { wantedTables } from '../schema/wanted-tables.ts';
import { type ErrorCode, KimberliteError } from '../session/failure.ts';
import { versionInForce } from '../status/ask-version.ts';
import { untilAltered } from './alter-table.ts';
import type { Migrating } from './backfill.ts';
import { readEntry, StageRunner, toEntry } from './run-stage.ts';
import { Table } from './table.ts';

/** One table definition, a list of them, or an object of them, such as a module that exports only definitions. */
export type Schema = TableDefinition | readonly TableDefinition[] | Readonly<Record<string, TableDefinition>>;

/** Options for `Tenant.migrate`. `timeoutMs` applies to each call, and to each wait for an index or an alteration. */
export interface MigrateOptions extends CallOptions {
  /**
   * Returns the plan, including what would be refused, and changes nothing.
   * @default false
   */
  readonly dryRun?: boolean;
  /**
   * What to do if a table has a column that its definition lacks, or other signs of a newer version of the application:
   * a step that `steps` lacks, or a setting with which a migration has replaced the definition's. `'keep'` leaves them,
   * so that an older version can start after a newer one.
   * @default 'refuse'
   */
  readonly extraColumns?: 'refuse' | 'keep';
  /**
   * The changes that a definition cannot express, oldest first. Each runs once, and none on a table that this call
   * creates.
   */
  readonly steps?: readonly MigrationStep[];
  /**
   * A positive integer that you raise with each change of the schema. A table that a higher version has migrated is
   * left as it is, and a higher version may change a setting back.
   */
  readonly version?: number;
}

/** The result of `Tenant.migrate`. The texts are for people, and their wording can change. */
export interface Migration {
  /** The changes that this call made, or in a dry run would make. */
  readonly changes: readonly string[];
  /** The changes that `migrate` does not make, each with its remedy. Empty except in a dry run. */
  readonly refused: readonly string[];
  /**
   * The changes that were left out: those that would undo `alterTable` or a newer version, those of a column that the
   * definition can use as it is, and a dropped constraint that the rows no longer allow. Absent if there are none.
   */
  readonly kept?: readonly string[];
}

/** The errors which mean that another client has made the change first, perhaps differently, or is still making one. */
const overtaken: readonly ErrorCode[] = [
  'TableAlreadyExists',
  'ColumnAlreadyExists',
  'IndexAlreadyExists',
  'ConstraintAlreadyExists',
  'TableBusy',
  'PreconditionFailed',
  'RowNotFound',
];

/**
 * The most attempts at one stage. Losing a race to another client usually removes the stage from the plan, so many are
 * needed only if that client undoes changes.
 */
const attemptsPerStageMax = 16;

async function readAll({ database, tenantId, call }: Migrating, table: string, select?: string[]): Promise<Row[]> {
  const rows: Row[] = [];
  const found = new Table(database, tenantId, table).scan(select ? { select } : {}, { ...call, snapshot: false });
  for await (const row of found) rows.push(row as Row);
  return rows;
}

async function readReplaced(migrating: Migrating): Promise<Row[]> {
  try {
    return await readAll(migrating, '$tables', ['table', 'replaced']);
  } catch (error) {
    if (error instanceof KimberliteError && error.code === 'ColumnNotFound') return [];
    throw error;
  }
}

/**
 * Reads the system tables and the migration log. The log is read before and after them, because a plan needs both from
 * the same stage of a migration.
 */
export async function readCatalogue(migrating: Migrating): Promise<Catalogue> {
  const read = (table: string): Promise<Row[]> => readAll(migrating, table);
  const stageOf = (log: readonly Entry[]): string =>
    fingerprintOf(log.map(({ name, state, claim }) => [name, state, claim]));
  for (let before: string | undefined; ;) {
    const [tables, indexes, projections] = await Promise.all([read('$tables'), read('$indexes'), read('$projections')]);
    // Read the replaced settings after `tables`, so that they include every change that `tables` shows.
    const replaced = await readReplaced(migrating);
    if (!tables.some(({ table }) => table === logTable)) return { tables, indexes, projections, replaced, log: [] };
    const log = (await readAll(migrating, logTable, entryColumns)).map(toEntry);
    if (stageOf(log) === before) return { tables, indexes, projections, replaced, log };
    before = stageOf(log);
  }
}

const summaryOf = ({ stages, refused, kept }: Plan): Migration => ({
  changes: stages.flatMap(({ texts }) => texts),
  refused,
  ...(kept.length > 0 && { kept }),
});

export function refusalOf(whole: Plan): KimberliteError {
  const { changes, refused } = summaryOf(whole);
  const list = (title: string, lines: readonly string[]): string =>
    lines.length === 0 ? '' : [`\n${title}:`, ...lines].join('\n  - ');
  const plan = list('Refused', refused) + list('Not applied', changes);
  const message = `migrate: the schema needs changes that migrate does not make.${plan}`;
  return new KimberliteError({ ...invalidOption(message), details: { changes, refused } });
}

export function definitionsOf(schema: Schema): readonly TableDefinition[] {
  const isSingle =
    typeof schema !== 'object' || schema === null || ('name' in schema && typeof schema.name === 'string');
  return (isSingle ? [schema] : Object.values(schema)).map((each) =>
    checkDefinition(each as TableDefinition, 'migrate'),
  );
}

function checkOptions(options: MigrateOptions): void {
  const { dryRun = false, extraColumns = 'refuse', version = 1, steps, signal, timeoutMs, ...others } = options;
  const isValid = typeof dryRun === 'boolean' && (extraColumns === 'refuse' || extraColumns === 'keep');
  if (isValid && Number.isSafeInteger(version) && version > 0 && Object.keys(others).length === 0) return;
  const rule =
    "the options are dryRun (true or false), extraColumns ('refuse' or 'keep'), steps, version (a positive integer), timeoutMs and signal";
  throw new KimberliteError(invalidOption(`migrate: ${rule}`));
}

const needsConstraints = (work: Work): boolean =>
  work.kind === 'require' ||
  (work.kind === 'command' && newestFeature(work.command as ClientCommand)?.version === features.constraints);

/** Refuses the stages that the cluster is too old for, so that a migration does not stop halfway. */
async function withinVersion(database: Executor, plan: Plan): Promise<Plan> {
  const newer = plan.stages.filter(({ works }) => works.some(needsConstraints));
  const driver = newer.length === 0 ? undefined : internals.get(database)?.driver;
  // Skip the version request if the cluster accepts `types`, because it is then new enough for constraints too. The
  // request could also reach the wrong cluster if the tenant has moved.
  const endpoint = driver?.acceptsTypes ? null : driver?.look().connectedTo;
  const version = driver && endpoint ? await versionInForce(driver.access, endpoint) : null;
  if (version === null || isInForce('constraints', version)) return plan;
  const refused = newer.map(({ texts }) => `${texts.join(', ')}: ${needsVersion('it', features.constraints).message}`);
  const stages = plan.stages.filter((stage) => !newer.includes(stage));
  return { stages, refused: [...plan.refused, ...refused], kept: plan.kept };
}

/** Waits for the alterations of the wanted tables, whose outcome decides the plan. Returns whether there were any. */
async function awaitAlterations(
  { database, call }: Migrating,
  { wanted }: Goal,
  { tables }: Catalogue,
): Promise<boolean> {
  const busy = wanted.flatMap(({ create }) => {
    const since = tables.find(({ table }) => table === create.table)?.['alteringSince'] ?? null;
    return since === null ? [] : { create, position: Number(since) };
  });
  for (const { create, position } of busy) await untilAltered(database, create, position, call);
  return busy.length > 0;
}

/** Whether the cluster has refused the work for a reason that a retry would meet again. */
const isRefusal = (error: unknown): error is KimberliteError =>
  error instanceof KimberliteError &&
  (error.code === 'PermissionDenied' || (error.position !== null && !error.retryable));

/** Runs before each stage, and rejects to end the migration there. */
type StageGuard = (stage: Stage) => Promise<void>;

/** Applies the plans of one call, and collects what it has changed. */
class Migrator {
  readonly changes: string[] = [];
  /** The texts of the optional stages that were refused, with the reasons, by the stage's id. */
  readonly left = new Map<string, string>();
  private readonly migrating: Migrating;
  private readonly runner: StageRunner;
  private readonly attempts = new Map<string, number>();
  private readonly doneOnce = new Set<string>();

  constructor(migrating: Migrating) {
    this.migrating = migrating;
    this.runner = new StageRunner(migrating);
  }

  /**
   * Runs the stages in order. Returns false if the rest must be planned again: after losing a race to another client,
   * and after each stage that has an entry in the migration log.
   */
  async apply(stages: readonly Stage[], { log }: Catalogue, guard?: StageGuard): Promise<boolean> {
    for (const stage of stages) {
      const id = stage.onceAs ?? fingerprintOf(stage.entry ?? stage.works);
      if (this.left.has(id) || this.doneOnce.has(id)) continue;
      const attempts = (this.attempts.get(id) ?? 0) + 1;
      this.attempts.set(id, attempts);
      if (attempts > attemptsPerStageMax) {
        const message = `migrate: another client keeps undoing this change: ${stage.texts.join(', ')}; give all instances a version`;
        throw new KimberliteError({ ...invalidOption(message), code: 'Conflict' });
      }
      await guard?.(stage);
      try {
        if (await this.runner.run(stage, stage.entry && findEntry(log, stage.entry))) this.changes.push(...stage.texts);
        if (stage.onceAs !== undefined) this.doneOnce.add(id);
      } catch (error) {
        if (attempts < attemptsPerStageMax && (await this.hasLostRace(stage, error))) return false;
        if (stage.isOptional !== true || !isRefusal(error)) throw error;
        this.left.set(id, `${stage.texts.join(', ')}: ${error.code}: ${error.message}`);
      }
      if (stage.entry !== undefined) return false;
    }
    return true;
  }

  /**
   * Whether a stage failed because another client got there first. Any error counts if the migration log shows the step
   * as done, because that client's later steps may have changed the table in any way.
   */
  private async hasLostRace({ entry }: Stage, error: unknown): Promise<boolean> {
    if (error instanceof KimberliteError && (overtaken.includes(error.code) || this.runner.mayBeReplay)) return true;
    if (entry === undefined || (error instanceof KimberliteError && error.code === 'Timeout')) return false;
    const found = await readEntry(this.migrating, entry).catch(() => undefined);
    return found?.state === 'done';
  }
}

/** A plan, and what it was made from. */
export interface Survey {
  readonly goal: Goal;
  readonly catalogue: Catalogue;
  readonly plan: Plan;
}

const indexesCreatedBy = ({ works }: Stage): string[] =>
  works.flatMap((work) => (work.kind === 'command' && work.command.type === 'CreateIndex' ? work.command.index : []));

/**
 * Migrates one tenant. It needs no lock: a command that creates something fails if its target exists, and other work is
 * claimed in the migration log. A client that loses a race plans again, and so compares the winner's change with its
 * own definition.
 */
export class TenantMigration {
  private readonly goal: Goal;
  private readonly migrating: Migrating;
  private readonly migrator: Migrator;
  private readonly isDryRun: boolean;

  constructor(database: Executor, tenantId: number, schema: Schema, options: MigrateOptions) {
    checkOptions(options);
    const { dryRun, extraColumns, steps: given = [], version, ...call } = options;
    const wanted = wantedTables(tenantId, definitionsOf(schema));
    const steps = checkSteps(
      given,
      wanted.map(({ create }) => create.table),
    );
    this.goal = { tenantId, wanted, steps, version, keepsNewer: extraColumns === 'keep' };
    this.migrating = { database, tenantId, call };
    this.migrator = new Migrator(this.migrating);
    this.isDryRun = dryRun === true;
  }

  async survey(): Promise<Survey> {
    const { goal, migrating } = this;
    for (;;) {
      const catalogue = await readCatalogue(migrating);
      if (!this.isDryRun && (await awaitAlterations(migrating, goal, catalogue))) continue;
      return { goal, catalogue, plan: await withinVersion(migrating.database, planMigration(goal, catalogue)) };
    }
  }

  /** Applies the stages that `choose` takes from each plan. A deploy calls it once for each of its phases. */
  async run(choose = ({ plan }: Survey): readonly Stage[] => plan.stages, guard?: StageGuard): Promise<Migration> {
    const { migrator } = this;
    const { database, tenantId, call } = this.migrating;
    for (;;) {
      const survey = await this.survey();
      const { goal, catalogue, plan } = survey;
      if (this.isDryRun) return summaryOf(plan);
      if (plan.refused.length > 0) throw refusalOf(plan);
      const stages = choose(survey);
      if (!(await migrator.apply(stages, catalogue, guard))) continue;
      // Wait for every wanted index that is still building, even if another client created it.
      const ready = catalogue.indexes.filter(({ state }) => state === 'ready').map(({ index }) => index);
      const postponed = plan.stages.filter((stage) => !stages.includes(stage)).flatMap(indexesCreatedBy);
      const skipped = new Set([...ready, ...postponed]);
      const builds = goal.wanted.flatMap(({ indexes }) => indexes).filter(({ index }) => !skipped.has(index));
      for (const { index } of builds)
        await untilBuilt(database, { tenantId, kind: 'index', name: index }, call, deadlineOf(call));
      const kept = [...plan.kept, ...migrator.left.values()];
      return { ...summaryOf({ ...plan, kept }), changes: this.takeChanges() };
    }
  }

  /** Returns and clears the changes that were made but not yet reported, for example by a run that failed halfway. */
  takeChanges(): string[] {
    return this.migrator.changes.splice(0);
  }
}

export const migrate = async (
  database: Executor,
  tenantId: number,
  schema: Schema,
  options: MigrateOptions,
): Promise<Migration> => new TenantMigration(database, tenantId, schema, options).run();
