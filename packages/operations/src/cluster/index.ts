export type { SpecFlag } from './spec-file.ts';
export { clusterUp, type UpResult } from './up.ts';
export type * from './model.ts';
export { type ClusterSpec, specName } from './spec.ts';
export { versionAdvice } from './software.ts';
