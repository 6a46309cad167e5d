// `@kimberlite/functions/runtime`: what a node and the simulator need to run functions.
export { problemOfFunctions } from '../define-functions.ts';
export { type Functions, isRejection } from '../definition.ts';
export { editionHas, editionOf } from '../editions.ts';
export { Router } from '../route-pattern.ts';
export { CallKeys } from './call-keys.ts';
export { callerOf, denialOf, mayCall, readsAllTables } from './callers.ts';
export { withClaims } from './claims.ts';
export { nextCronTime } from './cron.ts';
export { isCrons, scheduleCrons } from './declared-crons.ts';
export * from './limits.ts';
export { noteRandomDraw } from './live-observed.ts';
export { parseInput } from './parse-input.ts';
export type * from './ports.ts';
export { runCaller } from './run-caller.ts';
export { encodeReturned, FunctionRunner, type FunctionRunnerOptions } from './runner.ts';
export type { StartedCalls } from './started-calls.ts';
export { vmSandbox } from './vm-sandbox.ts';
export { withFunctions } from './with-functions.ts';
