import { resolve } from 'node:path';
import {
  type LoadedMachine,
  loadMachine,
  loadStoppableFunctions,
  StartError,
  type StoppableFunctions,
} from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';
import type { Context } from './context.ts';

/** The flag and its help for commands that replay a data directory. */
export const machineOption = ['--machine <module>', 'replay with this state machine, if the cluster runs one'] as const;

/** Imports the module that `--machine` names. */
export async function requireModule(context: Context, path: string): Promise<LoadedMachine> {
  try {
    return await loadMachine(resolve(context.directory, path));
  } catch (error) {
    throw error instanceof StartError ? fail('MachineInvalid', error.message) : error;
  }
}

/** Loads the module that `--functions` names. */
export async function requireFunctions(context: Context, path: string): Promise<StoppableFunctions> {
  try {
    return await loadStoppableFunctions(resolve(context.directory, path));
  } catch (error) {
    throw error instanceof StartError ? fail('FunctionsInvalid', error.message) : error;
  }
}

/**
 * Loads the custom state machine at `path`. Without a path it returns null, which selects the built-in table kernel.
 */
export const machineFrom = async (context: Context, path: string | undefined): Promise<LoadedMachine | null> =>
  path === undefined ? null : requireModule(context, path);
