/// <reference lib="esnext.disposable" preserve="true" />
// `kimberlite/functions-client`. A test limits the size of its browser bundle, so nothing here may reach the code for tables.
export { type ConnectFunctionsOptions, connectFunctions, type FunctionsClient } from './connect-functions.ts';
export type * from './function-types.ts';
export { KimberliteError } from '../session/failure.ts';
