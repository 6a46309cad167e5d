import { closeSync, existsSync, fsyncSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { machineNamePattern } from '@kimberlite/machine/runtime';
import { StartError } from '@kimberlite/node-base/start-error';

// The file that records which custom state machine a data directory belongs to. If a node opened that directory with
// the built-in table machine, it would reject every logged command, and then replace the log with an empty checkpoint.

const fileName = 'machine-name';

/** The name of the directory's machine, or null if it holds tables or nothing. */
export function readMachineMarker(directory: string): string | null {
  const path = join(directory, fileName);
  let name: string;
  try {
    name = readFileSync(path, 'utf8').trim();
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return null;
    throw new StartError(`${path} cannot be read (${code}); make it readable for this user`);
  }
  if (machineNamePattern.test(name)) return name;
  throw new StartError(`${path} is damaged; write the name of the cluster's machine into it`);
}

export function syncDirectory(path: string): void {
  // Windows cannot sync a directory.
  if (process.platform === 'win32') return;
  const file = openSync(path, 'r');
  try {
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}

/** Records the state machine's name in the directory, and syncs it before returning. */
export function writeMachineMarker(directory: string, name: string): void {
  const path = join(directory, fileName);
  writeFileSync(`${path}.new`, `${name}\n`, { flush: true, mode: 0o600 });
  renameSync(`${path}.new`, path);
  syncDirectory(directory);
}

/** Throws a `StartError` unless the directory's data belongs to this machine. A null `name` stands for tables. */
export function requireMachine(directory: string, name: string | null): void {
  const found = readMachineMarker(directory);
  if (found === name) return;
  if (found === null)
    throw new StartError(
      `${directory} holds tables, not machine "${name}"; remove --machine, or use a new data directory`,
    );
  const instead = name === null ? 'tables' : `"${name}"`;
  throw new StartError(
    `${directory} holds machine "${found}", not ${instead}; pass that machine's module with --machine`,
  );
}

/**
 * Like `requireMachine`, but a directory without ops is reassigned to this machine, so that a first start with the
 * wrong machine does no harm.
 */
export function claimForMachine(directory: string, name: string | null, isEmpty: boolean): void {
  if (!isEmpty) return requireMachine(directory, name);
  if (readMachineMarker(directory) === name) return;
  if (name !== null) return writeMachineMarker(directory, name);
  rmSync(join(directory, fileName));
  syncDirectory(directory);
}

/**
 * Records the state machine's name before a restore formats the directory. Without the name, the restored checkpoint
 * would be taken for one of the built-in table machine. An already formatted directory is left alone, because
 * formatting will refuse it.
 */
export function claimUnformatted(directory: string, name: string | null): void {
  if (!existsSync(join(directory, 'superblock'))) claimForMachine(directory, name, true);
}
