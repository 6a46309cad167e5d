// The names that have been released as public API, which the kernel package exports too. The `index.ts` files of the
// subfolders are internal.
export type * from './commands/action-commands.ts';
export type * from './commands/change-types.ts';
export type * from './commands/command.ts';
export type * from './commands/due-commands.ts';
export type * from './commands/effect.ts';
export type * from './commands/error.ts';
export type * from './commands/move-types.ts';
export type * from './commands/carry-over-types.ts';
export type * from './commands/release-types.ts';
export type * from './queries/expression-types.ts';
export type * from './queries/query-types.ts';
export type * from './values/value.ts';
export * from './commands/outcome.ts';
export * from './limits/action-limits.ts';
export * from './limits/limits.ts';
export * from './queries/where-tree.ts';
export * from './values/map-members.ts';
