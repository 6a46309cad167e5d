/// <reference lib="esnext.disposable" preserve="true" />
// `kimberlite/functions-client`. A test limits the size of its browser bundle, so nothing here may reach the code for
// tables.
export type * from '../functions/function-types.ts';
export type { Subscribe } from '../live/subscribe.ts';
export { KimberliteError } from '../session/failure.ts';
export type * from './client-types.ts';
export type { SessionToken } from '../access/token-source.ts';
export { connectFunctions } from './connect-functions.ts';
export { preload, readPreloaded } from './preload.ts';
