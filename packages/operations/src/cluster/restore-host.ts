import { posix } from 'node:path';
import type { Restored } from '@kimberlite/backup';
import { fail } from '@kimberlite/tooling';
import { readable } from '../directory/directory-login.ts';
import { ensureDirectory, ensureUser, kimberlite, layout, runChecked, script, type Software } from '../hosts/index.ts';
import type { Messages } from '../messages.ts';
import { archiveFiles, readStoreVariables } from './archive-access.ts';
import { moveDataIn } from './data-directory.ts';
import type { DraftDirectory } from './draft.ts';
import { dataDirOf } from './node-files.ts';
import type { RestoreTarget } from './restore-checks.ts';
import type { Until } from './restore-source.ts';

// Each host reads the archive itself, so the data never passes through the operator's machine.

const { user, stateDirectory, configDirectory } = layout.node;

/** The timeout of a restore on one host, which downloads and replays the whole state. */
const replayMsMax = 24 * 3_600_000;

const stagedOf = ({ workDir, config }: RestoreTarget): string => `${workDir}/${config['clusterId']}`;

// The script that replays the archive on a host. Its standard input has three files in base64, and then the environment
// variables. If the operator disconnects, writing to standard output fails, which ends the replay.
const replay = `
work=$1 private=/run/kimberlite-restore
shift
rm -rf -- "$work" "$private"
trap 'rm -rf -- "$private"' EXIT
trap 'exit 1' HUP TERM
install -d -m 700 -o ${user} -g ${user} -- "$work"
install -d -m 750 -g ${user} -- "$private"
for name in node.json backup.key ca.pem; do read -r line; echo "$line" | base64 -d > "$private/$name"; done
while IFS= read -r line; do export "$line"; done
if [ -s "$private/ca.pem" ]; then export NODE_EXTRA_CA_CERTS="$private/ca.pem"; fi
umask 077
runuser -u ${user} -- "$@" --config "$private/node.json" --key-file "$private/backup.key" --spool-dir "$work" &
trap '' PIPE
while kill -0 $! 2> /dev/null; do printf '\\0' 2> /dev/null || kill $!; sleep 1; done
wait $! || { rm -rf -- "$work"; exit 1; }`;

export interface Replay {
  readonly directory: DraftDirectory;
  readonly location: string;
  readonly until: Until;
  /**
   * Whether the hosts get the object store's credentials from their cloud's metadata service, instead of using an
   * access key.
   */
  readonly usesMetadata: boolean;
  readonly isRehearsal: boolean;
  readonly messages: Messages;
}

/** The value of `--at`, to the microsecond. */
export function targetText(until: NonNullable<Until>): string {
  if (until.type === 'position') return String(until.position);
  const micros = String(Math.abs(until.timestamp % 1000)).padStart(3, '0');
  return new Date(Math.floor(until.timestamp / 1000)).toISOString().replace('Z', `${micros}Z`);
}

function inputOf(directory: DraftDirectory, target: RestoreTarget): string {
  const { clusterId, replica, replicas, checkpointInterval, protocolVersionMax, machine, deploys } = target.config;
  const node = {
    clusterId,
    replica,
    // Use placeholder addresses. A restore stores only the number of replicas, and real addresses would need the keys
    // for TLS.
    replicas: [replicas].flat().map((_, i) => `127.0.0.1:${i + 1}`),
    checkpointInterval,
    protocolVersionMax,
    machine: machine && posix.resolve(configDirectory, String(machine)),
    // The restore warns if the archive has an application that this setting would leave unserved.
    deploys,
    dataDir: stagedOf(target),
  };
  const { key, storeCa } = archiveFiles;
  const files = [JSON.stringify(node), directory.read(key), directory.has(storeCa) ? directory.read(storeCa) : ''];
  const variables = Object.entries(readStoreVariables(directory)).map(([name, value]) => `${name}=${value}`);
  return [...files.map((text) => Buffer.from(text).toString('base64')), ...variables, ''].join('\n');
}

/** Restores a node's data beside its data directory. */
export async function replayOn(target: RestoreTarget, software: Software, options: Replay): Promise<Restored> {
  const { directory, location, until, usesMetadata, isRehearsal, messages } = options;
  const { host, config, workDir } = target;
  await ensureUser(host, user);
  const isInside = posix.dirname(workDir) === dataDirOf(config);
  for (const path of isInside ? [stateDirectory, dataDirOf(config)] : [stateDirectory])
    await ensureDirectory(host, path, { owner: user, group: user, mode: 0o700 });
  const flags = [
    ...(until === undefined ? [] : ['--at', targetText(until)]),
    ...('machine' in config ? [] : ['--hold']),
    ...(isRehearsal ? ['--rehearsal'] : []),
    ...(usesMetadata ? ['--metadata-credentials'] : []),
  ];
  const command = script(replay, workDir, ...kimberlite(software, 'restore', location, '--json', ...flags));
  const { code, stdout, stderr } = await host.run(command, {
    input: inputOf(directory, target),
    timeoutMs: replayMsMax,
  });
  type Answer = Restored & { readonly error?: { readonly code: string; readonly message: string } };
  const [answer] = readable([stdout.replaceAll('\0', '')], (json) => JSON.parse(json) as Answer);
  if (code !== 0 || answer === undefined) {
    const reason = answer?.error?.message ?? (stderr.trim() || `exit code ${code}`);
    throw fail(answer?.error?.code ?? 'CannotRestore', `${host.name} could not restore ${location}: ${reason}`);
  }
  // Drop the warning about a running archiver, because the catalog shows a dead one as running for another minute. A
  // live one is caught by comparing the hosts' restored states.
  const notes = stderr.split('\n').filter((line) => line !== '' && !line.includes('an archiver is extending'));
  for (const note of notes) messages.warn(`warning: ${note.replace(/^warning: /i, '')}`);
  return answer;
}

export const isStaged = async (target: RestoreTarget): Promise<boolean> =>
  (await target.host.run(['test', '-d', stagedOf(target)])).code === 0;

/** Moves the restored data to the node's data directory. Fails, and changes nothing, if that directory has data. */
export async function placeStaged(target: RestoreTarget): Promise<void> {
  const { host, config, workDir } = target;
  await moveDataIn(host, stagedOf(target), dataDirOf(config));
  await runChecked(host, `remove ${workDir}`, ['rm', '-rf', '--', workDir]);
}
