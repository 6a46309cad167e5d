import {
  type Catalogue,
  definitionsOf,
  droppedSince,
  nameAfter,
  type Step,
  type WantedTable,
  wantedTables,
  type Work,
} from '@kimberlite/client/embedded';
import {
  type ExportedSchema,
  type RecordedRename,
  recordedRenames,
  storedNames,
  type TableDefinition,
} from '@kimberlite/client/internal';
import type { ModuleSchema } from './migrate-module.ts';
import { droppedSources, type TimedStage } from './order-stages.ts';
import { commandOf, PlannedTables } from './planned-tables.ts';
import { type Binding, conflict, type Misfit, misfitsOf, missingColumn, type Role } from './release-fit.ts';
import { phases } from './stage-timing.ts';

// Simulates a deploy's schema changes without any I/O. It finds where the tables would not fit the old release before
// the switch, or the new release after it.

/** The tables and migration options that a release's module exports. */
export interface Defined extends ExportedSchema {
  readonly wanted: ReadonlyMap<string, WantedTable>;
}

export function definedBy({ tables: schema, options: { steps = [], version } }: ModuleSchema): Defined {
  const tables = definitionsOf(schema);
  const wanted = new Map(wantedTables(1, tables).map((each) => [each.create.table, each]));
  return { tables, wanted, version, steps: steps.map(({ name }) => name) };
}

/** A release whose definitions are unknown is taken to use the tables as they are. */
function definedAs({ shapes, indexes }: PlannedTables): Defined {
  const tables: TableDefinition[] = [];
  const wanted = new Map<string, WantedTable>();
  for (const [table, { columns, primaryKey, references, checks }] of shapes) {
    const listed = [...columns.values()].map((column) => ({ ...column, values: column.values ?? undefined }));
    const create = {
      table,
      primaryKey,
      columns: listed,
      references: Object.fromEntries(references),
      checks: Object.fromEntries(checks),
    };
    const own = [...indexes.values()].filter((index) => index.table === table);
    wanted.set(table, { create, indexes: own } as unknown as WantedTable);
    const types = Object.fromEntries(listed.map(({ name, type }) => [name, type]));
    tables.push({ name: table, columns: types, primaryKey, indexes: {} });
  }
  return { tables, wanted, steps: [] };
}

export interface Releases {
  /** The definitions of the release that is being replaced. Null if the nodes run no module. */
  readonly outgoing: Defined | 'unknown' | null;
  readonly incoming: Defined;
  /** Whether every node lets code reach a renamed column by its former name. */
  readonly hasFormerNames: boolean;
}

const wrongColumn = (table: string, column: string, reason: string): Misfit =>
  conflict(`would take another column for ${table}.${column}, because ${reason}`);
const sameVersion = 'the release that renames it does not raise `migration.version`';

/** The tables as the releases see them while the stages are applied. */
class Rehearsal {
  readonly tables: PlannedTables;
  private readonly releases: Releases;
  private readonly log: Catalogue['log'];
  /**
   * The work that has been applied. A step also lists the work that was started early for it, which must not be applied
   * twice.
   */
  private readonly applied = new Set<Work>();
  private readonly renames = new Map<string, readonly RecordedRename[]>();

  constructor(releases: Releases, catalogue: Catalogue) {
    this.tables = new PlannedTables(catalogue);
    this.releases = releases;
    this.log = catalogue.log;
  }

  apply({ stage, step }: TimedStage): void {
    for (const work of stage.works) {
      if (!this.applied.has(work)) this.tables.apply(work);
      this.applied.add(work);
    }
    if (step?.rename === undefined) return;
    const { version } = this.releases.incoming;
    const others = this.renamesOf(step.table).filter((each) => each.step !== step.name);
    this.renames.set(step.table, [...others, { step: step.name, names: step.rename, isDone: true, version }]);
  }

  /** Maps a release's column names in this table to the stored names, following renames as the nodes do. */
  bind(release: Defined, table: string): Binding {
    const definition = release.tables.find(({ name }) => name === table) as TableDefinition;
    const stored = this.tables.shapes.get(table)?.columns ?? new Map();
    const names = storedNames(this.releases.hasFormerNames ? this.renamesOf(table) : [], stored, definition, release);
    return new Map(Object.keys(definition.columns).map((name) => [name, names.get(name) ?? name]));
  }

  misfits(release: Defined, role: Role): Misfit[] {
    return [...release.wanted].flatMap(([table, wanted]) => [
      ...misfitsOf(wanted, this.bind(release, table), this.tables, role),
    ]);
  }

  has(table: string, column: string): boolean {
    return this.tables.shapes.get(table)?.columns.has(column) === true;
  }

  /**
   * Finds the columns that these later steps rename, and that the release could then no longer reach by their former
   * names.
   */
  *misdirected(release: Defined, steps: readonly Step[]): Iterable<Misfit> {
    if (!this.releases.hasFormerNames) return;
    for (const { table, rename = {} } of steps) {
      const own = steps.filter((step) => step.table === table);
      const binding = release.wanted.has(table) ? this.bind(release, table) : undefined;
      for (const name of Object.keys(rename)) {
        const reached = binding === undefined ? name : binding.get(name);
        if (reached === undefined || reached === nameAfter(own, name)) continue;
        if (this.has(table, reached))
          yield wrongColumn(table, name, binding ? sameVersion : 'it does not export that table');
        else if (binding === undefined)
          yield {
            text: `does not export ${table}, so only calls with a definition find its column ${name}`,
            isConflict: false,
          };
      }
    }
  }

  /**
   * Finds conflicts where the nodes would take the release for an older one. Without `migration.version`, a release
   * that has removed the steps which swapped two columns looks like a release from before the swap.
   */
  *takenForOlder(release: Defined): Iterable<Misfit> {
    if (release.version !== undefined) return;
    for (const table of release.wanted.keys())
      for (const [name, stored] of this.bind(release, table)) {
        if (name === stored || !this.has(table, name)) continue;
        const fix = 'unless it is older than that step, list the step or set `migration.version`';
        yield conflict(`lacks a rename step, and would use ${table}.${stored} as its column ${name}; ${fix}`);
      }
  }

  renamesOf(table: string): readonly RecordedRename[] {
    return this.renames.get(table) ?? recordedRenames(this.log, table);
  }
}

/**
 * Finds conflicts between a backfill and the outgoing release. The backfill visits each row once, so it misses what
 * that release writes afterwards.
 */
function* missedWrites(timed: TimedStage, later: readonly TimedStage[], binding: Binding): Iterable<Misfit> {
  const { table, backfill = {}, overwrite } = timed.step ?? {};
  const known = new Set(binding.values());
  for (const target of Object.keys(backfill)) {
    if (known.has(target) && overwrite)
      yield conflict(`still uses ${table}.${target} while its values are overwritten`);
    for (const source of known.has(target) ? [] : droppedSources(timed, later))
      if (known.has(source)) yield conflict(`may update ${table}.${source} too late for the backfill of ${target}`);
  }
}

/**
 * Updates a map from a release's column names to stored names for one stage: it follows the stage's renames, and
 * removes the columns that it drops.
 */
const followed = (binding: Binding, { stage }: TimedStage): Binding =>
  stage.works.map(commandOf).reduce((before, command) => {
    if (command?.type !== 'AlterTable') return before;
    const renamed = new Map(Object.entries(command.rename ?? {}));
    const kept = [...before].filter(([, stored]) => !command.drop?.includes(stored));
    return new Map(kept.map(([name, stored]) => [name, renamed.get(stored) ?? stored]));
  }, binding);

function tableOf({ stage, step }: TimedStage): string {
  const command = stage.works.map(commandOf).at(-1);
  return step?.table ?? (command && 'table' in command ? String(command.table) : '');
}

const noRelease: Defined = { tables: [], steps: [], wanted: new Map() };
const exportsOf = ({ outgoing }: Releases): Defined => (outgoing === 'unknown' ? noRelease : (outgoing ?? noRelease));
const textsOf = (misfits: readonly Misfit[]): Set<string> => new Set(misfits.map(({ text }) => text));

/**
 * Applies the stages in order, and collects what each release could not do. A problem that exists already is not a
 * conflict, so that it cannot block the deploy that fixes it.
 */
function rehearse(releases: Releases, rehearsal: Rehearsal, ordered: readonly TimedStage[]): Record<Role, Misfit[]> {
  const running = releases.outgoing === 'unknown' ? definedAs(rehearsal.tables) : (releases.outgoing ?? noRelease);
  const present = textsOf(rehearsal.misfits(running, 'incoming'));
  const data = new Map([...running.wanted.keys()].map((table) => [table, rehearsal.bind(running, table)]));
  const outgoing: Misfit[] = [];
  for (const [i, timed] of ordered.entries()) {
    rehearsal.apply(timed);
    const table = tableOf(timed);
    const [wanted, before] = [running.wanted.get(table), data.get(table)];
    if (wanted === undefined || before === undefined || timed.phase === phases.afterSwitch) continue;
    const after = followed(before, timed);
    data.set(table, after);
    const reached = new Map([...rehearsal.bind(running, table)].filter(([name, stored]) => after.get(name) === stored));
    outgoing.push(
      ...misfitsOf(wanted, reached, rehearsal.tables, 'outgoing'),
      ...missedWrites(timed, ordered.slice(i), after),
    );
  }
  const incoming = rehearsal.misfits(releases.incoming, 'incoming').flatMap((misfit) => {
    if (!present.has(misfit.text)) return misfit;
    return misfit.isConflict ? { ...misfit, isConflict: false } : [];
  });
  return { outgoing: outgoing.filter(({ text }) => !present.has(text)), incoming };
}

/**
 * Whether the nodes can tell if a release was written before or after a column rename. They cannot if the release lacks
 * the table, or its `migration.version` equals `renamedIn`, the version that made the rename.
 */
const isKnownAge = ({ wanted, version }: Defined, table: string, renamedIn: number | undefined): boolean =>
  wanted.has(table) && (version === undefined || version !== renamedIn);

export function forecast(
  releases: Releases,
  catalogue: Catalogue,
  ordered: readonly TimedStage[],
): Record<Role, Misfit[]> {
  const rehearsal = new Rehearsal(releases, catalogue);
  const running = exportsOf(releases);
  const present = textsOf([...rehearsal.takenForOlder(running)]);
  const { outgoing, incoming } = rehearse(releases, rehearsal, ordered);
  const unclear = ordered.flatMap(({ step }) =>
    step?.rename && !isKnownAge(running, step.table, releases.incoming.version) ? step : [],
  );
  if (releases.outgoing !== null) outgoing.push(...rehearsal.misdirected(running, unclear));
  incoming.push(...[...rehearsal.takenForOlder(releases.incoming)].filter(({ text }) => !present.has(text)));
  return { outgoing, incoming };
}

export function forecastRollback(releases: Releases, catalogue: Catalogue): Record<Role, Misfit[]> {
  const rehearsal = new Rehearsal(releases, catalogue);
  const { incoming } = rehearse(releases, rehearsal, []);
  const earlier = releases.incoming;
  const newerSteps = exportsOf(releases).steps.filter((name) => !earlier.steps.includes(name));
  const unclear = [...rehearsal.tables.shapes.keys()].flatMap((table): Step[] => {
    const renames = rehearsal.renamesOf(table).filter(({ isDone }) => isDone);
    const first = renames.findIndex(({ step }) => newerSteps.includes(step));
    if (first === -1 || isKnownAge(earlier, table, renames[first]?.version)) return [];
    return renames.slice(first).map(({ step, names }) => ({ name: step, table, rename: names }));
  });
  incoming.push(...rehearsal.misdirected(earlier, unclear));
  const found = textsOf(incoming);
  const replaced = releases.incoming.tables.flatMap(({ name, columns }) =>
    droppedSince(catalogue.log, releases.incoming, name, Object.keys(columns), newerSteps).map((column) =>
      missingColumn(name, column),
    ),
  );
  return { outgoing: [], incoming: [...incoming, ...replaced.filter(({ text }) => !found.has(text))] };
}
