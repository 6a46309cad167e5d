import { createKernelStateMachine } from '@kimberlite/adapter';
import { protocolVersion, type RandomState, randomChance, randomPick, type Role, roles } from '@kimberlite/base';
import { encodeValue } from '@kimberlite/client/internal';
import { type Functions, type MutationContext, mutation, z } from '@kimberlite/functions';
import { FunctionRunner, type Sandbox, withFunctions } from '@kimberlite/functions/runtime';
import type { Credentials } from '@kimberlite/host';
import { type CommandInput, type KernelState, query, type Row } from '@kimberlite/kernel';
import type { SdkClient } from '../clients/sdk-client.ts';
import { epochUs } from '../environment/clock.ts';
import { SimSandbox } from '../environment/sandbox.ts';
import { Scheduler } from '../environment/scheduler.ts';
import type { MakeCall } from './callers.ts';
import {
  applicationTenant,
  describeCall,
  FunctionChecks,
  type FunctionCounts,
  setupName,
  type TableInvariants,
} from './function-checks.ts';
import {
  type Application,
  type ApplicationContext,
  type ApplicationRunOptions,
  type ApplicationRunResult,
  runApplication,
} from './run-application.ts';

/** What a generated input can refer to. */
export interface InputSources {
  readonly random: RandomState;
  /** The callers' ids. */
  readonly users: readonly string[];
  /** The first page of a table's current rows. */
  readonly rowsOf: (table: string) => readonly Row[];
}

export interface FunctionsRunOptions extends ApplicationRunOptions {
  readonly functions: Functions;
  /** Creates the tables and indexes of `applicationTenant`. */
  readonly schema: readonly CommandInput[];
  readonly setup: (context: MutationContext) => unknown;
  readonly invariants: TableInvariants;
  /**
   * Generates an input for the named function, or null if this try found no valid one. The result must depend only on
   * `sources`, so that runs repeat.
   */
  readonly inputFor: (name: string, sources: InputSources) => { readonly value: unknown } | null;
  /** Runs a handler under a time limit, which ends a handler that never returns. */
  readonly runLimited: Sandbox['run'];
  /** Receives the simulated time before the run starts, for the handlers' `Date`. */
  readonly useClock: (nowMs: () => number) => void;
}

export interface FunctionsRunResult extends ApplicationRunResult {
  readonly counts: ReadonlyMap<string, FunctionCounts>;
}

/** The first client sets up the tenant. One user has two clients, so that a user's calls can overlap. */
const callers: readonly { readonly subject: string; readonly role: Role }[] = [
  { subject: 'admin', role: 'admin' },
  ...['ann', 'ann', 'bob', 'cai'].map((subject) => ({ subject, role: 'call' }) as const),
];
const simulatedUsers: readonly string[] = [...new Set(callers.map(({ subject }) => subject))];

/** The share of calls that go to a query, if there is one. */
const queryRate = 0.15;
/** How often the clocks may leap to a timer's due time, which a run of a few seconds would never reach. */
const leapEveryUs = 700_000;
const leapRate = 0.5;

const tenantId = applicationTenant;

function credentialsOf(client: number): Credentials | undefined {
  const caller = callers[client];
  if (caller === undefined) return undefined;
  const token = { issuer: null, tokenId: null, issuedAtMs: 0, expiresAtMs: Number.MAX_SAFE_INTEGER, tables: null };
  return { isVerified: true, caller: { tenantId: caller.role === 'admin' ? 'all' : tenantId, ...caller, ...token } };
}

function rowsIn(state: KernelState | undefined, table: string): readonly Row[] {
  const answer = state && query(state, { tenantId, table });
  return answer?.ok === true ? answer.value.rows : [];
}

class FunctionsApplication implements Application {
  readonly clients = callers.length;
  readonly credentialsOf = credentialsOf;
  readonly checks: FunctionChecks;
  private readonly options: FunctionsRunOptions;
  private readonly context: ApplicationContext;
  private readonly random: RandomState;
  /** The commands that are yet to succeed before the first call. */
  private readonly opening: CommandInput[];
  private leapedUs = 0;
  private leapsAtUs = 0;

  constructor(seed: number, options: FunctionsRunOptions, context: ApplicationContext) {
    this.options = options;
    this.context = context;
    this.random = new Scheduler(seed).random('functions');
    const sandbox = { nowMs: () => 0, run: options.runLimited };
    this.checks = new FunctionChecks(options.invariants, sandbox, options.hasher, context.fail);
    this.opening = [
      { type: 'CreateTenant', tenantId, name: 'simulation' },
      ...options.schema,
      { type: 'Invoke', tenantId, name: setupName, input: '' },
    ];
    options.useClock(() => Math.floor(this.nowUs / 1000));
  }

  get recent(): readonly string[] {
    return this.checks.recent;
  }

  private get nowUs(): number {
    return epochUs + this.context.cluster().scheduler.nowUs + this.leapedUs;
  }

  readonly createStateMachine: Application['createStateMachine'] = () => {
    const { functions, setup, hasher, runLimited } = this.options;
    const { nowMs } = new SimSandbox(this.random, { slowRate: 0.03, terminationRate: 0 });
    const runner = new FunctionRunner({ sandbox: { nowMs, run: runLimited }, hasher, observe: this.checks.observe });
    runner.load({ [setupName]: mutation(z.unknown(), setup, { role: 'admin' }), ...functions });
    return this.checks.watch(withFunctions(createKernelStateMachine(), runner));
  };

  readonly whyHollow = (): string => 'no call was answered';

  readonly makeCall: MakeCall = (client, index, done) => {
    if (this.opening.length > 0) return index === 0 ? this.open(client, () => done(null)) : done(null);
    this.mayLeap();
    const name = this.pickFunction(callers[index]?.role ?? 'call');
    const rowsOf = (table: string): readonly Row[] => rowsIn(this.context.cluster().primary?.state, table);
    const sources = { random: this.random, users: simulatedUsers, rowsOf };
    const given = name === undefined ? null : this.options.inputFor(name, sources);
    if (name === undefined || given === null) return done(null);
    const call = { tenantId, name, input: encodeValue(given.value) };
    if (this.options.functions[name]?.kind === 'mutation')
      return client.submit({ type: 'Invoke', ...call }, (end) => done('outcome' in end ? end.outcome.position : null));
    client.ask(call, (end) => {
      const hasFailed = end.type === 'failed' && end.error !== undefined;
      if (hasFailed) this.checks.reportFailure([describeCall(name, call.input, callers[index]?.subject)]);
      done(null);
    });
  };

  /**
   * Sends the next of the commands that set up the tenant. It sends nothing until the newest protocol version is in
   * force, because functions need the upgrade.
   */
  private open(client: SdkClient, done: () => void): void {
    const [command] = this.opening;
    if (command === undefined || this.context.cluster().primary?.versions.inForce !== protocolVersion) return done();
    client.submit(command, (end) => {
      if (end.type !== 'outcome') return done();
      if (!end.outcome.ok)
        return this.context.fail('function-failed', `the setup failed: ${end.outcome.error.message}`);
      this.opening.shift();
      this.open(client, done);
    });
  }

  private pickFunction(role: Role): string | undefined {
    const open = Object.entries(this.options.functions).filter(
      ([, { role: needed }]) =>
        needed !== 'timer' && needed !== 'internal' && roles.indexOf(needed) <= roles.indexOf(role),
    );
    const kind = randomChance(this.random, queryRate) ? 'query' : 'mutation';
    const names = open.filter(([, definition]) => definition.kind === kind).map(([name]) => name);
    return names.length === 0 ? undefined : randomPick(this.random, names);
  }

  private mayLeap(): void {
    const { scheduler, machines, primary } = this.context.cluster();
    if (scheduler.nowUs < this.leapsAtUs) return;
    this.leapsAtUs = scheduler.nowUs + leapEveryUs;
    const waits = rowsIn(primary?.state, '$timers').map(({ dueAt }) => Number(dueAt) - this.nowUs);
    const distant = waits.filter((waitUs) => waitUs > leapEveryUs);
    if (distant.length === 0 || !randomChance(this.random, leapRate)) return;
    const leapUs = randomPick(this.random, distant);
    this.leapedUs += leapUs;
    for (const { clock } of machines) clock.leap(leapUs);
  }
}

/** Runs an application's functions on a simulated cluster under faults. The same seed and options give the same run. */
export function runFunctionsSeed(seed: number, options: FunctionsRunOptions): FunctionsRunResult {
  let counts: FunctionsRunResult['counts'] = new Map();
  const result = runApplication(seed, options, (context) => {
    const application = new FunctionsApplication(seed, options, context);
    counts = application.checks.counts;
    return application;
  });
  return { counts, ...result };
}
