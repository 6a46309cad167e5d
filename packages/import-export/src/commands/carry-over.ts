import type { Caller } from '@kimberlite/base';
import type { Database } from '@kimberlite/client';
import { type CarryOver, hashOfSubject, validate } from '@kimberlite/kernel';
import { type ExecRow, executeOne, type Reporter } from '@kimberlite/tooling';

type Options = { readonly signal: AbortSignal };

/**
 * The rejections of a CarryOver command, which restores id counters and token revocations, that only cause a warning.
 * The import goes on, because the rows are useful without them. Each value says how to make the command succeed.
 */
const remedies: Readonly<Record<string, string>> = {
  PermissionDenied: 'with an admin token for all tenants',
  InvalidCommand: 'once the cluster runs protocol version 6',
};

function covers(
  [kind, name, at]: CarryOver['revocations' | 'signOuts'][number],
  { subject, issuedAtMs }: Caller,
): boolean {
  if (issuedAtMs * 1000 > at) return false;
  if (kind === 'subjectHash') return subject !== null && name.startsWith(hashOfSubject(subject));
  return kind === 'tenant' || (kind === 'subject' && name === subject);
}

/**
 * Imports an export's id counters and token revocations. Warns if the cluster is too old for them, or the import's
 * token may not set them.
 */
export class CarryOverImport {
  private readonly caller: Caller | null;
  private readonly reporter: Reporter;
  private readonly warned = new Set<string>();

  constructor(caller: Caller | null, reporter: Reporter) {
    this.caller = caller;
    this.reporter = reporter;
  }

  /** Submits a CarryOver command. Returns null if the command is skipped with a warning. */
  async send(client: Database, given: unknown, options: Options): Promise<ExecRow | null> {
    const valid = validate(given);
    if (!valid.ok || valid.value.type !== 'CarryOver') return executeOne(client, given, options);
    const row = await executeOne(client, this.sparingOwnToken(valid.value), options);
    const remedy = row.ok ? undefined : remedies[row.error.code];
    if (remedy === undefined) return row;
    this.warn(
      `some of the file's revocations or issued ids are left out. Import its CarryOver and CreateTable lines again ${remedy}.`,
    );
    return null;
  }

  /**
   * Raises an existing table's id counter to the `lastId` of its CreateTable, which was skipped. Returns null if there
   * is nothing to raise.
   */
  async raiseCounter(client: Database, given: unknown, options: Options): Promise<ExecRow | null> {
    const valid = validate(given);
    if (!valid.ok || valid.value.type !== 'CreateTable') return null;
    const { tenantId, table, columns } = valid.value;
    const lastId = columns.find(({ generated }) => generated === 'id')?.lastId;
    return lastId ? this.send(client, { type: 'CarryOver', tenantId, lastIds: [[table, lastId]] }, options) : null;
  }

  /**
   * Leaves out the revocations that cover the import's own token. Clusters often share subjects such as `admin`, and an
   * import must not lock out its operator.
   */
  private sparingOwnToken(command: CarryOver): CarryOver {
    const { caller } = this;
    if (caller === null) return command;
    const revocations = command.revocations.filter((entry) => !covers(entry, caller));
    const signOuts = command.signOuts.filter((entry) => caller.tenantId === 'all' || !covers(entry, caller));
    if (revocations.length < command.revocations.length || signOuts.length < command.signOuts.length)
      this.warn(
        "a revocation that covers this import's own token is left out. Import the file's CarryOver lines again with a new token.",
      );
    return { ...command, revocations, signOuts };
  }

  private warn(text: string): void {
    if (!this.warned.has(text)) this.reporter.note(`Warning: ${text}`);
    this.warned.add(text);
  }
}
