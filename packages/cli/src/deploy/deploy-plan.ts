import type { Database } from '@kimberlite/client';
import { scheduleCrons } from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';
import { type ModuleSchema, schemaOf } from './migrate-module.ts';
import { type Defined, definedBy, type Releases } from './forecast.ts';
import { phases } from './stage-timing.ts';
import { lacksSpace, planDeploy, planRollback, type TenantDeploy } from './tenant-deploy.ts';

type Exports = Readonly<Record<string, unknown>>;

export interface PlanOptions {
  readonly client: Database;
  readonly tenants: readonly number[];
  /** The exports of the release that is to be in force. */
  readonly incoming: Exports;
  /** The exports of the module that the nodes run now, or null if they run none. */
  readonly outgoing: Exports | null;
  readonly hasFormerNames: boolean;
  readonly isRollback: boolean;
  /**
   * Whether to refuse a deploy whose schema changes would break the old or the new release while it serves. True if the
   * module declares an edition and `--force` is not given.
   */
  readonly stopsAtConflict: boolean;
  /**
   * Whether a tenant that runs out of space may run the migration's drops early, while the old release still serves.
   * True if the module declares no edition.
   */
  readonly mayDropEarly?: boolean;
}

/** What `--dry-run` prints. Each line begins with the tenants that it applies to. */
export type PlanSummary = Readonly<Record<keyof TenantDeploy['texts'] | 'conflicts' | 'warnings', readonly string[]>>;

/** The most tenant ids that one line of the plan lists. */
const tenantsShownMax = 5;

const moduleSchema = (exports: Exports): ModuleSchema =>
  schemaOf({ exports: { ...exports, tables: exports['tables'] ?? [] } });

/**
 * A module's definitions, or undefined if they are invalid. A module that was never migrated may export anything as
 * `tables` and `migration`, which must not block replacing it or rolling back to it.
 */
function tryDefined(exports: Exports): Defined | undefined {
  try {
    return definedBy(schemaOf({ exports }));
  } catch {
    return undefined;
  }
}

/** One line for each different text, because most tenants have the same plan. */
function byText(tenants: readonly TenantDeploy[], textsOf: (tenant: TenantDeploy) => readonly string[]): string[] {
  const found = new Map<string, Set<number>>();
  for (const tenant of tenants)
    for (const text of textsOf(tenant)) found.set(text, (found.get(text) ?? new Set<number>()).add(tenant.tenantId));
  return [...found].map(([text, ids]) => {
    const more = ids.size > tenantsShownMax ? ` and ${ids.size - tenantsShownMax} more` : '';
    return `Tenant${ids.size > 1 ? 's' : ''} ${[...ids].slice(0, tenantsShownMax).join(', ')}${more}: ${text}`;
  });
}

/**
 * The changes that a deploy or rollback makes to all its tenants, before and after the nodes switch to the new release.
 */
export class DeployPlan {
  private readonly options: PlanOptions;
  private readonly tenants: readonly TenantDeploy[];

  private constructor(options: PlanOptions, tenants: readonly TenantDeploy[]) {
    this.options = options;
    this.tenants = tenants;
  }

  /** Reads the tenants' schemas and computes the plan, without changing anything. */
  static async read(options: PlanOptions): Promise<DeployPlan> {
    const { client, incoming, outgoing, hasFormerNames, isRollback } = options;
    const schema = moduleSchema(incoming);
    const releases: Releases = {
      outgoing: outgoing && (tryDefined(outgoing) ?? 'unknown'),
      incoming: tryDefined(incoming) ?? definedBy(moduleSchema({})),
      hasFormerNames,
    };
    const tenants: TenantDeploy[] = [];
    for (const id of new Set(options.tenants))
      tenants.push(await (isRollback ? planRollback(client, id, releases) : planDeploy(client, id, schema, releases)));
    return new DeployPlan(options, tenants);
  }

  /** Why the command must not begin. */
  get obstacle(): Error | undefined {
    const refusal = this.tenants.find((tenant) => tenant.refusal !== undefined)?.refusal;
    const conflicts = this.misfits(true);
    if (refusal !== undefined || !this.options.stopsAtConflict || conflicts.length === 0) return refusal;
    const fix = this.options.isRollback
      ? 'Deploy code that fits the tables'
      : 'Spread the change over two releases, of which the first works with the tables both before and after it';
    const problem = ['The tables cannot fit both releases.', ...conflicts].join('\n  - ');
    return fail('ReleasesConflict', problem, `${fix}, or pass --force to accept this.`);
  }

  async summary(): Promise<PlanSummary> {
    const { client, incoming } = this.options;
    const jobs = new Map<number, string[]>();
    for (const { tenantId } of this.tenants)
      jobs.set(tenantId, await scheduleCrons(client, tenantId, incoming['crons'], { dryRun: true }));
    return {
      before: byText(this.tenants, ({ texts }) => texts.before),
      after: byText(this.tenants, ({ tenantId, texts }) => [...(jobs.get(tenantId) ?? []), ...texts.after]),
      kept: byText(this.tenants, ({ texts }) => texts.kept),
      refused: byText(this.tenants, ({ texts }) => texts.refused),
      warnings: this.misfits(false),
      conflicts: this.misfits(true),
    };
  }

  /**
   * Warns of calls that may fail during the deploy, and makes the changes that precede the switch to the new release.
   * Returns a function that makes the remaining changes.
   * @param confirm Called before each phase. It rejects to stop the deploy, as when another deploy has taken over.
   */
  async start(report: (text: string) => void, confirm: () => Promise<void>): Promise<() => Promise<void>> {
    const { obstacle } = this;
    if (obstacle !== undefined) throw obstacle;
    for (const text of [...this.misfits(true), ...this.misfits(false)]) report(`warning: ${text}`);
    const reported = new Set<string>();
    const reportOnce = (tenantId: number, texts: readonly string[]): void => {
      for (const line of texts.map((text) => `Tenant ${tenantId}: ${text}`)) {
        if (!reported.has(line)) report(line);
        reported.add(line);
      }
    };
    const run = async (phase: number): Promise<void> => {
      for (const [i, tenant] of this.tenants.filter((each) => each.phases.has(phase)).entries()) {
        // Once the new release is in force, check before every tenant that no other deploy has taken over. A rollback
        // may begin at any time, and needs the columns that have not been dropped yet.
        if (i === 0 || phase === phases.afterSwitch) await confirm();
        const { changes, kept = [] } = await tenant.run(phase, confirm).catch((error: unknown) => {
          const mayRetry = this.options.mayDropEarly === true && phase < phases.afterSwitch && lacksSpace(error);
          if (!mayRetry || tenant.runDropsFirst === undefined) {
            reportOnce(tenant.tenantId, tenant.takeChanges());
            throw error;
          }
          report(
            `warning: Tenant ${tenant.tenantId} lacks the space to postpone its drops. They run now, so the release in force may fail.`,
          );
          return tenant.runDropsFirst(confirm);
        });
        reportOnce(tenant.tenantId, [...changes, ...kept.map((each) => `left out: ${each}`)]);
      }
    };
    for (const phase of Object.values(phases)) if (phase < phases.afterSwitch) await run(phase);
    return async () => {
      const { client, incoming } = this.options;
      for (const { tenantId } of this.tenants)
        reportOnce(tenantId, await scheduleCrons(client, tenantId, incoming['crons']));
      await run(phases.afterSwitch);
    };
  }

  private misfits(areConflicts: boolean): string[] {
    const subjects = {
      outgoing: 'until the switch, the release in force',
      incoming: this.options.isRollback ? 'the earlier release' : 'the new release',
    };
    return byText(this.tenants, ({ misfits }) =>
      (['outgoing', 'incoming'] as const).flatMap((role) =>
        misfits[role].flatMap(({ text, isConflict }) =>
          isConflict === areConflicts ? `${subjects[role]} ${text}` : [],
        ),
      ),
    );
  }
}
