import type { Grant } from '@kimberlite/base';
import { type CarryOver, revocationForTenant, signOutSessionsMax } from '@kimberlite/kernel';
import { ask, type Reader, type Reporter, reportOf } from '@kimberlite/tooling';
import { type Entry, isIssuerMark, issuerMarks, type IssuersOf, issuersMax } from '../issuer-marks.ts';

type Row = Readonly<Record<string, unknown>>;

interface Scope {
  readonly tenantIds: readonly number[];
  /** Whether `tenantIds` lists every tenant of the cluster. */
  readonly isCluster: boolean;
  readonly isBackup: boolean;
  readonly grant: Grant | null;
  readonly issuers?: IssuersOf | undefined;
}

/** Rows per query and command. The rest of a command's list is left for the marks of the issuers. */
const pageRows = signOutSessionsMax - issuersMax;

const needsAdmin = "Only an admin token for all tenants reads the cluster's revocations, so any are left out.";

/**
 * The pages of a system table, with each row as a list of the selected cells. Calls `onUnknown` if the cluster's
 * release lacks it.
 */
async function* pagesOf(
  reader: Reader,
  tenantId: number,
  table: string,
  select: readonly string[],
  onUnknown?: () => void,
): AsyncGenerator<readonly (readonly unknown[])[]> {
  let cursor: string | undefined;
  do {
    const page = await ask(reader, { tenantId, table, select, limit: pageRows, cursor }).catch((error: unknown) => {
      if (cursor !== undefined || !['InvalidCommand', 'InvalidTenantId'].includes(reportOf(error).code)) throw error;
      onUnknown?.();
      return null;
    });
    cursor = page?.cursor;
    if (page?.rows.length) yield page.rows.map((row) => select.map((name) => row[name]));
  } while (cursor !== undefined);
}

/**
 * The CarryOver commands, which keep revoked tokens revoked, and keep the generated ids of discarded tables from being
 * issued again. They come from the newest state instead of the export's snapshot, because a later revocation must hold
 * too.
 */
async function* allCommands(
  reader: Reader,
  { tenantIds, isCluster, grant }: Scope,
  reporter: Reporter,
): AsyncGenerator<Row> {
  const type = 'CarryOver';
  let isOlder = false;
  for (const tenantId of tenantIds) {
    for await (const signOuts of pagesOf(
      reader,
      tenantId,
      '$signOuts',
      ['kind', 'name', 'at', '$expiresAt'],
      () => (isOlder = true),
    ))
      yield { type, tenantId, signOuts };
    if (isOlder) break;
    for await (const lastIds of pagesOf(reader, tenantId, '$issuedIds', ['table', 'lastId']))
      yield { type, tenantId, lastIds };
  }
  if (isOlder && grant !== null)
    reporter.note(
      'Nodes before release 0.6.0 do not list sign-outs, so any are left out. An export with --backup has them.',
    );
  if (grant !== null && (grant.role !== 'admin' || grant.tenantId !== 'all')) return reporter.note(needsAdmin);
  for await (const page of pagesOf(reader, 0, '$revocations', ['kind', 'value', 'revokedAt', 'expiresAt'])) {
    for (const tenantId of isCluster ? [0] : tenantIds) {
      // When exporting selected tenants, keep only the revocations that apply to each, because one tenant's file must
      // not name other tenants' users.
      const revocations = (page as CarryOver['revocations'])
        .map((cells) => (isCluster ? cells : revocationForTenant(cells, tenantId, true)))
        .filter((cells) => cells !== undefined);
      if (revocations.length > 0) yield { type, tenantId, revocations };
    }
  }
}

/**
 * Whether protocol version 6 is in force, tested by selecting `failedDueAt`, a column that it adds to `$timers`. A
 * cluster without tenants counts as upgraded.
 */
async function isUpgraded(reader: Reader, tenantId: number | undefined): Promise<boolean> {
  try {
    if (tenantId !== undefined) await ask(reader, { tenantId, table: '$timers', select: ['failedDueAt'], limit: 1 });
    return true;
  } catch (error) {
    if (reportOf(error).code === 'ColumnNotFound') return false;
    throw error;
  }
}

/** The command with the marks of these issuers, in place of any that an older import has stored as revocations. */
function marked(command: Row, issuers: readonly string[]): Row {
  const [list, kind] =
    'signOuts' in command ? (['signOuts', 'session'] as const) : (['revocations', 'tokenId'] as const);
  const entries = (command[list] as readonly Entry[]).filter((entry) => !isIssuerMark(entry));
  return { ...command, [list]: [...issuerMarks(kind, issuers), ...entries] };
}

/**
 * Yields the CarryOver commands, unless the source is a live cluster before protocol version 6. Such a cluster must be
 * able to import its own export, even after a rollback to the older release.
 */
export async function* carryOverCommands(reader: Reader, scope: Scope, reporter: Reporter): AsyncGenerator<Row> {
  let mayWrite = scope.isBackup;
  let issuers: readonly string[] | undefined;
  try {
    for await (const command of allCommands(reader, scope, reporter)) {
      mayWrite ||= await isUpgraded(reader, scope.tenantIds[0]);
      if (!mayWrite)
        return reporter.note(
          'Warning: revocations are left out, because the cluster does not run protocol version 6 yet. An export with --backup has them.',
        );
      yield 'lastIds' in command ? command : marked(command, (issuers ??= (await scope.issuers?.()) ?? []));
    }
  } catch (error) {
    // Treat a refusal as a warning. An identity provider's token cannot be checked in advance, because only the nodes
    // know its rights.
    if (reportOf(error).code !== 'PermissionDenied') throw error;
    reporter.note(needsAdmin);
  }
}
