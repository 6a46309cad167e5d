import { createKernelStateMachine } from '@kimberlite/adapter';
import { type FunctionRunner, withFunctions } from '@kimberlite/functions/runtime';
import type { HostOptions } from '@kimberlite/host';
import {
  type CustomOptions,
  createCustomStateMachine,
  type MachineEffect,
  type Program,
} from '@kimberlite/machine/runtime';
import { nodeDecodeText } from '@kimberlite/node-base/checksums';

/** The node never looks into the state: it only hands it back to the state machine that made it. */
type OpaqueStateMachine = HostOptions<unknown, MachineEffect>['stateMachine'];

const opaque = <State>(machine: HostOptions<State, MachineEffect>['stateMachine']): OpaqueStateMachine =>
  machine as OpaqueStateMachine;

/** The application's machine if there is one, and otherwise the table kernel with the runner's functions. */
export function chooseStateMachine(
  program: Program | null,
  runner: FunctionRunner,
  {
    heapLimitBytes,
    mayPause,
    codeId,
    ...custom
  }: CustomOptions & { readonly heapLimitBytes: number; readonly mayPause: () => void; readonly codeId: () => string },
): OpaqueStateMachine {
  if (program !== null) return opaque({ codeId, ...createCustomStateMachine(program, custom) });
  const kernel = createKernelStateMachine({
    decodeText: nodeDecodeText,
    heapLimitBytes,
    meter: runner.meter,
    mayPause,
  });
  return opaque({ codeId, ...withFunctions(kernel, runner) });
}
