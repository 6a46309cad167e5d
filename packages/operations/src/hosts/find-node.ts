import { fail } from '@kimberlite/tooling';
import { type Host, runChecked, script } from './host.ts';
import { layout } from './layout.ts';
import { installAdvice, majorMin } from './node-support.ts';

export interface NodeCandidate {
  readonly path: string;
  /** The path with all symbolic links resolved. */
  readonly realPath: string;
  /** Such as `v26.1.0`, or empty if a user without privileges cannot run it. */
  readonly version: string;
}

// The script that lists a host's copies of Node.js, starting with the one that the node already uses. Those of version
// managers are listed only to explain why they cannot be used.
const search = `
home=$(getent passwd "\${SUDO_USER:-root}" | cut -d: -f6)
used=$(systemctl show --property=ExecStart -- "$1" | sed -n 's|.* path=\\([^;]*/node\\) ;.*|\\1|p')
for node in "$used" /usr/bin/node /usr/local/bin/node "$(command -v node)" \\
  "$(timeout 5 sh -lc 'echo; command -v node' 2> /dev/null | tail -n 1)" \\
  /opt/*/bin/node /usr/local/*/bin/node /usr/local/lib/nodejs/*/bin/node /snap/node/current/bin/node \\
  "$home"/.nvm/versions/node/*/bin/node "$home"/.volta/tools/image/node/*/bin/node "$home"/.asdf/installs/nodejs/*/bin/node \\
  "$home"/.local/share/fnm/node-versions/*/installation/bin/node "$home"/.local/share/mise/installs/node/*/bin/node; do
  if [ -f "$node" ]; then
    printf '%s\\t%s\\t%s\\n' "$node" "$(readlink -f -- "$node")" "$(runuser -u nobody -- "$node" --version 2> /dev/null)"
  fi
done`;

/**
 * Paths from which a service cannot run Node.js. systemd's sandbox hides home and temporary directories, and snap's
 * launcher needs privileges that the service lacks.
 */
const outsideSandbox = /^\/(home|root|run\/user|tmp|var\/tmp)\/|\/snap$/;

const isInSandbox = ({ path, realPath }: NodeCandidate): boolean =>
  !outsideSandbox.test(path) && !outsideSandbox.test(realPath);

function whyUnfit(candidate: NodeCandidate): string {
  if (!isInSandbox(candidate)) return 'is out of reach for a sandboxed service';
  if (candidate.version !== '') return `is ${candidate.version}`;
  return 'is out of reach for other users, or lacks a library such as libatomic';
}

const isRecent = ({ version }: NodeCandidate): boolean => Number.parseInt(version.slice(1), 10) >= majorMin;

export function chooseNode(name: string, candidates: readonly NodeCandidate[]): NodeCandidate {
  const chosen = candidates.find((each) => isInSandbox(each) && isRecent(each));
  if (chosen !== undefined) return chosen;
  const reasons = candidates.map((each) => `${each.realPath} ${whyUnfit(each)}.`);
  throw fail(
    'NodeMissing',
    [`${name} needs Node.js ${majorMin} or later for all users.`, ...new Set(reasons)].join(' '),
    installAdvice(Date.now()),
  );
}

/** Finds a Node.js that the services can run. */
export async function locateNode(host: Host): Promise<NodeCandidate> {
  const lines = (await runChecked(host, 'look for Node.js', script(search, layout.node.unit))).split('\n').slice(0, -1);
  const candidates = lines.map((line) => {
    const [path = '', realPath = '', version = ''] = line.split('\t');
    return { path, realPath, version };
  });
  return chooseNode(host.name, candidates);
}

export const findNode = async (host: Host): Promise<string> => (await locateNode(host)).path;
