export {
  digestOf,
  ensureDirectory,
  ensureUser,
  type FileState,
  fileStates,
  type HostFile,
  isWritten,
  type Ownership,
  readFile,
  writeFile,
} from './files.ts';
export {
  asUser,
  type Host,
  isUnreachable,
  runChecked,
  type RunOptions,
  type RunResult,
  script,
  type Session,
} from './host.ts';
export { dropInPath, kimberlite, layout, type Software } from './layout.ts';
export { type ClusterLock, lockHosts, type LockOptions } from './lock.ts';
export { controlService, type ServiceAction, serviceFailure, type ServiceState, serviceState } from './services.ts';
export { Ssh, type SshHost, type SshOptions } from './ssh.ts';
export { type Build, installBuild, installedBuilds } from './builds.ts';
export { findNode } from './find-node.ts';
export { ownBuild, ownPackage } from './own-build.ts';
export { commandFile, shippedUnit, unitFiles, unitWord } from './units.ts';
