/// <reference lib="esnext.disposable" preserve="true" />
export { startDatabase, type TestDatabase, type TestDatabaseOptions } from './start-database.ts';
