import {
  bytesEqual,
  type ClientId,
  isVisitorClient,
  prepareHeaderBytes,
  sessionsMax,
  sessionWindowMax,
} from '@kimberlite/base';
import { type ClientRequest, decodeBatch, decodeSystemOp, systemClient } from '@kimberlite/vsr';
import type { ReceivedRequests } from './received-requests.ts';
import type { Checker, Fail } from './checker.ts';
import type { Commits } from './commits.ts';
import type { Ledger, LedgerEntry } from './ledger.ts';
import type { Prepares } from './prepares.ts';

/** A session as derived from the log. */
export interface LoggedSession {
  readonly client: string;
  readonly session: number;
  /** Lowest number whose outcome the client may still ask for. */
  floor: number;
  /** Highest number executed. */
  last: number;
  lastOp: number;
}

const keyOf = (client: string, session: number): string => `${client}/${session}`;
const nameOf = ({ session, number }: ClientRequest): string => `request ${number} of session ${session}`;

const isOf = (request: ClientRequest, { request: executed }: LedgerEntry): boolean =>
  request.session === executed.session && request.client === executed.client && bytesEqual(request.body, executed.body);

/**
 * The session table, rebuilt from the committed prepares. It is keyed by client, because one op may register several.
 */
class SessionModel {
  private readonly sessions = new Map<string, LoggedSession>();
  /** By client and session, including evicted sessions. */
  private readonly executions = new Map<string, Map<number, LedgerEntry>>();

  of(client: string): LoggedSession | undefined {
    return this.sessions.get(client);
  }

  live(): readonly LoggedSession[] {
    return [...this.sessions.values()];
  }

  executionsOf(client: string, session: number): ReadonlyMap<number, LedgerEntry> | undefined {
    return this.executions.get(keyOf(client, session));
  }

  register(client: string, op: number): void {
    if (this.sessions.has(client)) return;
    if (this.sessions.size >= sessionsMax) this.evict();
    this.sessions.set(client, { client, session: op, floor: 1, last: 0, lastOp: op });
  }

  /**
   * Evicts the least recently used session, of a visitor if there is one. A simulated run never reaches the byte limit
   * on stored outcomes, or the limit on the sessions of visitors.
   */
  private evict(): void {
    let victim: LoggedSession | null = null;
    const visitors = this.live().filter(({ client }) => isVisitorClient(client as ClientId));
    for (const candidate of visitors.length > 0 ? visitors : this.sessions.values()) {
      const older = victim === null || candidate.lastOp < victim.lastOp;
      const same = victim !== null && candidate.lastOp === victim.lastOp && candidate.client < victim.client;
      if (older || same) victim = candidate;
    }
    if (victim !== null) this.sessions.delete(victim.client);
  }

  /**
   * Applies the session rules to a committed request. Returns the request's session if it runs, or the reason to skip
   * it.
   */
  decide({ session, number, floor, client }: ClientRequest, op: number): LoggedSession | string {
    const entry = this.sessions.get(client);
    if (entry === undefined || entry.session !== session) return 'its session does not exist';
    if (floor > entry.floor) entry.floor = floor;
    entry.lastOp = op;
    const before = this.executionsOf(client, session)?.get(number);
    if (before !== undefined) return `it was executed at op ${before.request.op}`;
    if (number < entry.floor) return `it lies below the floor ${entry.floor}`;
    return number >= entry.floor + sessionWindowMax ? 'it lies beyond the window' : entry;
  }

  note(session: LoggedSession, number: number, entry: LedgerEntry): void {
    session.last = Math.max(session.last, number);
    const key = keyOf(session.client, session.session);
    const known = this.executions.get(key);
    if (known === undefined) this.executions.set(key, new Map([[number, entry]]));
    else known.set(number, entry);
  }
}

/**
 * Each (session, number) executes exactly once. An independent model of the session rules (Table G) decides from the
 * committed prepares which requests run, and the ledger must match: no request is repeated or wrongly skipped, and a
 * session's requests run in number order.
 */
export class Requests {
  readonly checker: Checker;
  private readonly received: ReceivedRequests;
  private readonly prepares: Prepares;
  private readonly commits: Commits;
  private readonly fail: Fail;
  private readonly sessions = new SessionModel();
  /** The current op, its requests, and the index of the next one. */
  private op = 0;
  private batch: readonly ClientRequest[] = [];
  private next = 0;

  constructor(received: ReceivedRequests, prepares: Prepares, commits: Commits, ledger: Ledger, fail: Fail) {
    this.received = received;
    this.prepares = prepares;
    this.commits = commits;
    this.fail = fail;
    ledger.onEntry((entry) => this.onEntry(entry));
    this.checker = {
      name: 'exactly-once',
      ended: ({ replicas }) => {
        const applied = Math.max(0, ...replicas.map((replica) => replica.applied));
        commits.claim(applied, () => `a replica ends at op ${applied}`);
        this.goTo(Math.min(applied, commits.highest));
        // Finish the current op only if a replica has applied it. `passRegistrations` may have moved further, if
        // excessive faults stopped all replicas.
        if (this.op <= applied) this.finishOp();
      },
    };
  }

  /** The execution of a request, or undefined if it has not run. */
  executionOf(client: string, session: number, number: number): LedgerEntry | undefined {
    return this.sessions.executionsOf(client, session)?.get(number);
  }

  /** The client's session as of the latest op that may have been executed, or undefined if it was evicted. */
  sessionOf(client: string): LoggedSession | undefined {
    this.passRegistrations();
    return this.sessions.of(client);
  }

  live(): readonly LoggedSession[] {
    return this.sessions.live();
  }

  /** Every execution of the session that the table has to keep. */
  kept({ client, session, floor }: LoggedSession): ReadonlyMap<number, LedgerEntry> {
    const all = this.sessions.executionsOf(client, session) ?? new Map<number, LedgerEntry>();
    return new Map([...all].filter(([number]) => number >= floor));
  }

  private onEntry(entry: LedgerEntry): void {
    this.goTo(entry.request.op);
    const { op, batch, fail } = this;
    const expected = this.nextToRun();
    if (expected !== null && isOf(expected.request, entry)) {
      this.next += 1;
      if (expected.session !== null) this.run(expected.session, expected.request, entry);
      return;
    }
    const what = `replica ${entry.replica} executes at op ${op} a request of session ${entry.request.session}`;
    const which = batch.find((request) => isOf(request, entry));
    if (which === undefined) fail('agreement', `${what} that is not in the committed prepare`);
    else if (expected !== null) fail('exactly-once', `${what}; expected ${nameOf(expected.request)} next`);
    else fail('exactly-once', `${what}: ${nameOf(which)}, but ${String(this.sessions.decide(which, op))}`);
  }

  private run(session: LoggedSession, request: ClientRequest, entry: LedgerEntry): void {
    const { number } = request;
    // A request may skip earlier numbers once the client's floor has reached its own number. That floor may have come
    // with a later request.
    const floor = Math.max(session.floor, this.received.floor(session.client, session.session));
    const inOrder = number === session.last + 1 || (number > session.last && floor >= number);
    if (!inOrder) {
      this.fail('issue-order', `${nameOf(request)} is executed after request ${session.last}, at op ${this.op}`);
    }
    this.sessions.note(session, number, entry);
  }

  /** Skips the requests of the current op that must not run, and returns the first that must. */
  private nextToRun(): { readonly session: LoggedSession | null; readonly request: ClientRequest } | null {
    for (; this.next < this.batch.length; this.next++) {
      const request = this.batch[this.next];
      if (request === undefined) break;
      // System ops have no session. Those that carry a command always execute it.
      if (request.client === systemClient) {
        const system = decodeSystemOp(request.body);
        if (system?.type === 'command') return { session: null, request: { ...request, body: system.body } };
        continue;
      }
      if (request.session === 0) this.sessions.register(request.client, this.op);
      else {
        const session = this.sessions.decide(request, this.op);
        if (typeof session !== 'string') return { session, request };
      }
    }
    return null;
  }

  private finishOp(): void {
    const left = this.nextToRun();
    if (left === null) return;
    this.fail('exactly-once', `${nameOf(left.request)} is committed at op ${this.op} but no replica executed it`);
  }

  /** Advances over ops that execute nothing. They are not in the ledger, but can still register and evict sessions. */
  private passRegistrations(): void {
    this.commits.advance();
    // `nextToRun` comes first, so that the last op's registrations are processed too.
    while (this.nextToRun() === null && this.op < this.commits.highest) this.goTo(this.op + 1);
  }

  /** Advances to this op, checking that the ops before it have no request left to run. */
  private goTo(wanted: number): void {
    while (this.op < wanted) {
      this.finishOp();
      this.op += 1;
      this.next = 0;
      const id = this.commits.at(this.op)?.id;
      const bytes = id === undefined ? null : (this.prepares.get(id)?.bytes ?? null);
      const decoded = bytes === null ? null : decodeBatch(bytes.subarray(prepareHeaderBytes));
      this.batch = decoded?.ok === true ? decoded.value : [];
      if (decoded?.ok !== true) this.fail('agreement', `op ${this.op} is executed, but its prepare was never observed`);
    }
  }
}
