export { ActionCallers, type AdmittedCall } from './actions/action-callers.ts';
export { ActionConnection } from './actions/action-connection.ts';
export type { RunHandle } from './actions/action-runs.ts';
export { NodeActions } from './actions/node-actions.ts';
export { chunkBytesMax } from './actions/protocol/limits.ts';
export type { HeaderList, ResponseHead, ResponsePart, RouteRequest, RunEnd } from './actions/protocol/messages.ts';
export { RunCalls } from './actions/run-calls.ts';
export type { RouteCaller } from './actions/run.ts';
export { TokenSigner } from './actions/token-signer.ts';
export { Owner, runAs, runWatched } from './containment/application-code.ts';
export { watchEmbeddedHandlers } from './containment/application-sandbox.ts';
export {
  catchApplicationErrors,
  containApplication,
  isContained,
  type LateFault,
  nextTermination,
} from './containment/contain-application.ts';
export { type Replace, trapExits, withoutExits } from './containment/exit-traps.ts';
export { type Define, define, impureSources, type Impurity, watchSource } from './containment/impure-sources.ts';
export { applicationPlaces, describeThrown, noteApplicationFile } from './containment/places.ts';
export { Refusals } from './containment/refusals.ts';
export { watchdog } from './containment/watchdog.ts';
export {
  type LoadedFunctions,
  loadFunctions,
  loadStoppableFunctions,
  type StoppableFunctions,
} from './functions/load-functions.ts';
export { type FunctionSource, functionSourceOf, NodeFunctions, type Reloaded } from './functions/node-functions.ts';
export { scheduleWarmUp } from './functions/warm-up-schedule.ts';
export {
  bundleName,
  loadAs,
  type LoadedModule,
  loadModule,
  logModuleWarnings,
  ModuleError,
} from './modules/load-module.ts';
export {
  aliasCandidates,
  candidatesOf,
  isFile,
  isPath,
  isTypeScript,
  resolveImport,
} from './modules/resolve-import.ts';
export { NodeReleases } from './releases/node-releases.ts';
export { outlives } from './releases/outliving-files.ts';
export {
  decodeHead,
  encodeJson,
  type Head,
  isSafePath,
  type Manifest,
  type PackedRelease,
  packRelease,
  type ReadChunk,
  readManifest,
  type ReleaseAnswer,
  releaseBytesMax,
  type ReleaseChange,
  releaseFilesMax,
  releasesKept,
  shortId,
  type Withdrawal,
  withdrawals,
} from './releases/release-format.ts';
export { decodeSchemaExports, encodeSchemaExports } from './releases/schema-exports.ts';
export { NodeSecrets } from './secrets/node-secrets.ts';
export { redactSecrets } from './secrets/redact.ts';
export {
  formatSecrets,
  isReadAtStart,
  isVariableName,
  parseSecrets,
  problemOfSecrets,
  secretBytesMax,
  type Secrets,
  secretsDigest,
  type SecretValues,
} from './secrets/secrets-file.ts';
export { responseFor } from './site/file-response.ts';
export { readPart, type SiteFile } from './site/site-file.ts';
export { nameOfPath, properPath, wantsPage } from './site/site-paths.ts';
export { Site } from './site/site.ts';
