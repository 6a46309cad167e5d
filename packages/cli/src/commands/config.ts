import { existsSync } from 'node:fs';
import {
  checkSecurityFiles,
  type ConfigProblem,
  explainProblems,
  type LoadedModule,
  loadConfig,
  loadFunctions,
  loadMachine,
  ModuleError,
  NodeSecrets,
  StartError,
} from '@kimberlite/node';
import type { Command } from 'commander';
import { besideModule } from '../beside-module.ts';
import { type Context, examples, printJson, withJson } from '../context.ts';
import { checkPlaceholders } from '../placeholders.ts';
import { line } from '../terminal.ts';

const warningsOf = (key: 'functions' | 'machine', { warnings = [] }: Pick<LoadedModule, 'warnings'>): ConfigProblem[] =>
  warnings.map((warning) => ({
    severity: 'warning',
    key,
    message: `has an undefined import: ${warning}`,
    fix: 'Correct the import, unless the module expects that.',
  }));

async function checkFunctions(context: Context, path: string | undefined): Promise<readonly ConfigProblem[]> {
  if (path === undefined) return [];
  try {
    return warningsOf('functions', await besideModule(context, () => loadFunctions(path)));
  } catch (error) {
    if (!(error instanceof ModuleError)) throw error;
    return [
      {
        severity: 'error',
        key: 'functions',
        message: `is unusable: ${error.message}`,
        fix: 'Correct the module or its path.',
      },
    ];
  }
}

/**
 * Loads the machine to check it. A failure is only a warning, because scripts check a node's files on hosts that lack
 * the module.
 */
async function checkMachine(context: Context, path: string | undefined): Promise<readonly ConfigProblem[]> {
  try {
    return path === undefined ? [] : warningsOf('machine', await besideModule(context, () => loadMachine(path)));
  } catch (error) {
    if (!(error instanceof StartError)) throw error;
    const fix = 'The node will not start unless the module loads on its host.';
    return [{ severity: 'warning', key: 'machine', message: `is unusable here: ${error.message}`, fix }];
  }
}

/**
 * Checks the secrets file, and makes its variables available to the modules that are checked next. A problem is only a
 * warning, because the file may be usable on the node's own host.
 */
function checkSecrets(path: string | undefined): readonly ConfigProblem[] {
  try {
    if (path !== undefined) void new NodeSecrets(path);
    return [];
  } catch (error) {
    if (!(error instanceof StartError)) throw error;
    const fix = 'The node will not start unless it can use the file on its host.';
    return [{ severity: 'warning', key: 'secretsFile', message: `is unusable here: ${error.message}`, fix }];
  }
}

/** Reports a missing signing key. It is only a warning, because a node starts without this key. */
function checkSigningKey(path: string | undefined): readonly ConfigProblem[] {
  if (path === undefined || existsSync(path)) return [];
  const fix = 'Copy signing-key.pem there, or users cannot sign in at this node.';
  return [{ severity: 'warning', key: 'authSigningKey', message: `names a missing file: ${path}`, fix }];
}

export function addConfig(program: Command, context: Context): void {
  const config = program
    .command('config')
    .summary('check a configuration file')
    .description('Check configuration files.');
  const check = withJson(config.command('check'))
    .summary('validate a configuration file')
    .description(
      'Validate a configuration file, with the certificates, keys and modules that it names, and show how to fix each problem.',
    )
    .argument('<file>', 'check this YAML or JSON file')
    .action(async (file: string, options: { json?: boolean }) => {
      const loaded = loadConfig({ file });
      const found = loaded.ok
        ? [
            ...loaded.value.warnings,
            ...checkSecurityFiles(loaded.value.config),
            ...checkSecrets(loaded.value.config.secretsFile),
            ...checkSigningKey(loaded.value.config.authSigningKey),
            ...(await checkFunctions(context, loaded.value.config.functions)),
            ...(await checkMachine(context, loaded.value.config.machine)),
          ]
        : loaded.error;
      const problems = [...found, ...checkPlaceholders(file)];
      const ok = problems.every(({ severity }) => severity !== 'error');
      if (options.json === true) {
        const summary = { code: 'ConfigInvalid', message: `${file} has ${problems.length} problem(s).` };
        printJson(context, ok ? { ok: true, problems } : { ok: false, error: summary, problems });
      } else {
        if (problems.length > 0) line(ok ? context.terminal.out : context.terminal.err, explainProblems(problems));
        if (ok) line(context.terminal.out, `${file} is a valid configuration.`);
      }
      process.exitCode = ok ? 0 : 1;
    });
  examples(check, [['check a file before deploying it', 'kimberlite config check node-0.yaml']]);
}
