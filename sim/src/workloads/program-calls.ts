import { type RandomState, randomChance, randomInt, randomPick, randomU32 } from '@kimberlite/base';
import { decodeValue, encodeValue } from '@kimberlite/client/internal';
import {
  answerDigest,
  type CommandInput,
  type Outcome,
  type QueryAnswer,
  type Read,
  type WriteCommandInput,
} from '@kimberlite/kernel';
import type { Fail } from '../checkers/checker.ts';
import { type ClusterClient, mustRepeat } from '../clients/cluster-client.ts';
import type { Scheduler } from '../environment/scheduler.ts';
import { isPassing, submitMutation } from './function-calls.ts';
import {
  isRead,
  itemTable,
  numbersOf,
  type Program,
  Programs,
  programTenants,
  queryOf,
  type Trace,
  traceRow,
  traceTable,
  valueToWrite,
  type WriteStep,
} from './programs.ts';
import { Setup } from './setup.ts';

/** A call as its client made it. */
interface Made {
  readonly kind: 'mutation' | 'query' | 'transaction';
  readonly tenantId: number;
  readonly program: Program;
  /** The highest position that any call of this workload had received when this call began. */
  readonly floor: number;
  /**
   * Like the floor above, but from the calls of the same tenant only. Tenants on different clusters have unrelated
   * positions.
   */
  readonly tenantFloor: number;
  /** Whether another call has the same idempotency key. */
  readonly isShared: boolean;
}

/** How a call ended. A trace is missing if the answer had none. */
export type ProgramEnd =
  | { readonly type: 'read'; readonly position: number; readonly trace: Trace }
  | { readonly type: 'outcome'; readonly outcome: Outcome; readonly trace: Trace | undefined }
  | { readonly type: 'terminated' | 'not-applied' | 'unknown' };

export interface ProgramCall extends Made {
  readonly end: ProgramEnd;
  readonly invokedUs: number;
  readonly returnedUs: number;
}

export interface ProgramCallsOptions {
  readonly scheduler: Scheduler;
  readonly ended: (call: ProgramCall) => void;
  readonly fail: Fail;
}

type Issue = (ended: () => void) => void;
type Finish = (end: ProgramEnd) => void;

/**
 * How often a client tries a transaction that conflicts. Giving up is not a failure: the simulated client does not back
 * off, so it can lose any number of races.
 */
const transactionAttemptsMax = 4;
const keyedRate = 0.15;
const burstCallsMax = 10;
/** The longest pause between overlapping calls, which is shorter than most commits. */
const overlapUsMax = 1_000;

const table = itemTable;

const setup: readonly CommandInput[] = programTenants.flatMap((tenantId): CommandInput[] => [
  { type: 'CreateTenant', tenantId, name: `programs-${tenantId}` },
  { type: 'CreateTable', tenantId, table, columns: { id: 'int', shelf: 'int', value: 'int' }, primaryKey: ['id'] },
  { type: 'CreateTable', tenantId, table: traceTable, columns: { id: 'int', trace: 'text' }, primaryKey: ['id'] },
  { type: 'CreateIndex', tenantId, table, index: 'byShelf', columns: ['shelf'] },
]);

const invoke = (tenantId: number, program: Program): Extract<CommandInput, { readonly type: 'Invoke' }> => ({
  type: 'Invoke',
  tenantId,
  name: 'run',
  input: encodeValue(program),
});

function commandOf(step: WriteStep, value: number): WriteCommandInput {
  switch (step.type) {
    case 'put':
    case 'insert':
      return { type: step.type === 'put' ? 'Upsert' : 'Insert', table, row: { id: step.id, shelf: step.shelf, value } };
    case 'add':
      return { type: 'Increment', table, key: { id: step.id }, add: { value } };
    case 'remove':
      return { type: 'Delete', table, key: { id: step.id } };
    case 'clear':
      return { type: 'DeleteWhere', table, where: { shelf: step.shelf } };
  }
}

function endOfMutation(outcome: Outcome): ProgramEnd {
  if (outcome.ok) {
    const json = outcome.result !== undefined && 'row' in outcome.result ? outcome.result.row['json'] : '';
    return { type: 'outcome', outcome, trace: decodeValue(String(json)) as Trace | undefined };
  }
  const { error } = outcome;
  if (isPassing(error)) return { type: 'terminated' };
  const rejection = error.code === 'FunctionRejected' ? (decodeValue(error.json) as { details: Trace }) : undefined;
  return { type: 'outcome', outcome, trace: rejection?.details };
}

/** Calls mutations and query functions, and runs transactions that read, among plain writes to the same rows. */
export class ProgramCalls {
  /** The calls that ended without an answer. */
  readonly unanswered: ProgramCall[] = [];
  readonly setup: Setup;
  private readonly options: ProgramCallsOptions;
  private readonly random: RandomState;
  private readonly programs: Programs;
  /** For each tenant, the highest position that its calls have received. */
  private readonly floors = new Map<number, number>();
  /** Calls whose idempotency key is yet to be used again. */
  private readonly keyed: Pick<Made, 'tenantId' | 'program'>[] = [];

  constructor(options: ProgramCallsOptions) {
    this.options = options;
    this.random = options.scheduler.random('programs');
    this.programs = new Programs(this.random);
    // End the setup with a command that succeeds only once the protocol version in force has functions, so that the
    // workload waits for that version.
    const probe: CommandInput = { type: 'Transaction', tenantId: programTenants[0] ?? 0, commands: [], result: '' };
    this.setup = new Setup([...setup, probe], this.random);
  }

  /** `isActive` turns false when the client must make no more calls. */
  step(client: ClusterClient, onlyReads: boolean, isActive: () => boolean, done: () => void): void {
    const { random, programs } = this;
    if (!this.setup.isDone) return onlyReads ? done() : this.setup.step(client, done);
    const tenantId = programTenants[randomChance(random, 0.75) ? 0 : 1] ?? 0;
    const kind = randomPick(random, onlyReads ? readerSteps : writerSteps);
    switch (kind) {
      case 'write':
        return this.write(client, tenantId, programs.write(), done);
      case 'burst':
        return this.burst(client, tenantId, isActive, done);
      case 'race':
        return this.race(client, tenantId, isActive, done);
      case 'timer': {
        // This timer runs no mutation, but shares a queue with the timers that do.
        const commands = [{ type: 'Publish', topic: 'other', message: 0 } as const];
        return client.submit({ type: 'Schedule', tenantId, timer: 'plain', afterMs: 30, commands }, done);
      }
      case 'query':
        return this.query(client, tenantId, done);
      case 'mutation':
        return this.mutate(client, tenantId, done);
      case 'snapshot':
      case 'transaction': {
        const program = kind === 'snapshot' ? programs.query() : programs.transaction();
        const finish = this.begin({ kind: 'transaction', tenantId, program, isShared: false }, done);
        return this.transact(client, tenantId, program, 1, finish);
      }
    }
  }

  private write(client: ClusterClient, tenantId: number, step: WriteStep, done: () => void): void {
    client.submit({ ...commandOf(step, randomInt(this.random, 0, 999)), tenantId }, done);
  }

  /** Makes the calls without waiting for their outcomes. A short pause puts the next call into a request of its own. */
  private overlap(calls: readonly Issue[], pauseRate: number, isActive: () => boolean, done: () => void): void {
    const { random } = this;
    let waiting = calls.length;
    const ended = (): void => (--waiting === 0 ? done() : undefined);
    const issue = (index: number): void => {
      const call = calls[index];
      if (call === undefined || !isActive()) return;
      call(ended);
      if (!randomChance(random, pauseRate)) return issue(index + 1);
      this.options.scheduler.after(randomInt(random, 1, overlapUsMax), () => issue(index + 1));
    };
    issue(0);
  }

  /**
   * Sends overlapping mutations and plain writes. Most are for `mainTenant`, and a few for the workload's other tenant.
   */
  private burst(client: ClusterClient, mainTenant: number, isActive: () => boolean, done: () => void): void {
    const { random } = this;
    const call: Issue = (ended) => {
      const tenantId = randomChance(random, 0.8) ? mainTenant : randomPick(random, programTenants);
      if (randomChance(random, 0.6)) this.mutate(client, tenantId, ended);
      else this.write(client, tenantId, this.programs.write(), ended);
    };
    this.overlap(Array<Issue>(randomInt(random, 3, burstCallsMax)).fill(call), 0.4, isActive, done);
  }

  /**
   * Deletes a row, then calls a mutation that reads it while its new insert is in flight. Random programs seldom hit
   * this race, because most rows exist.
   */
  private race(client: ClusterClient, tenantId: number, isActive: () => boolean, done: () => void): void {
    const { remove, insert, program } = this.programs.race();
    const calls: readonly Issue[] = [
      (ended) => this.write(client, tenantId, insert, ended),
      (ended) => this.call(client, { tenantId, program, isShared: false }, ended),
    ];
    this.write(client, tenantId, remove, () => this.overlap(calls, 1, isActive, done));
  }

  private begin(made: Omit<Made, 'floor' | 'tenantFloor'>, done: () => void): Finish {
    const { scheduler, ended } = this.options;
    const { floors } = this;
    const tenantFloor = floors.get(made.tenantId) ?? 0;
    const begun = { floor: Math.max(0, ...floors.values()), tenantFloor, invokedUs: scheduler.nowUs, ...made };
    return (end) => {
      const call = { end, returnedUs: scheduler.nowUs, ...begun };
      const position = end.type === 'read' ? end.position : end.type === 'outcome' ? end.outcome.position : 0;
      floors.set(made.tenantId, Math.max(floors.get(made.tenantId) ?? 0, position));
      if (end.type === 'unknown') this.unanswered.push(call);
      ended(call);
      done();
    };
  }

  private query(client: ClusterClient, tenantId: number, done: () => void): void {
    const program = this.programs.query();
    const finish = this.begin({ kind: 'query', tenantId, program, isShared: false }, done);
    client.ask({ tenantId, name: 'look', input: encodeValue(program) }, (end) => {
      if (end.type === 'answer') {
        const { position, rows } = end.answer;
        return finish({ type: 'read', position, trace: decodeValue(String(rows[0]?.['json'])) as Trace });
      }
      const { error } = end;
      if (error !== undefined && !isPassing(error))
        this.options.fail('serializability', `query ${program.id} fails with ${error.code}: ${error.message}`);
      finish({ type: error === undefined ? 'unknown' : 'terminated' });
    });
  }

  private mutate(client: ClusterClient, drawnTenant: number, done: () => void): void {
    const { random, keyed } = this;
    const again = randomChance(random, 0.5) ? keyed.shift() : undefined;
    const { tenantId, program } = again ?? { tenantId: drawnTenant, program: this.programs.mutation() };
    const isShared = again !== undefined || randomChance(random, keyedRate);
    if (isShared && again === undefined) keyed.push({ tenantId, program });
    this.call(client, { tenantId, program, isShared }, done);
  }

  private call(client: ClusterClient, made: Omit<Made, 'floor' | 'tenantFloor' | 'kind'>, done: () => void): void {
    const { tenantId, program, isShared } = made;
    const command = { ...invoke(tenantId, program), ...(isShared && { idempotencyId: `program-${program.id}` }) };
    const finish = this.begin({ kind: 'mutation', ...made }, done);
    submitMutation(client, command, this.options.fail, (end) =>
      finish(end.type === 'outcome' ? endOfMutation(end.outcome) : { type: end.type }),
    );
  }

  /**
   * Runs a program as a client's transaction, as `Tenant.transact` does: the first read fixes the snapshot, and the
   * commit carries every read.
   */
  private transact(client: ClusterClient, tenantId: number, program: Program, attempt: number, finish: Finish): void {
    const seen: number[][][] = [];
    const trace = { program, salt: randomU32(this.random), seen };
    const reads: Read[] = [];
    const commit = (position: number): void => {
      const writes = program.steps.filter((step) => !isRead(step)) as WriteStep[];
      if (writes.length === 0) return finish({ type: 'read', position, trace });
      const traced = { type: 'Upsert', table: traceTable, row: traceRow(trace) };
      const commands = [...writes.map((step) => commandOf(step, valueToWrite(trace))), traced];
      client.submit({ type: 'Transaction', tenantId, reads, commands, result: '' } as CommandInput, (end) => {
        if (!mustRepeat(end)) return finish(end.type === 'outcome' ? { trace, ...end } : { type: end.type });
        if (attempt === transactionAttemptsMax) return finish({ type: 'not-applied' });
        this.transact(client, tenantId, program, attempt + 1, finish);
      });
    };
    const readNext = (position: number | undefined): void => {
      const step = program.steps[seen.length];
      if (step === undefined || !isRead(step)) return commit(position ?? 0);
      // Record some reads by row version, as clients other than the SDK may. The SDK sends each read as a query.
      const isByVersion = step.type === 'get' && program.id % 3 === 0;
      const select = isByVersion && { select: ['id', 'shelf', 'value', '$version'] };
      const query = { tenantId, table, ...queryOf(step), ...select };
      client.ask(position === undefined ? query : { at: { position }, ...query }, (end) => {
        if (end.type === 'failed') return finish({ type: 'not-applied' });
        seen.push(numbersOf(end.answer.rows));
        reads.push(isByVersion ? readByVersion(step.id, end.answer) : { query, digest: answerDigest(end.answer) });
        readNext(position ?? end.answer.position);
      });
    };
    readNext(undefined);
  }
}

const readerSteps = ['query', 'snapshot'] as const;
const writerSteps = [
  ...Array<'mutation'>(6).fill('mutation'),
  ...Array<'transaction'>(5).fill('transaction'),
  ...Array<'write'>(2).fill('write'),
  ...Array<'race'>(3).fill('race'),
  'burst',
  'query',
  'timer',
] as const;

const readByVersion = (id: number, { rows }: QueryAnswer): Read => ({
  table,
  key: { id },
  version: Number(rows[0]?.['$version'] ?? 0),
});
