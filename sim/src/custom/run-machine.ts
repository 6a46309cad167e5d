import type { CommandInput } from '@kimberlite/kernel';
import type { NamedCommand } from '@kimberlite/machine';
import { createCustomStateMachine, type Program } from '@kimberlite/machine/runtime';
import type { SimulatedStateMachine } from '../environment/cluster.ts';
import { type Invariants, MachineChecks } from './machine-checks.ts';
import { type ApplicationRunOptions, type ApplicationRunResult, runApplication } from './run-application.ts';

export interface MachineRunOptions extends ApplicationRunOptions {
  readonly program: Program;
  /** Returns the next generated command. The sequence must depend only on the seed. */
  readonly nextCommand: () => NamedCommand;
  readonly invariants: Invariants;
}

/** Runs an application's machine on a simulated cluster under faults. The same seed and options give the same run. */
export function runMachineSeed(seed: number, options: MachineRunOptions): ApplicationRunResult {
  return runApplication(seed, options, ({ fail }) => {
    const checks = new MachineChecks(options.invariants, fail);
    let lastRejection = 'none was answered';
    return {
      clients: 4,
      recent: checks.recent,
      // The cast is safe: only the table kernel's checkers and some faults inspect the state, and this run has neither.
      createStateMachine: () =>
        checks.watch(createCustomStateMachine(options.program)) as unknown as SimulatedStateMachine,
      makeCall: (client, index, done) => {
        const { type: name, ...fields } = options.nextCommand();
        const call = { type: 'Call', name, input: JSON.stringify(fields), caller: `client-${index}` };
        // The cast is safe, because the session encodes a command without inspecting it.
        client.submit(call as unknown as CommandInput, (end) => {
          if (end.type === 'outcome' && !end.outcome.ok) lastRejection = end.outcome.error.message;
          done(end.type === 'outcome' && end.outcome.ok ? end.outcome.position : null);
        });
      },
      whyHollow: () => `no generated command reached apply: ${lastRejection}`,
    };
  });
}
