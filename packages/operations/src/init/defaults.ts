import { randomBytes } from 'node:crypto';
import { fileNames } from '../directory/credential-files.ts';

export const basePortDefault = 7001;
export const dataDirDefault = 'data';

/** The keys that `init --deploys` gives every node. */
export const deploySettings = { deploys: 'allow', publicTenants: ['1'], authSigningKey: fileNames.signingKey };

export const newClusterId = (): string => randomBytes(16).toString('hex');

export const portsOf = (basePort: number, replica: number): Readonly<Record<'client' | 'peer' | 'admin', number>> => ({
  client: basePort + replica,
  peer: basePort + 10 + replica,
  admin: basePort + 20 + replica,
});
