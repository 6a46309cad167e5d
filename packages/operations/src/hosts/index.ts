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
  removeFile,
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
export { Ssh, type SshOptions } from './ssh.ts';
