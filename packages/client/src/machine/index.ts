// `kimberlite/machine-client`: the client of an application's machine. `kimberlite/client` loads none of it.
export { KimberliteError } from '../session/failure.ts';
export { type ConnectMachineOptions, connectMachine } from './connect-machine.ts';
export type { MachineClient } from './machine-client.ts';
export type * from './machine-types.ts';
