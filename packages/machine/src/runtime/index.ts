// `@kimberlite/machine/runtime`: runs a machine on a replica. It is not public.
export { machineNamePattern, problemOfMachine, versionsOf } from '../define-machine.ts';
export { type CustomStateMachine, createCustomStateMachine, type CustomOptions } from './custom-state-machine.ts';
export {
  describeThrown,
  machineAlertIn,
  type MachineEffect,
  type MachineState,
  type Program,
  WrongMachineError,
} from './machine-state.ts';
export { holdState } from './held-state.ts';
export { stateSizeMax } from './limits.ts';
