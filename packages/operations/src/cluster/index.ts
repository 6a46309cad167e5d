export { clusterRestore, type ClusterRestoreOptions } from './restore.ts';
export type { SpecFlag } from './spec-file.ts';
export { clusterUp, type UpResult } from './up.ts';
export { editSecrets, type EnvOptions, type EnvResult, rotateSignIn, secretNames } from './env.ts';
export { ownArchiveOf } from './own-archive.ts';
export { generateSecret } from './secret-store.ts';
export type * from './model.ts';
export { type ClusterSpec, specName } from './spec.ts';
export { versionAdvice } from './software.ts';
