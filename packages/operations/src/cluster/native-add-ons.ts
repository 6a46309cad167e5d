import { posix } from 'node:path';
import { asUser, type Host, layout, runChecked, script } from '../hosts/index.ts';

// Finds the packages that an operator has installed by hand, and that a new Node.js can no longer load. A release may
// import one only when a call needs it, so a node that starts proves nothing.

/** The timeout of the search. It starts one process for each add-on. */
const searchTimeoutMs = 5 * 60_000;

// The script that loads each add-on in a process of its own, because one that does not fit may crash. An add-on for
// another system fails too, but only one for another Node.js mentions NODE_MODULE_VERSION or lacks a symbol.
const loadEach = `
node=$1; shift
for directory; do
  [ ! -d "$directory" ] || find -H "$directory" -type f -name '*.node' 2> /dev/null || true
done | while IFS= read -r file; do
  if error=$(timeout 20 "$node" -e 'process.dlopen({ exports: {} }, process.argv[1]); process.exit()' "$file" 2>&1 < /dev/null)
  then printf 'loads %s\\n' "$file"
  else case $error in *NODE_MODULE_VERSION* | *'undefined symbol'*) printf 'stale %s\\n' "$file" ;; esac
  fi
done`;

/** The directories in which a release below `dataDir` looks for packages. */
export function packageDirectories(dataDir: string): readonly string[] {
  const parent = posix.dirname(dataDir);
  return parent === dataDir ? [] : [posix.join(parent, 'node_modules'), ...packageDirectories(parent)];
}

const packageOf = (file: string): string => /^.*\/node_modules\/(@[^/]+\/)?[^/]+/.exec(file)?.[0] ?? file;

/** The command that prints a line for each add-on in `directories` that `node` loads, or refuses as another's. */
export const loadingAddOns = (node: string, directories: readonly string[]): string[] =>
  script(loadEach, node, ...directories);

/** Reads the output of `loadingAddOns`. A package may hold an add-on for each Node.js, so one that loads is enough. */
export function stalePackages(output: string): readonly string[] {
  const packagesThat = (verdict: string): readonly string[] =>
    output.split('\n').flatMap((line) => (line.startsWith(verdict) ? packageOf(line.slice(verdict.length)) : []));
  const working = packagesThat('loads ');
  return [...new Set(packagesThat('stale '))].filter((path) => !working.includes(path));
}

/** The paths of the packages above `dataDir` that were built for another Node.js than `node`. */
export async function brokenPackages(host: Host, node: string, dataDir: string): Promise<readonly string[]> {
  const command = asUser(layout.node.user, loadingAddOns(node, packageDirectories(dataDir)));
  return stalePackages(await runChecked(host, 'try the native packages', command, { timeoutMs: searchTimeoutMs }));
}

export const rebuildAdvice =
  'Run `npm rebuild` beside their node_modules. Or remove them, and list them under `packages` in cluster.yaml.';
