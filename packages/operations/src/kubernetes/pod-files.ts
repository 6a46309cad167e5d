import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileNames } from '../directory/credential-files.ts';

/** The changes of membership that an operator can allow one pod to make. */
export const permits = ['recover', 'join'] as const;
export type Permit = (typeof permits)[number];

/** The file with the admin token that allows the change. */
export const permitFile = (replica: number, permit: Permit): string => `node-${replica}-${permit}.token`;

export const configFile = (replica: number): string => `node-${replica}.yaml`;

/** The chart mounts the secrets of this many nodes. */
export const podsMax = 5;

/** The replicas whose configuration is in a directory. */
export const configuredIn = (directory: string): readonly number[] =>
  Array.from({ length: podsMax }, (_, replica) => replica).filter((replica) =>
    existsSync(join(directory, configFile(replica))),
  );

export const keyPairFiles = (replica: number): readonly string[] => [`node-${replica}.pem`, `node-${replica}-key.pem`];

export const sharedFiles: readonly string[] = [fileNames.ca, fileNames.authKeys];

export const manual = 'deploy/helm/kimberlite/README.md';
