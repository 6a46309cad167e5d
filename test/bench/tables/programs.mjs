// The other systems that the tables compare with. Looking for all of them first saves a run that would fail after half an hour.
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { requireFromWorkingDirectory } from '../servers.mjs';

const compared = {
  PostgreSQL: 'postgres',
  Valkey: 'valkey-server',
  NATS: 'nats-server',
  etcd: 'etcd',
  SQLite: 'sqlite3',
};
const tools = ['initdb --version', 'pg_basebackup --version', 'etcdctl help', 'go version'];
const workstation = fileURLToPath(new URL('../../hosts/lab/workstation.sh', import.meta.url));
const libraries = ['pg', 'iovalkey'];

/** @type {(command: string) => string | undefined} */
function outputOf(command) {
  const [program, ...words] = command.split(' ');
  const { status, stdout } = spawnSync(program, words, { encoding: 'utf8' });
  return status === 0 ? stdout : undefined;
}

/** @type {(library: string) => boolean} */
function isInstalled(library) {
  try {
    return Boolean(requireFromWorkingDirectory.resolve(library));
  } catch {
    return false;
  }
}

/**
 * Without `CI`, the script exits with 0 when it lacks something. It prints what that is.
 * @type {() => boolean}
 */
const hasTestHosts = () =>
  spawnSync(workstation, ['true'], { stdio: 'inherit', env: { ...process.env, CI: 'true' } }).status === 0;

/** @type {() => { versions: string[], missing: string[] }} */
export function findPrograms() {
  const found = Object.entries(compared).map(([name, program]) => ({
    name,
    program,
    version: outputOf(`${program} --version`)?.match(/\d+\.\d+/)?.[0],
  }));
  return {
    versions: found.map(({ name, version }) => `${name} ${version}`),
    missing: [
      ...found.filter(({ version }) => version === undefined).map(({ program }) => program),
      ...tools.filter((command) => outputOf(command) === undefined).map((command) => command.split(' ')[0]),
      ...libraries.filter((library) => !isInstalled(library)).map((library) => `the library ${library}`),
      ...(hasTestHosts() ? [] : ['the test hosts']),
    ],
  };
}
