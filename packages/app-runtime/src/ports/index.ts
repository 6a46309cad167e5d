// `@kimberlite/app-runtime/ports`: the interfaces between the runtime and the rest of a node. It has only types.
export type * from './action-links.ts';
export type * from './callers.ts';
export type * from './config.ts';
export type * from './gateway.ts';
export type * from './metrics.ts';
export type * from './peer-notices.ts';
export type * from './reports.ts';
