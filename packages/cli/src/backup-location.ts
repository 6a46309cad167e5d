import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import type { StoreAccess } from '@kimberlite/backup';
import { escapeControls } from '@kimberlite/base';
import { UsageFailure } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { openDirectory } from './cluster-access.ts';
import type { Context } from './context.ts';
import { terminalReporter } from './terminal-reporter.ts';

export interface BackupFlags {
  readonly cluster?: string;
  readonly keyFile?: string;
  readonly spoolDir?: string;
  readonly metadataCredentials?: boolean;
}

/** Adds the flags of a command that reads or writes a backup. */
export const withBackupFlags = (command: Command): Command =>
  command
    .option('--key-file <file>', 'encrypt or decrypt with this age identity file (default: KIMBERLITE_BACKUP_KEY_FILE)')
    .option(
      '--spool-dir <dir>',
      'keep working files here (default: KIMBERLITE_BACKUP_SPOOL_DIR, else the temporary directory)',
    )
    .option(
      '--metadata-credentials',
      'use the AWS role of this instance or container (default: KIMBERLITE_BACKUP_METADATA_CREDENTIALS)',
    );

/** Adds the backup flags and `--cluster` to a command that only reads a backup. */
export const withBackupSource = (command: Command): Command =>
  withBackupFlags(
    command.option('--cluster <dir>', "take the key, and by default the archive, from this cluster's directory"),
  );

function usesMetadata({ env }: Context): boolean {
  const text = env['KIMBERLITE_BACKUP_METADATA_CREDENTIALS'] || 'false';
  if (text === 'true' || text === 'false') return text === 'true';
  throw new UsageFailure(`KIMBERLITE_BACKUP_METADATA_CREDENTIALS must be true or false, not "${text}".`);
}

export interface BackupLocation {
  /** An absolute path or an `s3://` URL. */
  readonly location: string;
  readonly access: StoreAccess;
}

async function archiveOf(context: Context, cluster: string) {
  const { ownArchiveOf } = await import('@kimberlite/operations/cluster');
  return ownArchiveOf(await openDirectory(context, cluster), context.env);
}

/** Resolves an argument that names a backup, or else the archive of `--cluster`, and reads its key. */
export async function backupLocation(
  context: Context,
  given: string | undefined,
  flags: BackupFlags,
): Promise<BackupLocation> {
  // Import the backup package on demand, so that a command that does not read a backup starts without the replica's
  // code.
  const { isUrl, parseS3Url, readKeyFile, s3Url } = await import('@kimberlite/backup');
  const { env, directory, terminal } = context;
  const own = flags.cluster === undefined ? undefined : await archiveOf(context, flags.cluster);
  const argument = given ?? own?.location;
  if (argument === undefined)
    throw new UsageFailure(
      'missing required argument. Name a backup, or pass --cluster a directory whose cluster.yaml has a `backup`.',
    );
  const isOwnBucket =
    own !== undefined && isUrl(argument) && parseS3Url(argument).bucket === parseS3Url(own.location).bucket;
  const location = isUrl(argument) ? s3Url(parseS3Url(argument)) : resolve(directory, argument);
  const keyFile = flags.keyFile ?? own?.keyFile ?? (env['KIMBERLITE_BACKUP_KEY_FILE'] || undefined);
  const warn = (text: string): void => terminalReporter(terminal).note(`Warning: ${escapeControls(text)}`);
  const access: StoreAccess = {
    env: isOwnBucket ? await (await import('@kimberlite/operations/cluster')).workingVariablesOf(own, env, warn) : env,
    keys: keyFile === undefined ? null : await readKeyFile(resolve(directory, keyFile)),
    usesMetadata: flags.metadataCredentials ?? usesMetadata(context),
    spoolDir: resolve(directory, flags.spoolDir ?? (env['KIMBERLITE_BACKUP_SPOOL_DIR'] || tmpdir())),
    warn,
  };
  return { location, access };
}
