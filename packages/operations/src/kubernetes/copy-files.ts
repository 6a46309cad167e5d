import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { decodeTextFile, explainProblems, parseConfigText } from '@kimberlite/node';
import { fail, writeAtomically } from '@kimberlite/tooling';
import { configFile, keyPairFiles, permitFile, permits, sharedFiles } from './pod-files.ts';

export interface CopyOptions {
  readonly replica: number;
  /** The mounted secrets of all nodes. The first directory that has a file supplies it. */
  readonly from: readonly string[];
  /** The directory that the node's container mounts. */
  readonly to: string;
  /**
   * The directory for permits: admin tokens that allow this pod to recover or join. The node's container must not mount
   * it.
   */
  readonly permits: string;
  /** Configuration keys that replace those of the node's file. */
  readonly settings: Readonly<Record<string, unknown>>;
}

/** Exists once the node has all its files. The sidecar's startup probe tests it. */
const readyFile = 'ready';

/**
 * Gives one node its own files. All pods of a StatefulSet mount the same secrets, so without this step application code
 * could read every node's key. Returns the names of the files that changed. Copies nothing while one is missing.
 */
export function copyFiles({ replica, from, to, permits: permitsDirectory, settings }: CopyOptions): readonly string[] {
  const find = (name: string): string | null => {
    const path = from.map((directory) => join(directory, name)).find((candidate) => existsSync(candidate));
    return path === undefined ? null : decodeTextFile(readFileSync(path));
  };
  const need = (name: string): string => {
    const text = find(name);
    if (text !== null) return text;
    const fix = 'Apply the output of `kimberlite kubernetes secrets`. With cert-manager, also check the Certificates.';
    throw fail('SecretMissing', `No secret has ${name}.`, fix);
  };
  const config = configFile(replica);
  const files: readonly (readonly [directory: string, name: string, text: string | null])[] = [
    [to, config, withSettings(need(config), config, settings)],
    ...[...sharedFiles, ...keyPairFiles(replica)].map((name) => [to, name, need(name)] as const),
    ...permits
      .map((permit) => permitFile(replica, permit))
      .map((name) => [permitsDirectory, name, find(name)] as const),
    [to, readyFile, ''],
  ];
  return files.filter(([directory, name, text]) => replace(join(directory, name), text)).map(([, name]) => name);
}

function withSettings(text: string, name: string, settings: CopyOptions['settings']): string {
  const values = parseConfigText(text, name);
  if (!values.ok) throw fail('ConfigInvalid', `The configuration cannot be used:\n${explainProblems(values.error)}`);
  return `${JSON.stringify({ ...values.value, ...settings }, null, 2)}\n`;
}

/** Replaces a file in one step, or removes it if `text` is null. Returns whether it changed. */
function replace(path: string, text: string | null): boolean {
  if ((existsSync(path) ? readFileSync(path, 'utf8') : null) === text) return false;
  if (text === null) rmSync(path);
  else writeAtomically(path, text, { sync: 'none', mode: 0o600 });
  return true;
}
