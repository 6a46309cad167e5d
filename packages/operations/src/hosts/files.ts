import { createHash } from 'node:crypto';
import { type Host, runChecked, script } from './host.ts';

export interface Ownership {
  readonly owner: string;
  readonly group: string;
  readonly mode: number;
}

export interface HostFile extends Ownership {
  /** An absolute path. */
  readonly path: string;
  readonly content: string | Uint8Array;
}

export interface FileState extends Ownership {
  /** The digest of the content, as `digestOf` computes it. */
  readonly digest: string;
}

export const digestOf = (content: string | Uint8Array): string => createHash('sha256').update(content).digest('hex');

export const isWritten = (file: HostFile, state: FileState | undefined): boolean =>
  state?.digest === digestOf(file.content) &&
  state.owner === file.owner &&
  state.group === file.group &&
  state.mode === file.mode;

// The script that writes a file. It checks the digest, because a cut connection looks like the end of the input.
const write = `
directory=\${1%/*}/
mkdir -p -- "$directory"
new=$(mktemp -- "$directory.kimberlite-XXXXXXXX")
trap 'rm -f -- "$new"' EXIT
trap 'exit 1' HUP PIPE TERM
cat > "$new"
[ "$(sha256sum < "$new")" = "$2  -" ] || { echo 'the content arrived incomplete' >&2; exit 1; }
chown -- "$3" "$new"
chmod -- "$4" "$new"
sync -- "$new"
mv -fT -- "$new" "$1"
sync -- "$directory"`;

/** Replaces a file atomically and durably. Missing directories are created for root, and all users can read them. */
export async function writeFile(host: Host, { path, content, owner, group, mode }: HostFile): Promise<void> {
  const command = script(write, path, digestOf(content), `${owner}:${group}`, mode.toString(8));
  await runChecked(host, `write ${path}`, command, { input: content });
}

/** Returns a text file's content, or `undefined` if it does not exist. */
export async function readFile(host: Host, path: string): Promise<string | undefined> {
  const text = await runChecked(host, `read ${path}`, script('if [ -e "$1" ]; then echo; cat -- "$1"; fi', path));
  return text === '' ? undefined : text.slice(1);
}

const describe = `
for path; do
  if [ -f "$path" ]; then stat -L --printf '%U %G %a ' -- "$path"; sha256sum < "$path"; else echo; fi
done`;

/** The state of each of these files that exists, by path. */
export async function fileStates(host: Host, paths: readonly string[]): Promise<Map<string, FileState>> {
  const lines = (await runChecked(host, 'examine files', script(describe, ...paths))).split('\n');
  return new Map(
    paths.flatMap((path, i) => {
      const [owner = '', group = '', mode = '', digest] = lines[i]?.split(' ') ?? [];
      return digest === undefined ? [] : [[path, { owner, group, mode: Number.parseInt(mode, 8), digest }] as const];
    }),
  );
}

/** Creates a directory, or corrects its owner and mode. */
export async function ensureDirectory(host: Host, path: string, { owner, group, mode }: Ownership): Promise<void> {
  await runChecked(host, `create ${path}`, [
    'install',
    '-d',
    '-o',
    owner,
    '-g',
    group,
    '-m',
    mode.toString(8),
    '--',
    path,
  ]);
}

const addUser = `
getent group "$1" > /dev/null || groupadd --system -- "$1"
getent passwd "$1" > /dev/null || useradd --system --gid "$1" --home-dir /nonexistent --shell /usr/sbin/nologin -- "$1"`;

/** Creates a system user and a group of the same name, unless they exist. */
export async function ensureUser(host: Host, user: string): Promise<void> {
  await runChecked(host, `create the user ${user}`, script(addUser, user));
}
