import { readFileSync, realpathSync, statSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { isTypeScript, loadAs, type LoadedModule, loadModule, noteApplicationFile } from '@kimberlite/app-runtime';
import { errorMessage } from '@kimberlite/base/internal';
import type { AnyMachine } from '@kimberlite/machine';
import { holdState, type Program, problemOfMachine, versionsOf } from '@kimberlite/machine/runtime';
import { nodeHasher } from '@kimberlite/node-base/checksums';
import { StartError } from '@kimberlite/node-base/start-error';
import { version } from '../platform/version.ts';
import { guard, installPurityGuard, temporaryGuard } from './purity-guard.ts';
import { type CodeVersions, versionField } from './state-mark-file.ts';

/** A machine's module, imported and checked. */
export interface LoadedMachine extends Program, Pick<LoadedModule, 'warnings'> {
  /** All exports of the module. */
  readonly exports: Readonly<Record<string, unknown>>;
  readonly code: CodeVersions;
}

/**
 * Node.js imports a JavaScript module natively. Its hash omits its imports, to match the hashes in existing
 * `state-marks` files.
 */
async function importModule(path: string): Promise<Pick<LoadedModule, 'exports' | 'hash' | 'warnings'>> {
  if (isTypeScript(path)) return loadModule(path, 'the machine');
  if (statSync(path, { throwIfNoEntry: false })?.isFile() !== true) {
    throw new StartError(`the machine ${path} is not a file; give the path of its JavaScript or TypeScript module`);
  }
  try {
    noteApplicationFile(realpathSync(path));
    const exports = await loadAs('the machine', () => import(pathToFileURL(path).href));
    return { exports, hash: nodeHasher(readFileSync(path)).slice(0, 12) };
  } catch (error) {
    throw new StartError(`the machine ${path} cannot be imported: ${errorMessage(error)}`);
  }
}

/**
 * The version of zod that the machine uses. It is read from a schema, because the application may have its own copy.
 */
function zodVersionOf({ commands }: AnyMachine): string {
  const [schema] = Object.values(commands);
  const found = (schema as { readonly _zod?: { readonly version?: Record<string, number> } } | undefined)?._zod
    ?.version;
  return found === undefined ? '' : `${found['major']}.${found['minor']}.${found['patch']}`;
}

const codeVersionsOf = (hash: string, machine: AnyMachine): CodeVersions => ({
  module: hash,
  zod: versionField(zodVersionOf(machine)),
  node: versionField(process.versions.node),
  kimberlite: versionField(version),
});

function checkInitial(program: Program, source: string): void {
  for (const each of versionsOf(program.machine)) {
    try {
      program.guard(() => holdState(each, each.initial()));
    } catch (error) {
      throw new StartError(`initial fails in version ${each.version} of ${source}: ${errorMessage(error)}`);
    }
  }
}

/**
 * Imports the operator's module, which runs with all rights of this process. Rejects with a `StartError` if it is
 * unusable.
 */
export async function loadMachine(path: string): Promise<LoadedMachine> {
  installPurityGuard();
  const { exports, hash, warnings } = await importModule(path);
  const problem = problemOfMachine(exports['default']);
  if (problem !== null) {
    throw new StartError(
      `${path} does not export a machine: ${problem}; write \`export default defineMachine({ … })\``,
    );
  }
  const machine = exports['default'] as AnyMachine;
  checkInitial({ machine, guard }, path);
  return { machine, guard, exports, warnings, code: codeVersionsOf(hash, machine) };
}

/**
 * Prepares a valid definition that the calling process has imported itself. Throws a `StartError` if `initial` fails.
 */
export function adoptMachine(machine: AnyMachine): LoadedMachine {
  const program = { machine, guard: temporaryGuard };
  checkInitial(program, `machine "${machine.name}"`);
  return { exports: { default: machine }, code: codeVersionsOf(versionField(''), machine), ...program };
}
