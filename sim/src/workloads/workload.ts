import { type RandomState, randomChance, randomInt, randomPick } from '@kimberlite/base';
import type { CommandInput } from '@kimberlite/kernel';
import type { ClusterClient, CommandEnd, QueryEnd } from '../clients/cluster-client.ts';
import { type Call, type CallEnd, History } from '../clients/history.ts';
import { Accounts } from './accounts.ts';
import { ActionCalls } from './actions.ts';
import { Channels } from './channels.ts';
import { Deliveries } from './deliveries.ts';
import { type DocumentRead, Documents } from './documents.ts';
import { createAndErase } from './erasures.ts';
import { Jobs } from './jobs.ts';
import { Leases, leaseTable } from './leases.ts';
import { Orders } from './orders.ts';
import { type ProgramCall, ProgramCalls } from './program-calls.ts';
import { type ProjectCall, ProjectCalls } from './project-calls.ts';
import { createProjections } from './projections.ts';
import type { Scheduler } from '../environment/scheduler.ts';
import type { Fail } from '../checkers/checker.ts';
import { Stock, type StockOptions } from './stock.ts';
import { Tickets } from './tickets.ts';
import { openAccounts, Transfers } from './transfers.ts';

export interface WorkloadOptions {
  /** The number of contended rows in each of two tables. */
  readonly keys: number;
  /** Calls each client keeps in flight. */
  readonly window: number;
  /** Mean pause between the end of one call and the next. */
  readonly thinkUs: number;
  /** After this many acknowledged commands the clients slow down, because calls dominate the cost of a run. */
  readonly plenty: number;
  readonly readRate: number;
  /**
   * The share of acknowledged writes whose row is then read at random replicas. If set, SDK clients read at backups
   * too.
   */
  readonly readBackRate?: number;
  /** The share of writes with an idempotency key that a later call, by any client, reuses for the same command. */
  readonly sharedRate: number;
  /** Whether all clients call at the same moments instead of independently. @default false */
  readonly bursts?: boolean;
  /** Multiplies the pause of a client that only reads. @default 1 */
  readonly readerPauses?: number;
  /** The share of steps that are transfers between accounts. If omitted, there are no accounts. */
  readonly transferRate?: number;
  /** The share of a writing client's steps that work on a job queue. @default 0 */
  readonly jobRate?: number;
  /**
   * The share of a writing client's steps that publish messages or set timers. If set, the run also has subscribers.
   */
  readonly deliveryRate?: number;
  /** The share of steps that write or query the indexed stock table. If set, the run also has a subscriber. */
  readonly stockRate?: number;
  /** The share of the stock table's steps (see `stockRate`) that search its text index. */
  readonly searchRate?: number;
  /** The share of steps that call a function or run a transaction that reads. If set, the nodes have functions. */
  readonly programRate?: number;
  /** The share of a writing client's steps that write or alter tables with references and checks. @default 0 */
  readonly orderRate?: number;
  /** The share of steps that write or query four levels of related tables. If set, the nodes have functions. */
  readonly projectRate?: number;
  /** The share of a writing client's steps that start actions. If set, the nodes have functions. */
  readonly actionRate?: number;
  /**
   * The HTTP requests per second that call functions at random nodes. It needs `actionRate`. If it is set, started
   * actions call functions too.
   */
  readonly requestsPerSecond?: number;
  /**
   * The share of a writing client's steps that generate ids, change a schema or deploy. If set, the nodes have
   * functions.
   */
  readonly ticketRate?: number;
  /**
   * The share of a writing client's steps that store a release, sign out or retry a payment. If set, the nodes have
   * functions.
   */
  readonly accountRate?: number;
  /**
   * The share of a writing client's steps that publish to channels or change their members. If set, the nodes have
   * functions, and the run has subscribers.
   */
  readonly channelRate?: number;
  /** The number of rows in a table that takes many segments. If omitted, there is no such table. */
  readonly documents?: number;
  /** The number of leases that the clients also compete for. @default 0 */
  readonly leases?: number;
  /** Whether one of the tables has projections. @default false */
  readonly projections?: boolean;
  /** The share of steps that are maintenance commands, such as a checkpoint or a compaction. @default 0 */
  readonly choresRate?: number;
  /** Whether some maintenance steps create a tenant and erase it. @default false */
  readonly erasures?: boolean;
  /** The limit on the total number of calls. If omitted, there is none. */
  readonly callsMax?: number;
}

export const simTenant = 1;
const tables = ['rows', 'more'] as const;

const tableOf = (table: string, text: string, once: { readonly idempotencyId?: string } = {}): CommandInput => ({
  ...once,
  type: 'CreateTable',
  tenantId: simTenant,
  table,
  columns: { id: 'int', [text]: 'text' },
  primaryKey: ['id'],
});
const setup: readonly CommandInput[] = [
  { type: 'CreateTenant', tenantId: simTenant, name: 'sim' },
  ...tables.map((table) => tableOf(table, 'value')),
];

/**
 * The maintenance commands that clients send. The last creates an existing table under a fixed idempotency key, and
 * must always get the same rejection: first by executing, then from the stored outcome, which may have passed through a
 * checkpoint.
 */
const chores: readonly CommandInput[] = [
  { type: 'Checkpoint' },
  { type: 'Compact' },
  tableOf('rows', 'value', { idempotencyId: 'there already' }),
];

/** The share of steps that use the documents, if there are any. */
const documentRate = 0.35;
/** The share of maintenance steps that erase a tenant. */
const erasureRate = 0.25;

/** How often a written row is read back. Several reads make it likely that some overlap at one backup. */
const readsBack = 3;

/** Multiplies the pause between calls once `plenty` commands are acknowledged. */
const slowdown = 4;

/** Every third client only reads, so that no stuck write keeps it from querying an isolated primary. */
const onlyReads = (index: number): boolean => index % 3 === 2;

type StockPorts = Pick<StockOptions, 'readAnywhere' | 'answered'>;

interface Shared {
  readonly table: string;
  readonly key: number;
  readonly marker: string;
}

/**
 * Drives the clients: inserts, updates, upserts, deletes and gets on a few contended rows. Every write stores a unique
 * value, so a read identifies the write that it saw.
 */
export class Workload {
  readonly history = new History();
  /** Set once the tables exist. */
  ready = false;
  running = true;
  readonly programs: ProgramCalls | null;
  readonly projects: ProjectCalls | null;
  readonly tickets: Tickets;
  readonly channels: Channels;
  readonly actions: ActionCalls;
  private readonly scheduler: Scheduler;
  private readonly clients: readonly ClusterClient[];
  private readonly options: WorkloadOptions;
  private readonly random: RandomState;
  private readonly called: (call: Call) => void;
  private readonly returned: (call: Call) => void;
  private readonly epochs: number[];
  private readonly transfers: Transfers;
  private readonly accounts: Accounts;
  private readonly jobs: Jobs;
  private readonly deliveries: Deliveries;
  private readonly orders: Orders;
  private readonly stock: Stock | null;
  private readonly documents: Documents | null;
  private readonly setup: readonly CommandInput[];
  private readonly leases: Leases | null;
  private readonly readAnywhere: StockPorts['readAnywhere'] | undefined;
  private readonly readBackRandom: RandomState;
  private shared: Shared[] = [];
  private markers = 0;
  private lastTenant = simTenant;

  constructor(options: {
    readonly scheduler: Scheduler;
    readonly clients: readonly ClusterClient[];
    readonly options: WorkloadOptions;
    readonly called?: (call: Call) => void;
    readonly returned: (call: Call) => void;
    /** The callbacks of the stock workload. Required if `stockRate` is set. */
    readonly stock?: StockPorts;
    /** Reports each finished function call or transaction to the checkers. Required if `programRate` is set. */
    readonly programEnded?: (call: ProgramCall) => void;
    /** Reports each answer about the related tables to the checkers. Required if `projectRate` is set. */
    readonly projectAnswered?: (call: ProjectCall) => void;
    readonly documentsRead?: (read: DocumentRead) => void;
    /** Makes every node load the next version of the functions. Required if `ticketRate` is set. */
    readonly deploy?: () => void;
    readonly fail: Fail;
  }) {
    this.scheduler = options.scheduler;
    this.clients = options.clients;
    this.options = options.options;
    this.called = options.called ?? (() => {});
    this.returned = options.returned;
    this.random = options.scheduler.random('workload');
    this.readAnywhere = options.stock?.readAnywhere;
    this.readBackRandom = options.scheduler.random('read back');
    this.epochs = options.clients.map(() => 0);
    const { scheduler, fail } = options;
    this.transfers = new Transfers({ tenantId: simTenant, random: scheduler.random('transfers'), fail });
    const { deploy = () => {} } = options;
    const answered = (): void => this.history.countAnswer('command');
    this.actions = new ActionCalls(
      scheduler.random('actions'),
      fail,
      answered,
      this.options.requestsPerSecond !== undefined,
    );
    this.tickets = new Tickets({ random: scheduler.random('tickets'), answered, deploy, fail });
    this.channels = new Channels({ random: scheduler.random('channels'), answered, deploy, fail });
    this.accounts = new Accounts(scheduler.random('accounts'), fail, answered);
    this.jobs = new Jobs({ tenantId: simTenant, random: scheduler.random('jobs') });
    this.deliveries = new Deliveries({ tenantId: simTenant, random: scheduler.random('deliveries') });
    this.orders = new Orders(simTenant, scheduler.random('orders'));
    this.stock = options.stock === undefined ? null : this.createStock(options.stock);
    this.programs = options.programEnded === undefined ? null : this.createPrograms(options.programEnded, fail);
    this.projects = options.projectAnswered === undefined ? null : this.createProjects(options.projectAnswered, fail);
    this.documents = this.createDocuments(options.documentsRead);
    const { leases: count = 0, transferRate, projections = false } = this.options;
    this.leases = count === 0 ? null : new Leases({ scheduler, tenantId: simTenant, count });
    this.setup = [
      ...setup,
      ...(transferRate === undefined ? [] : openAccounts(simTenant)),
      ...(projections ? createProjections(simTenant) : []),
      ...(count === 0 ? [] : [tableOf(leaseTable, 'holder')]),
    ];
  }

  private createStock({ readAnywhere, answered }: StockPorts): Stock {
    return new Stock({
      tenantId: simTenant,
      random: this.scheduler.random('stock'),
      searchRate: this.options.searchRate,
      readAnywhere,
      answered: (call) => {
        // Do not count weaker reads as answers. Any replica serves them, even while the cluster is unavailable.
        if (call.type === 'command' || call.level.type === 'linearizable') this.history.countAnswer(call.type);
        answered(call);
      },
    });
  }

  private createDocuments(notify: ((read: DocumentRead) => void) | undefined): Documents | null {
    const { documents: count } = this.options;
    if (count === undefined) return null;
    return new Documents({
      count,
      random: this.scheduler.random('documents'),
      written: () => this.history.countAnswer('command'),
      read: (read) => {
        this.history.countAnswer('query');
        notify?.(read);
      },
    });
  }

  private createPrograms(notify: (call: ProgramCall) => void, fail: Fail): ProgramCalls {
    const ended = (call: ProgramCall): void => {
      const { type } = call.end;
      if (type === 'read' || type === 'outcome') this.history.countAnswer(type === 'read' ? 'query' : 'command');
      notify(call);
    };
    return new ProgramCalls({ scheduler: this.scheduler, ended, fail });
  }

  private createProjects(notify: (call: ProjectCall) => void, fail: Fail): ProjectCalls {
    const answered = (call: ProjectCall): void => {
      this.history.countAnswer(call.type);
      notify(call);
    };
    return new ProjectCalls({ random: this.scheduler.random('projects'), answered, fail });
  }

  start(): void {
    this.clients.forEach((client) => client.start());
    this.createTables();
  }

  /** Calls that have not ended. */
  get open(): number {
    return this.history.calls.filter((call) => call.end === null).length;
  }

  hasClient(index: number): boolean {
    return this.clients[index] !== undefined;
  }

  /** Kills a client's process with its calls, and starts a new one after `downUs`. */
  crashClient(index: number, downUs: number): void {
    const client = this.clients[index];
    if (client === undefined) return;
    this.epochs[index] = (this.epochs[index] ?? 0) + 1;
    const epoch = this.epochs[index];
    client.crash();
    this.scheduler.after(downUs, () => {
      if (this.epochs[index] !== epoch) return;
      client.restart();
      if (this.ready) this.startLanes(index);
    });
  }

  private createTables(): void {
    const [first] = this.clients;
    let made = 0;
    let failed = false;
    for (const command of this.setup) {
      first?.submit(command, (end) => {
        made += 1;
        if (end.type !== 'outcome') failed = true;
        if (made < this.setup.length) return;
        // Retry after a timeout. A table that already exists does no harm.
        if (failed) return void this.scheduler.after(50_000, () => this.createTables());
        this.ready = true;
        this.clients.forEach((_, index) => this.startLanes(index));
      });
    }
  }

  private startLanes(index: number): void {
    const epoch = this.epochs[index];
    for (let lane = 0; lane < this.options.window; lane++) this.later(index, epoch ?? 0);
    const client = this.clients[index];
    if (client === undefined || onlyReads(index)) return;
    this.leases?.compete(client, `c${index}`, () => this.running && this.epochs[index] === epoch);
  }

  private later(index: number, epoch: number): void {
    this.scheduler.after(this.pauseUs(index), () => {
      if (this.running && this.epochs[index] === epoch && this.mayCall) this.next(index, epoch);
    });
  }

  private pauseUs(index: number): number {
    const { thinkUs, plenty, bursts = false, readerPauses = 1 } = this.options;
    const pace = (this.history.acknowledged < plenty ? 1 : slowdown) * (onlyReads(index) ? readerPauses : 1);
    const pauseUs = Math.max(1, Math.floor(pace * thinkUs));
    return bursts ? pauseUs - (this.scheduler.nowUs % pauseUs) : randomInt(this.random, 0, 2 * pauseUs);
  }

  /** Whether `callsMax` calls have been made and have all ended. */
  get exhausted(): boolean {
    return !this.mayCall && this.open === 0;
  }

  private get mayCall(): boolean {
    return this.history.calls.length < (this.options.callsMax ?? Number.POSITIVE_INFINITY);
  }

  private next(index: number, epoch: number): void {
    const client = this.clients[index];
    if (client === undefined) return;
    const { random } = this;
    const { transferRate, jobRate, deliveryRate, stockRate, programRate, orderRate, choresRate = 0 } = this.options;
    if (choresRate > 0 && randomChance(random, choresRate)) {
      if (this.options.erasures === true && randomChance(random, erasureRate)) {
        return createAndErase(client, ++this.lastTenant, this.documents !== null, () =>
          this.continueLane(index, epoch),
        );
      }
      return client.submit(randomPick(random, chores), () => this.continueLane(index, epoch));
    }
    if (this.documents !== null && randomChance(random, documentRate)) {
      return this.documents.step(client, onlyReads(index), () => this.continueLane(index, epoch));
    }
    const { projectRate, actionRate, ticketRate, accountRate, channelRate } = this.options;
    if (
      channelRate !== undefined &&
      !onlyReads(index) &&
      randomChance(random, channelRate) &&
      this.channels.setup.takesStep()
    ) {
      return this.channels.step(client, () => this.continueLane(index, epoch));
    }
    if (
      accountRate !== undefined &&
      !onlyReads(index) &&
      randomChance(random, accountRate) &&
      this.accounts.setup.takesStep()
    ) {
      return this.accounts.step(client, () => this.continueLane(index, epoch));
    }
    if (
      ticketRate !== undefined &&
      !onlyReads(index) &&
      randomChance(random, ticketRate) &&
      this.tickets.setup.takesStep()
    ) {
      return this.tickets.step(client, () => this.continueLane(index, epoch));
    }
    if (
      actionRate !== undefined &&
      !onlyReads(index) &&
      randomChance(random, actionRate) &&
      this.actions.setup.takesStep()
    ) {
      return this.actions.step(client, () => this.continueLane(index, epoch));
    }
    if (projectRate !== undefined && randomChance(random, projectRate) && this.projects?.setup.takesStep() === true) {
      return this.projects.step(client, onlyReads(index), () => this.continueLane(index, epoch));
    }
    if (orderRate !== undefined && !onlyReads(index) && randomChance(random, orderRate) && this.orders.takesStep()) {
      return this.orders.step(client, () => this.continueLane(index, epoch));
    }
    if (programRate !== undefined && randomChance(random, programRate) && this.programs?.setup.takesStep() === true) {
      const isActive = (): boolean => this.running && this.epochs[index] === epoch;
      return this.programs.step(client, onlyReads(index), isActive, () => this.continueLane(index, epoch));
    }
    if (stockRate !== undefined && randomChance(random, stockRate) && this.stock?.takesStep() === true) {
      return this.stock.step(client, onlyReads(index), () => this.continueLane(index, epoch));
    }
    if (transferRate !== undefined && randomChance(random, transferRate)) {
      return this.transfers.step(client, onlyReads(index), () => this.continueLane(index, epoch));
    }
    if (jobRate !== undefined && !onlyReads(index) && randomChance(random, jobRate)) {
      return this.jobs.step(client, `c${index}`, () => this.continueLane(index, epoch));
    }
    if (deliveryRate !== undefined && !onlyReads(index) && randomChance(random, deliveryRate)) {
      return this.deliveries.step(client, () => this.continueLane(index, epoch));
    }
    const table = randomPick(random, tables);
    const key = randomInt(random, 1, this.options.keys);
    if (onlyReads(index) || randomChance(random, this.options.readRate))
      return this.get(client, index, epoch, table, key);
    const shared = this.shared.length > 0 && randomChance(random, 0.5) ? this.shared.shift() : undefined;
    if (shared !== undefined) return this.write(client, index, epoch, { type: 'upsert', isShared: true, ...shared });
    if (randomChance(random, this.options.sharedRate)) {
      const marker = `shared-${this.markers++}`;
      this.shared.push({ table, key, marker });
      return this.write(client, index, epoch, { table, key, marker, type: 'upsert', isShared: true });
    }
    const type = randomPick(random, ['insert', 'update', 'upsert', 'upsert', 'delete'] as const);
    this.write(client, index, epoch, { table, key, marker: `c${index}-${this.markers++}`, type, isShared: false });
  }

  private write(
    client: ClusterClient,
    index: number,
    epoch: number,
    what: Shared & { readonly type: Exclude<Call['type'], 'get'>; readonly isShared: boolean },
  ): void {
    const { table, key, marker, type, isShared } = what;
    const idempotencyId = isShared ? marker : null;
    const call = this.history.invoke({
      client: index,
      table,
      key,
      type,
      marker,
      idempotencyId,
      invokedUs: this.scheduler.nowUs,
    });
    this.called(call);
    client.submit(commandOf(call), (end) => this.finish(call, this.endOfCommand(end), epoch));
  }

  private get(client: ClusterClient, index: number, epoch: number, table: string, key: number): void {
    const invokedUs = this.scheduler.nowUs;
    const nothing = { marker: '', idempotencyId: null };
    const call = this.history.invoke({ client: index, table, key, type: 'get', ...nothing, invokedUs });
    this.called(call);
    const query = { tenantId: simTenant, table, where: { id: key }, select: ['value'] };
    client.ask(query, (end) => this.finish(call, this.endOfQuery(end), epoch));
  }

  private finish(call: Call, end: CallEnd, epoch: number): void {
    this.history.finish(call, end);
    this.returned(call);
    if (end.type === 'ok' && call.type !== 'get') this.readBack(call);
    this.continueLane(call.client, epoch);
  }

  /**
   * Sometimes reads a row that was just written from random replicas. The answers are ignored here, because the
   * checkers observe them at the replica.
   */
  private readBack({ table, key }: Call): void {
    if (!this.running || !randomChance(this.readBackRandom, this.options.readBackRate ?? 0)) return;
    const query = { tenantId: simTenant, table, where: { id: key }, select: ['value'] };
    for (let i = 0; i < readsBack; i++) this.readAnywhere?.(query, { type: 'linearizable' }, () => {});
  }

  private continueLane(index: number, epoch: number): void {
    if (this.running && this.epochs[index] === epoch) this.later(index, epoch);
  }

  private endOfCommand(end: CommandEnd): CallEnd {
    const at = { returnedAt: this.history.next(), returnedUs: this.scheduler.nowUs };
    if (end.type !== 'outcome') return { type: end.type, ...at };
    const { op, outcome } = end;
    const { position } = outcome;
    if (!outcome.ok) return { type: 'rejected', ...at, op, position, code: outcome.error.code };
    const { timestamp, isReplay } = outcome;
    return { type: 'ok', ...at, op: outcome.op, position, timestamp, isReplay, value: null };
  }

  private endOfQuery(end: QueryEnd): CallEnd {
    const at = { returnedAt: this.history.next(), returnedUs: this.scheduler.nowUs };
    if (end.type === 'failed') return { type: 'unknown', ...at };
    const { rows, position, timestamp } = end.answer;
    const value = rows[0]?.['value'];
    const found = typeof value === 'string' ? value : null;
    return { type: 'ok', ...at, op: end.op, position, timestamp, isReplay: false, value: found };
  }
}

function commandOf(call: Call): CommandInput {
  const { table, key, marker, type, idempotencyId } = call;
  const target = { tenantId: simTenant, table, ...(idempotencyId === null ? {} : { idempotencyId }) };
  switch (type) {
    case 'insert':
      return { type: 'Insert', ...target, row: { id: key, value: marker } };
    case 'upsert':
      return { type: 'Upsert', ...target, row: { id: key, value: marker } };
    case 'update':
      return { type: 'Update', ...target, key: { id: key }, set: { value: marker } };
    // A delete stores no value, so a unique idempotency key identifies it.
    case 'delete':
      return { type: 'Delete', ...target, key: { id: key }, idempotencyId: marker };
    case 'get':
      throw new Error('a get is not a command');
  }
}
