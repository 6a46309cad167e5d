import type { Stage, Step, Survey, Work } from '@kimberlite/client/embedded';
import { columnsMax, constraintsPerTableMax, indexesPerTableMax } from '@kimberlite/kernel';
import { commandOf, PlannedTables } from './planned-tables.ts';
import { aspects, commandTiming, fillTiming, phases, stepTiming, type Timing } from './stage-timing.ts';

// Assigns the stages of a migration's plan to the phases of a deploy, without any I/O. The reordered stages leave the
// same tables as the plan's original order would.

export interface TimedStage {
  readonly stage: Stage;
  readonly step?: Step | undefined;
  phase: number;
  /** Set if the stage does part of a later step early. The step itself then finds less to do. */
  readonly isHeadStart?: true;
}

type Ordering = TimedStage & Omit<Timing, 'phase'>;
type Backfill = Extract<Work, { kind: 'backfill' }>;

const readsRows = ({ backfill = {} }: Step): boolean =>
  Object.values(backfill).some((value) => typeof value === 'function');

const isPresent = (column: string) => ({ not: { [column]: null } });

/** An extra pass of a backfill, over the rows that match `conditions`. It is not recorded in the migration log. */
function passOf(work: Backfill, texts: string[], onceAs: string, conditions: readonly object[]): Stage {
  const where = { and: [work.fill.where ?? {}, ...conditions] } as NonNullable<Step['where']>;
  return { texts, onceAs, works: [conditions.length === 0 ? work : { ...work, fill: { ...work.fill, where } }] };
}

/**
 * The part of a step that can run early. A backfill adds and fills its columns early, so that the release in force is
 * unaffected if the backfill or a unique index on those columns fails. The step itself runs late, fills the rows that
 * were written meanwhile, and only then makes the columns required.
 */
function headStart(
  step: Step,
  work: Work,
  text: string,
  tables: PlannedTables,
  earlier: readonly Ordering[],
): Ordering[] {
  if (work.kind === 'command')
    return [
      { stage: { texts: [text], works: [work] }, step, isHeadStart: true, ...commandTiming(commandOf(work), tables) },
    ];
  if (work.kind === 'require' || step.overwrite === true) return [];
  // The early pass skips rows that still lack a column which an earlier step makes required, because the backfill's
  // function may read that column.
  const required = earlier
    .flatMap(({ stage }) => stage.works)
    .flatMap((each) => (each.kind === 'require' && each.table.name === step.table ? each.column : []))
    .filter((column) => work.table.columns.has(column));
  const stage = passOf(work, [text], `early ${step.name}`, required.map(isPresent));
  return [{ stage, step, isHeadStart: true, ...fillTiming(step, tables) }];
}

/** The tables that would exceed a limit if they got all their additions before any drop. */
function crowdedTables({ catalogue, plan }: Survey): string[] {
  const tables = new PlannedTables(catalogue);
  for (const work of plan.stages.flatMap(({ works }) => works)) {
    const command = commandOf(work);
    const adds =
      command?.type === 'AlterTable' && (command.add ?? command.addChecks ?? command.addReferences ?? command.rename);
    if (adds || command?.type === 'CreateIndex') tables.apply(work);
  }
  return [...tables.shapes].flatMap(([table, { columns, checks, references }]) =>
    columns.size > columnsMax ||
    Math.max(checks.size, references.size) > constraintsPerTableMax ||
    tables.indexesOf(table).length > indexesPerTableMax
      ? table
      : [],
  );
}

/**
 * Adjusts the stages' phases so that none runs before a stage that it depends on. The prerequisite first moves to an
 * earlier phase, as far as its `earliest` allows. If that is not enough, the dependent stage moves to a later phase.
 */
function settle(list: readonly Ordering[], alwaysNeeded: readonly string[]): void {
  const changers = new Map<string, Ordering[]>();
  const links = list.flatMap((later) => {
    const found = [...later.needs, ...alwaysNeeded].flatMap((key) => changers.get(key) ?? []);
    for (const key of later.changes) changers.set(key, [...(changers.get(key) ?? []), later]);
    return found.map((earlier) => ({ earlier, later }));
  });
  for (const { earlier, later } of links.toReversed())
    earlier.phase = Math.min(earlier.phase, Math.max(later.phase, earlier.earliest ?? earlier.phase));
  for (const { earlier, later } of links) later.phase = Math.max(later.phase, earlier.phase);
}

/**
 * Makes the required columns that a step drops nullable. They are dropped only after the switch, when the new release
 * already inserts rows without them.
 */
function loosenings({ table, drop = [] }: Step, tenantId: number, { shapes }: PlannedTables): Stage[] {
  return drop.flatMap((name) => {
    const column = shapes.get(table)?.columns.get(name);
    if (column === undefined || column.nullable || column.default !== null || column.generated !== null) return [];
    const command = { type: 'AlterTable', tenantId, table, change: { [name]: { nullable: true } } } as const;
    return {
      texts: [`make column ${table}.${name} nullable until it is dropped`],
      works: [{ kind: 'command', command }],
    };
  });
}

/** The stages of a plan in the order in which a deploy runs them. */
export function orderStages(survey: Survey): TimedStage[] {
  const { goal, catalogue, plan } = survey;
  const tables = new PlannedTables(catalogue);
  const list: Ordering[] = [];
  const loosened = new Map<Stage, Stage[]>();
  for (const stage of plan.stages) {
    const step = goal.steps.find(({ name }) => stage.entry?.kind === 'step' && stage.entry.name === name);
    const timing = step ? stepTiming(step, tables) : commandTiming(commandOf(stage.works.at(-1) as Work), tables);
    if (step?.drop) loosened.set(stage, loosenings(step, goal.tenantId, tables));
    for (const [i, work] of stage.works.entries()) {
      if (step?.backfill ?? step?.require) list.push(...headStart(step, work, stage.texts[i] ?? '', tables, list));
      tables.apply(work);
    }
    list.push({ stage, step, ...timing });
  }
  // Find the backfills that read a column which is later dropped. They run late, because a value that is computed early
  // misses later writes to that column.
  const replacing = new Set(
    list.flatMap((each, i) => (droppedSources(each, list.slice(i)).length > 0 ? each.step : [])),
  );
  for (const [i, each] of list.entries()) {
    if (each.isHeadStart && replacing.has(each.step))
      list[i] = { ...each, phase: phases.convert, earliest: each.earliest ?? each.phase };
  }
  settle(
    list,
    crowdedTables(survey).flatMap((table) => aspects(table, 'space')),
  );
  const extra = list.flatMap(({ stage, phase }) => (phase === phases.afterSwitch ? (loosened.get(stage) ?? []) : []));
  return [
    ...list.filter(({ isHeadStart, phase }) => !isHeadStart || phase < phases.convert),
    ...extra.map((stage) => ({ stage, phase: phases.handOver })),
  ].sort((a, b) => a.phase - b.phase);
}

/** The columns that a stage's backfill functions may read, and that one of the `later` stages drops. */
export function droppedSources({ stage, step }: TimedStage, later: readonly TimedStage[]): string[] {
  const work = stage.works.find((each) => each.kind === 'backfill');
  if (step === undefined || work === undefined || !readsRows(step)) return [];
  const dropped = later.flatMap((each) => (each.step?.table === step.table ? (each.step.drop ?? []) : []));
  return dropped.filter((name) => work.table.columns.has(name));
}

/**
 * The final backfill passes, for rows that the old release inserted between a backfill and the switch to the new
 * release. They run before the columns that they read are dropped.
 */
export function lastPasses(ordered: readonly TimedStage[]): Stage[] {
  return ordered.flatMap((timed, i) => {
    const { stage, step, isHeadStart } = timed;
    const later = ordered.slice(i).filter((each) => each.step?.table === step?.table);
    const sources = droppedSources(timed, later);
    const isReshaped = later.some(
      (each) => each.phase < phases.afterSwitch && (each.step?.rename ?? each.step?.convert ?? each.step?.drop),
    );
    if (isHeadStart || sources.length === 0 || step?.overwrite === true || isReshaped) return [];
    const work = stage.works.find((each) => each.kind === 'backfill') as Backfill;
    // Fill only the previous release's rows. The new release omits the source columns, so its rows have null in those
    // without a default.
    const telling = sources.filter((name) => work.table.columns.get(name)?.default === null);
    return passOf(work, [], `last ${work.fill.name}`, [
      { or: (telling.length > 0 ? telling : sources).map(isPresent) },
    ]);
  });
}
