export type * from './model.ts';
export { type ClusterSpec, specName } from './spec.ts';
