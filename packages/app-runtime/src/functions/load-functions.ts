import { editionHas, type Functions, problemOfFunctions, withSchemaExports } from '@kimberlite/functions/runtime';
import { Lifetime } from '../containment/lifetime.ts';
import { type LoadedModule, loadModule, ModuleError, type ModuleTexts } from '../modules/load-module.ts';

/** A module of functions, loaded and checked. */
export interface LoadedFunctions extends LoadedModule {
  /** The default export. */
  readonly functions: Functions;
}

/** Loads a module of functions with {@link loadModule}. Rejects with a `ModuleError` if it is unusable. */
export async function loadFunctions(path: string, texts?: ModuleTexts, lifetime?: Lifetime): Promise<LoadedFunctions> {
  const module = await loadModule(path, 'the functions module', texts, lifetime);
  const functions = module.exports['default'];
  const problem = problemOfFunctions(functions);
  if (problem !== null) {
    const fix = 'write `export default defineFunctions({ … })`';
    throw new ModuleError(`${path} does not export functions: ${problem}; ${fix}`, module.files);
  }
  if (lifetime !== undefined) lifetime.hasBriefCallbacks = editionHas(functions as Functions, 'brief-callbacks');
  return { functions: withSchemaExports(functions as Functions, module.exports), ...module };
}

/**
 * A module of functions, with a `Lifetime` that tracks the timers and sockets that it has opened. Ending the lifetime
 * closes them if the module's edition includes `stopped-releases`.
 */
export interface StoppableFunctions extends LoadedFunctions {
  readonly lifetime: Lifetime;
}

/** Like {@link loadFunctions}, for a process that will load the files again. */
export async function loadStoppableFunctions(path: string): Promise<StoppableFunctions> {
  const lifetime = new Lifetime({ isOfFiles: true });
  const loaded = await loadFunctions(path, undefined, lifetime);
  lifetime.putInForce(editionHas(loaded.functions, 'stopped-releases'));
  return { lifetime, ...loaded };
}
