import { resolve } from 'node:path';
import { ClusterDirectory, DirectoryLogin } from '@kimberlite/operations';
import type { Endpoints } from '@kimberlite/tooling';
import { type ClusterOptions, type Context, endpointsOf } from './context.ts';

export interface ClusterAccessFlags extends ClusterOptions {
  readonly cluster?: string;
}

export const clusterOption = [
  '--cluster <dir>',
  'take the endpoints, the CA and the key for a token from this directory, which `kimberlite init` wrote',
] as const;

/** With `--cluster`, the token has the right to deploy. */
export async function deployEndpoints(context: Context, flags: ClusterAccessFlags): Promise<Endpoints> {
  if (flags.cluster === undefined) return endpointsOf(context, flags);
  const advice = 'Pass --cluster the directory that `kimberlite init` wrote.';
  const directory = new ClusterDirectory(resolve(context.directory, flags.cluster), advice);
  return (await DirectoryLogin.open(context, directory, flags, 'deploy')).endpoints;
}
