import type { Caller } from '@kimberlite/base';
import type { Database } from '@kimberlite/client';
import { type CarryOver, hashOfSubject, validate } from '@kimberlite/kernel';
import { counted, type ExecRow, executeOne, type Reporter } from '@kimberlite/tooling';
import { type Entry, isIssuerMark, type IssuersOf, markedIssuers } from '../issuer-marks.ts';

type Options = { readonly signal: AbortSignal };

/**
 * The rejections of a CarryOver command, which restores id counters and token revocations, that only cause a warning.
 * The import goes on, because the rows are useful without them. Each value says how to make the command succeed.
 */
const remedies: Readonly<Record<string, string>> = {
  PermissionDenied: 'with an admin token for all tenants',
  InvalidCommand: 'once the cluster runs protocol version 6',
};

export const revocationChoices = ['all', 'none'] as const;

export interface RevocationOptions {
  /** Which of the file's revocations to import. By default, those that can concern the tokens of this cluster. */
  readonly choice?: (typeof revocationChoices)[number] | undefined;
  readonly issuers?: IssuersOf | undefined;
}

/** Whether an entry revokes tokens by a name that another cluster may use too, unlike the random id of one token. */
const isByName = ([kind]: Entry): boolean => kind !== 'tokenId';

const entriesOf = ({ revocations, signOuts }: CarryOver): Entry[] => [...revocations, ...signOuts];

const filtered = (command: CarryOver, keeps: (entry: Entry) => boolean): CarryOver => ({
  ...command,
  revocations: command.revocations.filter(keeps),
  signOuts: command.signOuts.filter(keeps),
});

function covers([kind, name, at]: Entry, { subject, issuedAtMs }: Caller): boolean {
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
  private readonly options: RevocationOptions;
  private readonly warned = new Set<string>();
  private issuers: Promise<readonly string[]> | undefined;
  /** The revocations by name that were imported, and those that were left out because their issuers are others. */
  private readonly counts = { imported: 0, foreign: 0 };

  constructor(caller: Caller | null, reporter: Reporter, options: RevocationOptions = {}) {
    this.caller = caller;
    this.reporter = reporter;
    this.options = options;
  }

  /** Submits a CarryOver command. Returns null if all of it is left out. */
  async send(client: Database, given: unknown, options: Options): Promise<ExecRow | null> {
    const valid = validate(given);
    if (!valid.ok || valid.value.type !== 'CarryOver') return executeOne(client, given, options);
    const command = this.sparingOwnToken(await this.chosenPart(valid.value));
    if (entriesOf(command).length + command.lastIds.length === 0) return null;
    const row = await executeOne(client, command, options);
    if (row.ok) this.counts.imported += entriesOf(command).filter(isByName).length;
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

  /** Says what has become of the file's revocations, unless the operator has chosen that or uses no token. */
  report(): void {
    if (this.caller === null || this.options.choice !== undefined) return;
    const { imported, foreign } = this.counts;
    if (foreign > 0)
      this.reporter.note(
        `Left out ${counted(foreign, 'revocation')} of subjects or sessions, because this cluster shares no key or identity provider with the exporting one. If it will, import the file's CarryOver lines with --revocations all.`,
      );
    if (imported > 0)
      this.reporter.note(
        `Imported ${counted(imported, 'revocation')} of subjects or sessions, whose earlier tokens no longer work in this cluster. To import a file without them, pass --revocations none.`,
      );
  }

  /** The command without the marks of its issuers, and without the revocations that are not meant for this cluster. */
  private async chosenPart(given: CarryOver): Promise<CarryOver> {
    const { choice } = this.options;
    const command = filtered(given, (entry) => choice !== 'none' && !isIssuerMark(entry));
    if (choice !== undefined || !(await this.areForeign(markedIssuers(entriesOf(given))))) return command;
    this.counts.foreign += entriesOf(command).filter(isByName).length;
    return filtered(command, (entry) => !isByName(entry));
  }

  /** Whether this cluster is known to accept none of these issuers. In doubt, revoked tokens must stay revoked. */
  private async areForeign(theirs: readonly string[]): Promise<boolean> {
    if (theirs.length === 0) return false;
    const own = (await (this.issuers ??= this.options.issuers?.())) ?? [];
    return own.length > 0 && !theirs.some((issuer) => own.includes(issuer));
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
