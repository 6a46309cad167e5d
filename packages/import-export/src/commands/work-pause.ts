import type { Database } from '@kimberlite/client';
import { CliFailure, executeOne, type Reporter, reportOf } from '@kimberlite/tooling';

// An overdue timer runs as soon as its batch is set. If it cancels a timer of a later batch, it finds nothing, and that
// timer then runs although it should not. So the import holds the work of a tenant with several due batches until it
// has set them all.

interface Connection {
  readonly client: Database;
  readonly options: { readonly signal: AbortSignal };
}

/** The errors of an older cluster, and of a token that may not hold work. */
const cannotHold: ReadonlySet<string> = new Set(['ColumnNotFound', 'InvalidCommand', 'PermissionDenied']);

async function setHold({ client, options }: Connection, tenantId: number, held: boolean): Promise<void> {
  const row = await executeOne(client, { type: 'HoldWork', tenantId, held }, options);
  if (!row.ok)
    throw new CliFailure(row.error, 'Continue with --resume, or check for held tenants with `kimberlite work list`.');
}

/**
 * Pauses tenants' timers and actions while an import sets timers, and releases them afterwards. It never releases a
 * hold that an operator has placed.
 */
export class WorkPause {
  /**
   * The tenants that the import has paused. The progress file lists them, so that a resumed import can release them if
   * this one is killed.
   */
  readonly tenants: Set<number>;
  private readonly reporter: Reporter;
  private readonly saveProgress: () => void;

  constructor(tenants: readonly number[], reporter: Reporter, saveProgress: () => void) {
    this.tenants = new Set(tenants);
    this.reporter = reporter;
    this.saveProgress = saveProgress;
  }

  async hold(connection: Connection, tenantId: number): Promise<void> {
    try {
      const { rows } = await connection.client.query(
        { tenantId, table: '$tenants', select: ['heldAt'] },
        connection.options,
      );
      if (rows[0] === undefined) return;
      if (rows[0]['heldAt'] !== null) return this.tenants.has(tenantId) ? undefined : this.warnOfHold(tenantId);
      this.tenants.add(tenantId);
      this.saveProgress();
      await setHold(connection, tenantId, true);
    } catch (error) {
      if (!cannotHold.has(reportOf(error).code)) throw error;
      this.tenants.delete(tenantId);
      this.reporter.note(
        `Warning: a due timer of tenant ${tenantId} may run before one that it cancels is set. Preventing that needs protocol version 6 and an admin token for all tenants.`,
      );
    }
  }

  async release(connection: Connection): Promise<void> {
    for (const tenantId of this.tenants) {
      await setHold(connection, tenantId, false);
      this.tenants.delete(tenantId);
    }
  }

  /**
   * Warns that a tenant's work was already held and stays so. Without --resume, a hold left by a killed import cannot
   * be told from an operator's.
   */
  private warnOfHold(tenantId: number): void {
    this.reporter.note(
      `Warning: the timers and actions of tenant ${tenantId} stay held, as an operator or a killed import has left them. To run them, use \`kimberlite work release --tenant ${tenantId}\`.`,
    );
  }
}
