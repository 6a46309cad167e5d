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
export { DirectoryLogin, type LoginOptions, readable } from './directory/directory-login.ts';
export { type NewFile, refuseExisting, writeNewFiles } from './directory/new-files.ts';
export { type Authority, readAuthority, readCredential, readSigningKey } from './directory/read-keys.ts';
export { replaceWithBackup } from './directory/replace-files.ts';
export { reissuedFiles, withPublicAuthorities } from './directory/public-certificate.ts';
export { exportLines, shellWord } from './directory/shell-lines.ts';
export type { Messages } from './messages.ts';
export { askPrimary, newestOf, pause, relayAction } from './operate.ts';
