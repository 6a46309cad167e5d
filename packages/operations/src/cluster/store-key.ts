import { resolveStore } from '@kimberlite/backup';
import { CliFailure } from '@kimberlite/tooling';
import type { ArchiveAccess, StoreVariables } from './archive-access.ts';

type Env = ArchiveAccess['env'];

/** An access key for the bucket. */
export type StoreKey = Required<Pick<StoreVariables, 'AWS_ACCESS_KEY_ID' | 'AWS_SECRET_ACCESS_KEY'>>;

export const isRefusal = (error: unknown): error is CliFailure =>
  error instanceof CliFailure && error.report.code === 'StoreRefused';

export const isSameKey = (a: Env, b: Env): boolean =>
  a['AWS_ACCESS_KEY_ID'] === b['AWS_ACCESS_KEY_ID'] && a['AWS_SECRET_ACCESS_KEY'] === b['AWS_SECRET_ACCESS_KEY'];

/** Says which key replaces which, by the ends of their ids. */
export const describeKeyChange = (saved: Env, key: StoreKey): string =>
  `The bucket refuses the saved access key …${saved['AWS_ACCESS_KEY_ID']?.slice(-4)}, so this machine's key …${key.AWS_ACCESS_KEY_ID.slice(-4)} is used.`;

/** This machine's access key, unless it is temporary, which would stop the archivers when it expires. */
async function lastingKeyOf(env: Env): Promise<StoreKey | null> {
  const { key } = await resolveStore(env, true).catch(() => ({ key: null }));
  return key === null || key.isTemporary ? null : { AWS_ACCESS_KEY_ID: key.id, AWS_SECRET_ACCESS_KEY: key.secret };
}

/**
 * Runs `attempt` with the variables that the cluster's directory has saved. If the store refuses their key, runs it
 * again with the key of this machine's variables, `own`, and returns that key too. The endpoint and the region stay the
 * saved ones, so that a shell which is set up for another store cannot redirect the command.
 */
export async function withWorkingKey<T>(
  saved: Env,
  own: Env,
  attempt: (env: Env) => Promise<T>,
): Promise<{ readonly result: T; readonly key: StoreKey | null }> {
  try {
    return { result: await attempt(saved), key: null };
  } catch (error) {
    if (!isRefusal(error) || saved['AWS_ACCESS_KEY_ID'] === undefined) throw error;
    const refused = (advice: string): Error => new CliFailure(error.report, advice);
    const key = await lastingKeyOf(own);
    if (key === null || isSameKey(key, saved))
      throw refused('If the saved key was revoked, set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to a lasting one.');
    const result = await attempt({ ...saved, ...key }).catch((again: unknown) => {
      throw isRefusal(again) ? refused("It refuses both the saved access key and this machine's.") : again;
    });
    return { result, key };
  }
}
