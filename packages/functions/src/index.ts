// `kimberlite/functions`: what a module of functions imports.
export { defineSchema, defineTable, json } from '@kimberlite/client/internal';
export type { JsonColumn, LinkedSchema, LinkedTable, TableDefinition } from '@kimberlite/client/internal';
/** [zod](https://zod.dev), for the schemas of inputs. */
export { z } from 'zod';
export type * from './action-types.ts';
export * from './checked.ts';
export type * from './context.ts';
export * from './crons/define-crons.ts';
export { action, type ActionDefiner, type ActionOptions, route } from './define-actions.ts';
export { channel, type ChannelRole, type ChannelSchemas, inbox } from './define-channels.ts';
export {
  defineFunctions,
  mutation,
  type MutationDefiner,
  query,
  type QueryDefiner,
  reject,
} from './define-functions.ts';
export type * from './definition.ts';
export type { Edition, ModuleOptions } from './editions.ts';
export { type Guard, guard, type GuardOptions } from './guards.ts';
export type { Added, Extended, Rejections } from './middleware.ts';
export { type ListPage, pageInput, type PageInput, paginate } from './paginate.ts';
export type { StandardSchema } from './standard-schema.ts';
export type * from './table-types.ts';
