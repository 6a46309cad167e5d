import { posix } from 'node:path';
import { parseAddress } from '@kimberlite/node';
import { canonicalHost } from '../directory/canonical-host.ts';
import { type Host, layout, runChecked, script } from '../hosts/index.ts';
import type { ConfigValues } from '../init/node-config.ts';
import type { Messages } from '../messages.ts';
import { installerOf } from './archiver-files.ts';

// Takes a node off its host. Each function can be repeated, and none deletes data.

const { node, archiver } = layout;

/** The timeout for stopping the node and the archiver. systemd waits up to 90 s for each. */
const stopTimeoutMs = 200_000;

/** The address that a node's configuration gives for the node itself. */
export function ownAddressIn(config: ConfigValues | null | undefined): string | null {
  const parsed = parseAddress([config?.['replicas'] ?? []].flat()[Number(config?.['replica'])] ?? '');
  return parsed.ok ? canonicalHost(parsed.value.host) : null;
}

const disable = `
for unit; do
  [ "$(systemctl show --property=LoadState -- "$unit")" = LoadState=not-found ] || systemctl disable --now -- "$unit"
done`;

/** Stops systemd units, and keeps them from starting at the next boot. */
export async function stopUnits(host: Host, ...units: readonly string[]): Promise<void> {
  await runChecked(host, `stop ${units.join(' and ')}`, script(disable, ...units), { timeoutMs: stopTimeoutMs });
}

// The script that sets a data directory aside. It first deletes acme.json, which holds the private key of the public
// certificate.
const moveAside = `
[ -e "$1" ] && [ -n "$(find -H "$1" -mindepth 1 ! -name lost+found -print -quit)" ] || exit 0
rm -f -- "$1/acme.json"
if mountpoint -q -- "$1"; then echo mounted; exit; fi
mv -T -- "$1" "$2"
sync -- "\${2%/*}/"
echo moved`;

/**
 * Renames a stopped node's data directory, unless it is empty. False if it is a mount point, which cannot be renamed.
 */
export async function setDataAside(host: Host, dataDir: string, messages: Messages): Promise<boolean> {
  const time = new Date().toISOString().replace(/[-:.]/g, '');
  const aside = posix.join(posix.dirname(dataDir), `set-aside-${time}-${posix.basename(dataDir)}`);
  const outcome = (await runChecked(host, `set ${dataDir} aside`, script(moveAside, dataDir, aside))).trim();
  if (outcome !== '')
    messages.info(
      `${host.name} keeps its former data in ${outcome === 'moved' ? aside : dataDir}, until you delete it.`,
    );
  return outcome !== 'mounted';
}

// The script deletes node.yaml last, because a repeated run reads it to find out which node the host had.
const forget = 'rm -rf -- "$1/.up"; rm -f -- "$1/node.yaml"; [ ! -d "$1" ] || sync -- "$1"';

/** Makes the host look like one that never ran a node. */
export async function forgetNode(host: Host): Promise<void> {
  await runChecked(host, "remove the node's configuration", script(forget, node.configDirectory));
}

// The script deletes only files. A subdirectory may hold data, as with the default `dataDir` of `init`.
const dropFiles = `
for directory; do
  [ ! -d "$directory" ] || find -H "$directory" -mindepth 1 -maxdepth 1 ! -type d ! -name node.yaml -delete
done`;

/** Leaves only the data and the builds on a host whose node is no longer a member. */
export async function clearHost(host: Host, dataDir: string, messages: Messages): Promise<void> {
  // An archiver that was set up by hand may make the only backup, and hold the only copy of its key.
  const keepsArchiver = (await installerOf(host)) === 'operator';
  if (keepsArchiver)
    messages.warn(
      `warning: ${host.name} keeps the archiver that was set up by hand. Move it and its key before you wipe the host.`,
    );
  const services = keepsArchiver ? [node] : [archiver, node];
  await stopUnits(host, ...services.map(({ unit }) => unit));
  await setDataAside(host, dataDir, messages);
  await runChecked(
    host,
    'delete the secrets',
    script(dropFiles, ...services.map(({ configDirectory }) => configDirectory)),
  );
  await forgetNode(host);
}
