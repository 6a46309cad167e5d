// `@kimberlite/client/internal`: the conversions and types that functions share with the SDK. It is not public.
export type { QueryResult, TableQueryInput } from './calls/call-types.ts';
export { convertInput, untyped } from './calls/convert-input.ts';
export { checkCommand } from './calls/command-guards.ts';
export { toDate } from './calls/dates.ts';
export type { RowMapping } from './calls/row-mapping.ts';
export type { CallTiming } from './calls/timer-types.ts';
export type { Default, Fields, Found, Known, Only, Returned, RowInput, WhereInput } from './calls/typed-rows.ts';
export { commandOptions, type Draft, finishCommand, moveOptions } from './calls/write-commands.ts';
export type * from './calls/write-types.ts';
export { bytesOfBase64, decodeValue, encodeValue } from './functions/values.ts';
export { checkDefinition, defineTable, type TableDefinition } from './schema/define-table.ts';
export { creationCommands } from './schema/plan-migration.ts';
export type * from './schema/query-types.ts';
export type * from './schema/row-types.ts';
export { schemaMapping } from './schema/schema-mapping.ts';
export type * as Typed from './schema/typed-table.ts';
export { KimberliteError } from './session/failure.ts';
export { rejection } from './session/rejection.ts';
