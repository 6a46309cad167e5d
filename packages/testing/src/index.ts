/// <reference lib="esnext.disposable" preserve="true" />
export type { TestDatabaseOptions, TestMachineOptions, TestNodeOptions } from './options.ts';
export { startDatabase, type TestControls, type TestDatabase, type TestMachine } from './start-database.ts';
export type { TestUser } from './test-tokens.ts';
