// `kimberlite/better-auth`: sign-in for a module of functions.
export { defineAuth } from './define-auth.ts';
export type { AuthTables } from './table-types.ts';
export type * from './types.ts';
