export { type KubernetesApi, kubernetesApi } from './api.ts';
export { awaitSpare, ownPod } from './await-spare.ts';
export { copyFiles } from './copy-files.ts';
export { anyPeerListens } from './peer-probe.ts';
export { configuredIn, podsMax } from './pod-files.ts';
export { type PrepareOptions, prepareVolume } from './prepare-volume.ts';
export { type Secret, secretsOf, type SecretsOptions } from './secrets.ts';
export { runSidecar, zoneOfHost } from './sidecar.ts';
export { VolumeRecord } from './volume-record.ts';
