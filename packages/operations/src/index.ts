export { canonicalHost } from './directory/canonical-host.ts';
export { namesOfConfig } from './directory/certificate-names.ts';
export { ClusterDirectory, configName, retiredName } from './directory/cluster-directory.ts';
export { configOfFile } from './directory/config-file.ts';
export {
  adminTokenDays,
  adminTokenFile,
  certificateFiles,
  fileNames,
  issueNodeCertificate,
  loopbackHosts,
  newAuthorityName,
  pairName,
  rotationFiles,
  securityKeys,
  signingKeyFiles,
} from './directory/credential-files.ts';
export { DirectoryLogin, type LoginContext, type LoginOptions, readable } from './directory/directory-login.ts';
export { type NewFile, refuseExisting, writeNewFiles } from './directory/new-files.ts';
export { type Authority, readAuthority, readCredential, readSigningKey } from './directory/read-keys.ts';
export { replaceWithBackup } from './directory/replace-files.ts';
export { reissuedFiles, withPublicAuthorities } from './directory/public-certificate.ts';
export { exportLines, shellWord } from './directory/shell-lines.ts';
export {
  clientEndpoints,
  clusterFiles,
  type ClusterKeys,
  type ClusterPlan,
  dataDirOf,
  issuedPair,
  nodeConfig,
} from './init/cluster-files.ts';
export { basePortDefault, dataDirDefault, deploySettings, newClusterId, portsOf } from './init/defaults.ts';
export { layoutOf } from './init/keep-layout.ts';
export { ownFilesIn, withOwnSettings } from './init/keep-settings.ts';
export { addressValues, type ConfigValues, nodeConfigFile } from './init/node-config.ts';
export { isNodeKey, type OldCluster, type OldNode, readOldCluster } from './init/old-cluster.ts';
export { memberConfig } from './member/member-config.ts';
export { memberCertificate, setupToken } from './member/member-files.ts';
export { Roster } from './member/roster.ts';
export type { Messages } from './messages.ts';
export { askPrimary, askReplica, newestOf, pause, relayAction } from './operate.ts';
