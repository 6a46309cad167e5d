import { createKernelStateMachine, type KernelStateMachine } from '@kimberlite/adapter';
import type { Hasher } from '@kimberlite/base';
import { type Functions, type QueryContext, query, z } from '@kimberlite/functions';
import { type FunctionRun, FunctionRunner, type Sandbox, withFunctions } from '@kimberlite/functions/runtime';
import type { KernelState, TimerFired } from '@kimberlite/kernel';
import { type Applied, type AppliedRequest, type ProposedRequest, systemClient } from '@kimberlite/vsr';
import { decodeCommands, decodeOutcomes, decodeQueryAnswer, encodeQueryCall } from '@kimberlite/wire';
import type { ApplicationContext } from './run-application.ts';

/** Named conditions on a tenant's tables. One is broken if it returns false or throws. */
export type TableInvariants = Readonly<Record<string, (context: QueryContext) => unknown>>;

/** How the runs of one function ended. A call has several runs if it meets a failover. */
export interface FunctionCounts {
  succeeded: number;
  /** The runs that ended because the handler called `reject`, or because one of its writes was rejected. */
  rejected: number;
  /** The error of the latest rejected write. */
  lastError?: string;
}

export const applicationTenant = 1;
/** The mutation that runs the module's `setup`. A module's own functions cannot have this name. */
export const setupName = '_setup';

/** Calls before a failure that its report shows. */
const recentMax = 20;
/** Characters of an input or a result in that report. */
const shownLengthMax = 200;

const shown = (text: string): string => (text.length > shownLengthMax ? `${text.slice(0, shownLengthMax)}…` : text);

const asQueries = (invariants: TableInvariants): Functions =>
  Object.fromEntries(Object.entries(invariants).map(([name, holds]) => [name, query(z.unknown(), holds)]));

/** Checks the invariants after every request in the log, and that no handler fails. */
export class FunctionChecks {
  /** The latest calls that committed, in log order. */
  readonly recent: string[] = [];
  readonly counts = new Map<string, FunctionCounts>();
  private readonly names: readonly string[];
  private readonly fail: ApplicationContext['fail'];
  /** Runs the invariants as query functions. */
  private readonly inspector: KernelStateMachine;
  /**
   * A description of the function call behind each request, by client and request checksum. The log holds only the
   * call's writes.
   */
  private readonly calls = new Map<string, string>();
  private checkedPosition = 0;
  private isSetUp = false;
  /** A handler's failure, until the call that caused it is known. */
  private failure: string | null = null;

  constructor(invariants: TableInvariants, sandbox: Sandbox, hasher: Hasher, fail: ApplicationContext['fail']) {
    this.names = Object.keys(invariants);
    this.fail = fail;
    const observe = ({ name, error }: FunctionRun): void => {
      if (error !== undefined) this.broken(name, `: ${error.message}`);
    };
    const runner = new FunctionRunner({ sandbox, hasher, observe });
    runner.load(asQueries(invariants));
    this.inspector = withFunctions(createKernelStateMachine(), runner);
  }

  readonly observe = ({ name, outcome, error }: FunctionRun): void => {
    const counts = this.counts.get(name) ?? { succeeded: 0, rejected: 0 };
    this.counts.set(name, counts);
    counts[outcome === 'ok' ? 'succeeded' : 'rejected'] += 1;
    if (error === undefined) return;
    counts.lastError = error.message;
    if (error.rejectedWrite === undefined) this.failure ??= `"${name}" failed: ${error.message} (${error.site})`;
  };

  watch(machine: KernelStateMachine): KernelStateMachine {
    return {
      ...machine,
      expand: (state, op) => {
        const calls = op.requests.flatMap((request) => this.noteCall(machine, request));
        const bodies = machine.expand?.(state, op) ?? [];
        this.reportFailure(calls);
        return bodies;
      },
      apply: (state, request) => {
        const applied = machine.apply(state, request);
        if (applied.state.position > this.checkedPosition) this.check(request, applied);
        return applied;
      },
    };
  }

  /** Fails the run if a handler has failed. `calls` are those that may have caused it. */
  reportFailure(calls: readonly string[]): void {
    if (this.failure === null) return;
    this.recent.push(...calls.map((call) => `then: ${call}`));
    this.fail('function-failed', this.failure);
  }

  private noteCall(machine: KernelStateMachine, request: ProposedRequest): string[] {
    if (request.client === systemClient) return ['the timers that are due'];
    const [command] = machine.bodyOf(request).commands;
    if (command?.type !== 'Invoke') return [];
    const call =
      command.name === setupName ? setupName : describeCall(command.name, command.input, request.caller?.subject);
    this.calls.set(`${request.client} ${request.checksum}`, call);
    return [call];
  }

  private describe({ client, checksum, body }: AppliedRequest, reply: Uint8Array): string | undefined {
    if (client === systemClient) {
      const commands = decodeCommands(body);
      const runs = commands.ok ? ((commands.value[0] as TimerFired | undefined)?.runs ?? []) : [];
      return runs.length === 0 ? undefined : runs.map(({ timer }) => `timer ${timer}`).join('; ');
    }
    const call = this.calls.get(`${client} ${checksum}`);
    const outcomes = decodeOutcomes(reply);
    const outcome = outcomes.ok ? outcomes.value[0] : undefined;
    if (call === undefined || outcome?.ok !== true) return undefined;
    const { result } = outcome;
    const hasResult = call !== setupName && result !== undefined && 'row' in result;
    return hasResult ? `${call} returned ${shown(String(result.row['json']))}` : call;
  }

  private check(request: AppliedRequest, { state, reply }: Applied<KernelState>): void {
    this.checkedPosition = state.position;
    const call = this.describe(request, reply);
    this.isSetUp ||= call === setupName;
    if (call !== undefined) this.recent.push(`position ${state.position}: ${call === setupName ? 'setup' : call}`);
    if (this.recent.length > recentMax) this.recent.shift();
    if (!this.isSetUp) return;
    for (const name of this.names) {
      const body = encodeQueryCall({ tenantId: applicationTenant, name, input: '' });
      const answer = decodeQueryAnswer(this.inspector.query(state, body));
      if (answer.ok && answer.value.ok && answer.value.value.rows[0]?.['json'] === 'false') this.broken(name, '');
    }
  }

  private broken(name: string, reason: string): void {
    this.fail('invariant', `"${name}" does not hold at position ${this.checkedPosition}${reason}`);
  }
}

export const describeCall = (name: string, input: string, caller: string | null | undefined): string =>
  `${name}(${shown(input)}) by ${caller}`;
