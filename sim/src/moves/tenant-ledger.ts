import { type KernelState, type LoggedCommand, type MoveTenant, type Outcome, query, toJson } from '@kimberlite/kernel';
import type { Fail } from '../checkers/checker.ts';
import { type LedgerEntry, type LedgerView, skipped } from '../checkers/ledger.ts';
import type { Reference } from '../checkers/reference.ts';
import { Timeline } from '../checkers/timeline.ts';

/** What the models see as the outcome of a command that does not concern them. */
const hidden = (position: number): Outcome => ({ ok: false, position, error: { code: 'InvalidCommand' } }) as Outcome;

/** The rows of each table of a tenant as text, read by queries and not through the digest that a move compares. */
function contentsOf(state: KernelState | undefined, tenantId: number): ReadonlyMap<string, string> {
  const rowsOf = (table: string, select?: readonly string[]) => {
    const answer = state && query(state, { tenantId, table, limit: 10_000, ...(select && { select }) });
    return answer?.ok === true ? answer.value.rows : [{ error: answer?.error.code ?? null }];
  };
  const contents = new Map<string, string>();
  const add = (table: string, select?: readonly string[]): void =>
    void contents.set(`${select ?? 'rows'} of ${table}`, JSON.stringify(rowsOf(table, select).map(toJson)));
  for (const table of ['$timers', '$actions', '$indexes', '$projections']) add(table);
  for (const { projection } of rowsOf('$projections')) add(String(projection));
  for (const { table } of rowsOf('$tables')) {
    add(String(table));
    add(String(table), ['$version', '$expiresAt']);
  }
  return contents;
}

/**
 * One tenant's history: the entries of the cluster that owned it at the time, with the commands of other tenants
 * hidden. The models of the workloads read it as if the tenant had never moved. It is also the `moves` checker:
 *
 * - Only the owner accepts the tenant's commands or runs its timers. Between release and activation there is no owner.
 * - A copy is activated only while the tenant is released for it, and holds what the source held.
 * - The tenant's positions and timestamps never go down.
 * - The owner rejects a write as frozen exactly while the tenant is frozen.
 */
export class TenantLedger implements LedgerView {
  readonly tenantId: number;
  readonly entries: LedgerEntry[] = [];
  /** The cluster that owns the tenant, or did last. */
  home = 0;
  exists = false;
  isFrozen = false;
  /** The moves that were activated. */
  readonly arrivals = new Set<string>();
  private readonly references: readonly Reference[];
  private readonly fail: Fail;
  private readonly listeners: ((entry: LedgerEntry) => void)[] = [];
  private readonly owners = new Timeline<{
    readonly site: number;
    readonly entry?: LedgerEntry;
    readonly isServed: boolean;
  }>({ site: 0, isServed: true });
  private released: { readonly move: string; readonly contents: ReadonlyMap<string, string> } | null = null;
  private fence: { readonly move: string; readonly until: number } | null = null;

  constructor(tenantId: number, references: readonly Reference[], fail: Fail) {
    this.tenantId = tenantId;
    this.references = references;
    this.fail = fail;
  }

  onEntry(listener: (entry: LedgerEntry) => void): void {
    this.listeners.push(listener);
  }

  at(position: number): LedgerEntry | undefined {
    return this.owners.at(position)?.entry;
  }

  /** The reference state of the cluster that owned the tenant at this position. */
  stateAt(position: number): KernelState | undefined {
    return this.references[this.owners.at(position)?.site ?? -1]?.at(position);
  }

  /** Whether that cluster's state at this position serves the tenant. */
  isServed(site: number, position: number): boolean {
    const owner = this.owners.at(position);
    return owner?.site === site && owner.isServed && owner.entry?.positionAfter === position;
  }

  /** Receives every entry of both clusters. */
  add(site: number, entry: LedgerEntry): void {
    const wasOwner = this.isOwner(site);
    const commands = entry.outcomes.map((outcome, i) => {
      const command = (entry.commands[i] ?? skipped) as LoggedCommand;
      return this.onCommand(site, entry, command, outcome) ? command : skipped;
    });
    const effects = entry.effects.filter(
      (effect) => (effect.type === 'WriteToLog' || effect.type === 'SendMessage') && effect.tenantId === this.tenantId,
    );
    const isServed = this.isOwner(site);
    if (!wasOwner && effects.length > 0) {
      const isTimer = (entry.commands as readonly LoggedCommand[]).some(({ type }) => type === 'TimerFired');
      this.report(site, entry, `${isTimer ? 'runs a timer' : 'reports a change'}, but does not own the tenant`);
    }
    if (!wasOwner && !isServed) return;
    if (entry.position <= this.owners.end) this.report(site, entry, `goes back from position ${this.owners.end}`);
    if (entry.request.timestamp < (this.entries.at(-1)?.request.timestamp ?? 0))
      this.report(site, entry, 'goes back in time');
    const outcomes = entry.outcomes.map((outcome, i) =>
      commands[i] === skipped ? hidden(entry.position + i) : outcome,
    );
    const own = { ...entry, commands, outcomes, effects };
    this.entries.push(own);
    outcomes.forEach((_, i) => this.owners.add(entry.position + i, { site, entry: own, isServed }));
    for (const listener of this.listeners) listener(own);
  }

  private isOwner(site: number): boolean {
    return site === this.home && this.released === null;
  }

  private report(site: number, { request: { op }, position }: LedgerEntry, what: string): void {
    this.fail('moves', `tenant ${this.tenantId}: at op ${op}, position ${position}, cluster ${site} ${what}`);
  }

  /** Returns whether the command is part of the tenant's history. */
  private onCommand(site: number, entry: LedgerEntry, command: LoggedCommand, outcome: Outcome): boolean {
    if (command.type === 'TimerFired') return !this.isFrozen && entry.request.timestamp >= (this.fence?.until ?? 0);
    if (!('tenantId' in command) || command.tenantId !== this.tenantId) return false;
    if (command.type === 'MoveTenant') {
      if (outcome.ok) this.onStep(site, entry, command);
      return false;
    }
    const code = outcome.ok ? null : outcome.error.code;
    // Allow TenantNotFound from a cluster that has never had the tenant, because misbehaving clients call that cluster
    // too.
    const isUnknown = code === 'TenantNotFound' && site !== this.home && this.arrivals.size === 0;
    const expect = (holds: boolean, although: string): void => {
      if (!holds)
        this.report(
          site,
          entry,
          `${code === null ? 'accepts' : `answers ${code} to`} ${command.type}, but ${although}`,
        );
    };
    if (!this.isOwner(site))
      expect(
        !outcome.ok && (code === 'TenantMoved' || isUnknown || outcome.error.retryable),
        'does not own the tenant',
      );
    else expect(code !== 'TenantMoved', 'owns the tenant');
    expect(code !== 'TenantFrozen' || this.isFrozen, 'the tenant is not frozen');
    if (!outcome.ok || outcome.isReplay) return code !== 'TenantFrozen';
    // A frozen tenant accepts an `ifNotExists` or `ifExists` that has nothing to do.
    const isSkipped = outcome.result !== undefined && 'skipped' in outcome.result && outcome.result.skipped === true;
    if (command.type === 'CreateTenant') this.exists = true;
    else if (command.type === 'FreezeTenant') this.isFrozen = command.frozen;
    // A frozen tenant still accepts AdvanceActions, which records the end of an action's attempt that began before the
    // freeze.
    else expect(!this.isFrozen || isSkipped || command.type === 'AdvanceActions', 'the tenant is frozen');
    return true;
  }

  /** Tracks a successful step of a move. A repeated step also succeeds, but must not change the tracked state again. */
  private onStep(site: number, entry: LedgerEntry, command: MoveTenant): void {
    const { move, step } = command;
    const contentsAt = (position: number) => contentsOf(this.references[site]?.at(position), this.tenantId);
    if (step === 'fence' && this.isOwner(site))
      this.fence = { move, until: entry.request.timestamp + command.forMs * 1000 };
    if (step === 'release' && this.isOwner(site)) {
      this.released = { move, contents: contentsAt(entry.position - 1) };
      this.fence = null;
    }
    if (step === 'cancel' && site === this.home) {
      if (this.released?.move === move) this.released = null;
      if (this.fence?.move === move) this.fence = null;
    }
    if (step !== 'activate' || this.arrivals.has(move)) return;
    if (this.released?.move !== move)
      return this.report(site, entry, 'activates a copy that its source has not released');
    const copy = contentsAt(entry.position);
    for (const [what, text] of this.released.contents) {
      if (copy.get(what) !== text) this.report(site, entry, `activates a copy that differs in the ${what}`);
    }
    this.released = null;
    this.home = site;
    this.arrivals.add(move);
  }
}
