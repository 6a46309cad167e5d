import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { API, type Checker, ModifierFlags, type Symbol as Declared, SymbolFlags } from 'typescript/async';
import { temporaryDirectory } from '../../support/files.ts';
import type { Build } from './build.ts';

/**
 * Packages whose interfaces are options, results and JSON documents. Elsewhere only classes have their members listed.
 */
const packagesWithPublicFields = [
  'client',
  'client/machine',
  'client/functions',
  'client/react',
  'functions',
  'auth',
  'testing',
  'machine',
  'cli',
  'node',
  'wire',
];

async function publicMembers(checker: Checker, symbol: Declared): Promise<string[]> {
  const names: string[] = [];
  const own = [...(await symbol.getExports()).values()];
  for (const member of [
    ...own,
    ...(await checker.getPropertiesOfType(await checker.getDeclaredTypeOfSymbol(symbol))),
  ]) {
    const declaration = await member.declarations[0]?.resolve();
    if (declaration === undefined || member.name.endsWith('#private')) continue;
    if ('modifierFlags' in declaration && Number(declaration.modifierFlags) & ModifierFlags.Private) continue;
    // The compiler names a well-known symbol `__@asyncDispose@123`, with a number that varies.
    names.push(member.name.replace(/^__@(\w+)@\d+$/, '[$1]'));
  }
  return names;
}

async function exportsOf(checker: Checker, module: Declared, name: string): Promise<string[]> {
  const lines: string[] = [];
  const withMembers = SymbolFlags.Class | (packagesWithPublicFields.includes(name) ? SymbolFlags.Interface : 0);
  for (const exported of await checker.getExportsOfModule(module)) {
    const symbol = exported.flags & SymbolFlags.Alias ? await checker.getAliasedSymbol(exported) : exported;
    if (symbol.flags & SymbolFlags.Type) lines.push(`${name} type ${exported.name}`);
    const members = symbol.flags & withMembers ? await publicMembers(checker, symbol) : [];
    lines.push(...members.map((member) => `${name} member ${exported.name}.${member}`));
  }
  return lines;
}

/** The values behind each entry point of the `kimberlite` package, such as `kimberlite/client`. */
function listEntryPoints(root: string): string[] {
  const manifest = join(root, 'package.json');
  const { exports = {} } = JSON.parse(readFileSync(manifest, 'utf8')) as { exports?: Record<string, unknown> };
  return Object.keys(exports)
    .filter((path) => !path.endsWith('.json'))
    .map((path) => `kimberlite${path.slice(1)}`)
    .flatMap((name) => Object.keys(createRequire(manifest)(name)).map((value) => `${name} value ${value}`));
}

/** One line for each value, type and public member that the packages of a build export. */
export async function listExports({ root }: Build): Promise<string[]> {
  const client = createRequire(join(root, 'packages/client/package.json'));
  // Its folder differs between releases.
  const functionsEntry = client('./package.json').exports['./functions']?.default ?? 'dist/functions/index.js';
  const folders = [
    ...readdirSync(join(root, 'packages')).map((name) => ({ name, dist: join(root, 'packages', name, 'dist') })),
    { name: 'client/machine', dist: join(root, 'packages/client/dist/machine') },
    { name: 'client/functions', dist: join(root, 'packages/client', functionsEntry, '..') },
    { name: 'client/react', dist: join(root, 'packages/client/dist/react') },
    { name: 'sim', dist: join(root, 'sim/dist') },
  ];
  const entryOf = ({ dist }: { readonly dist: string }): string => join(dist, 'index.d.ts');
  const built = folders.filter((folder) => existsSync(entryOf(folder)));
  const scratch = temporaryDirectory();
  const config = join(scratch.path, 'tsconfig.json');
  const compilerOptions = { module: 'nodenext', lib: ['esnext'], types: [] };
  writeFileSync(config, JSON.stringify({ compilerOptions, files: built.map(entryOf) }));
  const api = new API({ cwd: scratch.path });
  try {
    const [project] = (await api.createSnapshot({ openProjects: [config] })).getProjects();
    const lines = listEntryPoints(root);
    for (const folder of built) {
      const source = await project?.program.getSourceFile(entryOf(folder));
      const module = source && (await project?.checker.getSymbolAtLocation(source));
      if (project === undefined || module === undefined) throw new Error(`cannot read ${entryOf(folder)}`);
      const { name, dist } = folder;
      const values = Object.keys(createRequire(import.meta.url)(join(dist, 'index.js')));
      lines.push(
        ...values.map((value) => `${name} value ${value}`),
        ...(await exportsOf(project.checker, module, name)),
      );
    }
    return lines.sort();
  } finally {
    await api.close();
    scratch.remove();
  }
}
