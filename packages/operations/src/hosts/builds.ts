import { digestOf } from './files.ts';
import { type Host, runChecked, script } from './host.ts';
import { layout } from './layout.ts';

export interface Build {
  /** The version, a hyphen, and a word that identifies the content. */
  readonly id: string;
  readonly version: string;
  /** Its files, as a tar archive compressed with gzip. */
  readonly archive: () => Promise<Uint8Array>;
}

export const isBuildId = (text: string): boolean => /^\d+\.\d+\.\d+[\w.+-]*-[a-z\d]+$/.test(text);

export const versionOfBuild = (id: string): string => id.slice(0, id.lastIndexOf('-'));

/** The timeout for copying a build to a host. It is long enough for five hosts that share an uplink of 1 Mbit/s. */
const transferTimeoutMs = 15 * 60_000;

/** A script in which `fill` writes "$work/new", which then becomes the directory "$1/$2" completely or not at all. */
export const installing = (fill: string): string => `
[ ! -d "$1/$2" ] || exit 0
mkdir -p -- "$1"
work=$(mktemp -d -- "$1/.partial-XXXXXXXX")
trap 'rm -rf -- "$work"' EXIT
trap 'exit 1' HUP PIPE TERM
mkdir "$work/new"
${fill}
chmod -R a+rX,go-w,ug-s "$work/new"
sync -f "$work/new"
mv -T "$work/new" "$1/$2" || [ -d "$1/$2" ]
sync "$1"`;

const extract = 'tar -xf "$work/archive" --no-same-owner -C "$work/new"';

const receive = installing(`
cat > "$work/archive"
[ "$(sha256sum < "$work/archive")" = "$3  -" ] || { echo 'the build arrived incomplete' >&2; exit 1; }
${extract}`);

/** Adds a build beside the others. No service uses it yet. */
export async function installBuild(host: Host, build: Build, builds: string = layout.builds): Promise<void> {
  const input = await build.archive();
  const command = script(receive, builds, build.id, digestOf(input));
  await runChecked(host, `install Kimberlite ${build.version}`, command, { input, timeoutMs: transferTimeoutMs });
}

// The script copies only the parts that a node needs. A checkout runs from its bundle, without third-party packages,
// and it may also hold a cluster's keys, which must stay private.
const copy = installing(`
cd -- "$3"
for part in package.json dist deploy/systemd/*.service node_modules/@kimberlite packages/*/package.json packages/*/bin \\
  packages/*/dist packages/*/node_modules/@kimberlite sim/package.json sim/dist; do
  if [ -e "$part" ]; then echo "$part"; fi
done | tar -cf "$work/archive" -T -
${extract}`);

/** Makes a build from a checkout or an installation on the host, which stays as it is. */
export async function adoptBuild(host: Host, id: string, root: string, builds: string = layout.builds): Promise<void> {
  await runChecked(host, `copy ${root}`, script(copy, builds, id, root), { timeoutMs: transferTimeoutMs });
}

const send = `
archive=$(mktemp -- "$1/.partial-XXXXXXXX")
trap 'rm -f -- "$archive"' EXIT
tar -czf "$archive" -C "$1/$2" .
base64 < "$archive"`;

/** A build that the workstation lacks, from a host that has it. */
export function buildFrom(host: Host, id: string, builds: string = layout.builds): Build {
  const read = async (): Promise<Uint8Array> => {
    const text = await runChecked(host, `read the build ${id}`, script(send, builds, id), {
      timeoutMs: transferTimeoutMs,
    });
    return Buffer.from(text, 'base64');
  };
  let archive: Promise<Uint8Array> | undefined;
  return { id, version: versionOfBuild(id), archive: () => (archive ??= read()) };
}

/** The names of the complete directories that `installing` has made in `parent`. */
export async function installedIn(host: Host, parent: string): Promise<readonly string[]> {
  const text = await runChecked(host, `list ${parent}`, script('[ ! -d "$1" ] || ls -- "$1"', parent));
  return text.split('\n').filter((name) => name !== '');
}

export const installedBuilds = (host: Host): Promise<readonly string[]> => installedIn(host, layout.builds);

// The script that deletes installed directories. It renames each one first, so that a partly deleted directory is never
// mistaken for a complete one.
const remove = `
cd -- "$1"
shift
rm -rf .partial-*
for name; do mv -T -- "$name" ".partial-$name"; done
sync .
rm -rf .partial-*`;

/** Deletes the named directories in `parent`, and anything that interrupted installations have left there. */
export async function removeInstalled(host: Host, parent: string, names: readonly string[]): Promise<void> {
  await runChecked(host, `clean up ${parent}`, script(remove, parent, ...names), { timeoutMs: transferTimeoutMs });
}
