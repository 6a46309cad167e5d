/** Where Kimberlite lives on a host. The users, units and their directories are those of deploy/systemd. */
export const layout = {
  node: {
    user: 'kimberlite',
    unit: 'kimberlite.service',
    configDirectory: '/etc/kimberlite',
    config: '/etc/kimberlite/node.yaml',
    secrets: '/etc/kimberlite/secrets.env',
    stateDirectory: '/var/lib/kimberlite',
  },
  archiver: {
    user: 'kimberlite-archiver',
    unit: 'kimberlite-archiver.service',
    configDirectory: '/etc/kimberlite-archiver',
    environment: '/etc/kimberlite-archiver/archiver.env',
    stateDirectory: '/var/lib/kimberlite-archiver',
  },
  units: '/etc/systemd/system',
  /** Holds one directory for each build. A build never changes, and a unit's drop-in names the one that it runs. */
  builds: '/opt/kimberlite-builds',
  /** Runs the node's build, for operators. */
  command: '/usr/local/bin/kimberlite',
  /** Holds one directory for each set of native packages. */
  packages: '/opt/kimberlite-packages',
  lock: '/run/kimberlite-lock',
} as const;

/** The CLI's entry in a checkout, in the tarball and in a build. */
export const cliEntry = 'packages/cli/bin/kimberlite.js';

/** What a host runs Kimberlite with. */
export interface Software {
  /** The path of Node.js. */
  readonly node: string;
  /** A build's id, such as `0.6.0-1a2b3c4d5e6f`. */
  readonly build: string;
}

/** The command `kimberlite …` of one build. */
export const kimberlite = ({ node, build }: Software, ...args: readonly string[]): string[] => [
  node,
  `${layout.builds}/${build}/${cliEntry}`,
  ...args,
];

export const dropInPath = (unit: string, name: string): string => `${layout.units}/${unit}.d/${name}.conf`;
