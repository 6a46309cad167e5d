import { existsSync, lstatSync, mkdirSync, realpathSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Works around a bug in `npm install --global <git URL>`. npm passes `--global` on to the install that prepares its
 * temporary clone, which replaces the package's directory with a link to that clone. npm would then delete the clone
 * and report success. Restoring the empty directory lets npm unpack the package there.
 */
export function undoGlobalLink(clone: string, env: NodeJS.ProcessEnv): void {
  // npm sets the first variable only while it prepares a git dependency, so `npm link` is unaffected.
  if (env._PACOTE_NO_PREPARE_ === undefined || env.npm_config_global_prefix === undefined) return;
  const installed = join(env.npm_config_global_prefix, 'lib/node_modules/kimberlite');
  if (!existsSync(installed) || !lstatSync(installed).isSymbolicLink()) return;
  if (realpathSync(installed) !== realpathSync(clone)) return;
  unlinkSync(installed);
  mkdirSync(installed);
}
