import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';

const root = fileURLToPath(new URL('../..', import.meta.url));

/** The packages in import order, and what each may import. */
const packages: Record<string, { path: string; may: readonly string[]; pure: boolean }> = {
  base: { path: 'packages/base', may: [], pure: true },
  language: { path: 'packages/language', may: ['base'], pure: true },
  kernel: { path: 'packages/kernel', may: ['base', 'language'], pure: true },
  vsr: { path: 'packages/vsr', may: ['base'], pure: true },
  log: { path: 'packages/log', may: ['base'], pure: true },
  // adapter: only in the entry point, which keeps the names that releases exported.
  wire: { path: 'packages/wire', may: ['base', 'language', 'kernel', 'vsr', 'adapter'], pure: true },
  adapter: { path: 'packages/adapter', may: ['base', 'kernel', 'vsr', 'wire'], pure: true },
  host: { path: 'packages/host', may: ['base', 'vsr', 'log', 'wire', 'adapter'], pure: true },
  machine: { path: 'packages/machine', may: ['base', 'kernel', 'vsr', 'wire', 'adapter'], pure: true },
  replay: { path: 'packages/replay', may: ['base', 'kernel', 'vsr', 'log', 'wire', 'adapter'], pure: true },
  auth: { path: 'packages/auth', may: ['base'], pure: false },
  client: { path: 'packages/client', may: ['base', 'language', 'wire', 'machine'], pure: false },
  functions: { path: 'packages/functions', may: ['base', 'kernel', 'vsr', 'wire', 'adapter', 'client'], pure: false },
  'better-auth': { path: 'packages/better-auth', may: ['functions'], pure: false },
  tooling: { path: 'packages/tooling', may: ['base', 'kernel', 'wire', 'auth', 'client'], pure: false },
  sim: {
    path: 'sim',
    may: ['base', 'kernel', 'vsr', 'log', 'wire', 'adapter', 'host', 'machine', 'client', 'functions', 'tooling'],
    pure: false,
  },
  'node-base': { path: 'packages/node-base', may: ['base', 'kernel', 'wire', 'host', 'client'], pure: false },
  'app-runtime': {
    path: 'packages/app-runtime',
    may: ['base', 'kernel', 'vsr', 'wire', 'adapter', 'host', 'machine', 'auth', 'client', 'functions', 'node-base'],
    pure: false,
  },
  node: {
    path: 'packages/node',
    may: [
      'base',
      'kernel',
      'vsr',
      'log',
      'wire',
      'adapter',
      'host',
      'machine',
      'replay',
      'auth',
      'client',
      'functions',
      'node-base',
      'app-runtime',
    ],
    pure: false,
  },
  testing: { path: 'packages/testing', may: ['base', 'machine', 'auth', 'client', 'functions', 'node'], pure: false },
  dashboard: {
    path: 'packages/dashboard',
    may: ['base', 'kernel', 'vsr', 'log', 'wire', 'replay', 'client'],
    pure: false,
  },
  // wire: a probe has to ask one particular replica, which the SDK by design does not.
  drill: { path: 'packages/drill', may: ['base', 'wire', 'client', 'tooling', 'node', 'sim'], pure: false },
  'import-export': {
    path: 'packages/import-export',
    may: ['base', 'kernel', 'wire', 'client', 'tooling'],
    pure: false,
  },
  backup: {
    path: 'packages/backup',
    may: ['base', 'kernel', 'vsr', 'log', 'wire', 'adapter', 'machine', 'replay', 'tooling', 'node'],
    pure: false,
  },
  operations: {
    path: 'packages/operations',
    may: ['base', 'wire', 'auth', 'client', 'tooling', 'node', 'backup'],
    pure: false,
  },
  cli: {
    path: 'packages/cli',
    may: [
      'base',
      'kernel',
      'vsr',
      'log',
      'wire',
      'host',
      'machine',
      'replay',
      'auth',
      'client',
      'tooling',
      'sim',
      'node',
      'dashboard',
      'drill',
      'import-export',
      'backup',
      'operations',
    ],
    pure: false,
  },
};

/** Libraries a pure package may use: they run anywhere and read neither clock nor network. */
const pureLibraries: Record<string, readonly string[]> = {
  kernel: ['sorted-btree'],
  wire: ['msgpackr', 'zod'],
  adapter: ['zod'],
  machine: ['zod'],
};

interface Manifest {
  readonly dependencies?: Record<string, string>;
  readonly peerDependencies?: Record<string, string>;
  readonly engines?: { readonly node?: string };
  readonly packageManager?: string;
}

const text = (path: string): string => readFileSync(join(root, path), 'utf8');
const manifest = (path: string): Manifest => JSON.parse(text(join(path, 'package.json'))) as Manifest;
const workspaceName = (name: string): string | null => /^@kimberlite\/(.+)$/.exec(name)?.[1] ?? null;

function sourceFiles(directory: string): string[] {
  if (!existsSync(join(root, directory))) return [];
  return readdirSync(join(root, directory), { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile() && /\.tsx?$/.test(entry.name))
    .map((entry) => relative(root, join(entry.parentPath, entry.name)));
}

/** Every module a file names: static, re-exported, dynamic, type-only. */
function imports(file: string): string[] {
  // Matches only plain import clauses, which is enough without a parser.
  const patterns = [
    /^[ \t]*(?:import|export)(?:\s+type)?\s+(?:\*(?:\s+as\s+\w+)?|\w+|\{[^}]*\}|\w+\s*,\s*\{[^}]*\})\s*from\s*['"]([^'"]+)['"]/gm,
    /^[ \t]*import\s*['"]([^'"]+)['"]/gm,
    /\bimport\s*\(\s*['"]([^'"]+)['"]/g,
  ];
  const source = text(file);
  return patterns.flatMap((pattern) => [...source.matchAll(pattern)].map((match) => match[1] ?? ''));
}

function tool(path: string, args: readonly string[]): { code: number; output: string } {
  const result = spawnSync(process.execPath, [join(root, path), ...args], { cwd: root, encoding: 'utf8' });
  return { code: result.status ?? 1, output: result.stdout + result.stderr };
}

describe.each(Object.entries(packages))('%s', (name, pkg) => {
  const files = sourceFiles(join(pkg.path, 'src'));

  it('declares only allowed packages', () => {
    const declared = Object.keys(manifest(pkg.path).dependencies ?? {}).flatMap((d) => workspaceName(d) ?? []);
    expect(declared.filter((d) => !pkg.may.includes(d))).toEqual([]);
  });

  it('references only allowed packages, including every one that it declares', () => {
    const config = JSON.parse(text(join(pkg.path, 'tsconfig.json'))) as { references?: { path: string }[] };
    const referenced = (config.references ?? []).map(({ path }) =>
      join(pkg.path, path.replace(/\/tsconfig\.\w+\.json$/, '')),
    );
    const allowed = pkg.may.map((other) => packages[other]?.path);
    const own = (path: string): boolean => path === pkg.path;
    expect(referenced.filter((path) => !allowed.includes(path) && !own(path))).toEqual([]);
    for (const dependency of Object.keys(manifest(pkg.path).dependencies ?? {})) {
      const other = workspaceName(dependency);
      if (other !== null) expect(referenced).toContain(packages[other]?.path);
    }
  });

  it('imports only what it declares, and siblings inside its own src', () => {
    const { dependencies, peerDependencies } = manifest(pkg.path);
    const declared = Object.keys({ ...dependencies, ...peerDependencies });
    const strays: string[] = [];
    for (const file of files) {
      for (const specifier of imports(file)) {
        const inside = specifier.startsWith('.')
          ? join(dirname(file), specifier).startsWith(`${join(pkg.path, 'src')}/`) && /\.tsx?$/.test(specifier)
          : specifier.startsWith('node:')
            ? !pkg.pure
            : declared.some((d) => specifier === d || specifier.startsWith(`${d}/`));
        if (!inside) strays.push(`${file}: ${specifier}`);
      }
    }
    expect(strays).toEqual([]);
  });

  if (!pkg.pure) return;

  it('has no Node or DOM types, and only allowed libraries', () => {
    const config = JSON.parse(text(join(pkg.path, 'tsconfig.json'))) as {
      extends: string;
      compilerOptions: { types?: string[]; lib?: string[] };
    };
    expect(config.extends).toBe('../../tsconfig.base.json');
    expect(config.compilerOptions.types ?? []).toEqual([]);
    expect(config.compilerOptions.lib).toBeUndefined();
    const libraries = Object.keys(manifest(pkg.path).dependencies ?? {}).filter((d) => workspaceName(d) === null);
    expect(libraries.filter((d) => !(pureLibraries[name] ?? []).includes(d))).toEqual([]);
  });

  it('has no reference that would pull node types into the program', () => {
    const pulls = files.filter((file) => /^\s*\/\/\/\s*<reference|@ts-(ignore|expect-error|nocheck)/m.test(text(file)));
    expect(pulls).toEqual([]);
  });
});

describe("wire and the kernel's adapter", () => {
  const entry = 'packages/wire/src/index.ts';
  const namesFrom = (file: string, specifier: string): string[] =>
    [...text(file).matchAll(/\{([^{}]*)\} from '([^']+)'/g)].flatMap(([, names = '', from]) =>
      from === specifier ? (names.match(/\b(?!type\b)\w+/g) ?? []) : [],
    );

  it("meet only in wire's entry point, which the adapter does not import", () => {
    const importers = (path: string, specifier: string): string[] =>
      sourceFiles(path).filter((file) => imports(file).includes(specifier));
    expect(importers('packages/wire/src', '@kimberlite/adapter')).toEqual([entry]);
    expect(importers('packages/adapter/src', '@kimberlite/wire')).toEqual([]);
  });

  it("leave no package that imports the adapter's names from wire", () => {
    const kept = namesFrom(entry, '@kimberlite/adapter');
    expect(kept).toContain('createKernelStateMachine');
    const files = Object.values(packages).flatMap(({ path }) => sourceFiles(join(path, 'src')));
    expect(files.filter((file) => namesFrom(file, '@kimberlite/wire').some((name) => kept.includes(name)))).toEqual([]);
  });
});

it('the SDK loads neither the kernel, the replica nor the log', () => {
  const { buildSync } = createRequire(join(root, 'sim/package.json'))('esbuild');
  const entryPoints = ['packages/client/dist/index.js'];
  const options = { absWorkingDir: root, bundle: true, write: false, metafile: true, platform: 'node', format: 'esm' };
  const loaded = Object.keys(buildSync({ entryPoints, ...options }).metafile.inputs);
  const names = new Set(loaded.flatMap((file) => /^packages\/(\w+)/.exec(file)?.[1] ?? []));
  expect([...names].sort()).toEqual(['base', 'client', 'language', 'wire']);
});

describe('the base configuration', () => {
  it('has no node types and no DOM', () => {
    const { compilerOptions } = JSON.parse(text('tsconfig.base.json')) as {
      compilerOptions: { types: string[]; lib: string[] };
    };
    expect(compilerOptions.types).toEqual([]);
    expect(compilerOptions.lib.filter((lib) => !/^(ES\d{4}|ESNext\.Disposable)$/.test(lib))).toEqual([]);
  });

  it('pins one pnpm everywhere', () => {
    const { packageManager } = manifest('.');
    expect(text('packages/cli/bin/tools.js')).toContain(`pnpmVersion = '${packageManager?.replace('pnpm@', '')}'`);
  });

  it('compiles every package', () => {
    const config = JSON.parse(text('tsconfig.json')) as { references: { path: string }[] };
    const paths = config.references.map((reference) => reference.path);
    for (const pkg of Object.values(packages)) expect(paths).toContain(pkg.path);
  });
});

/** The probes must fail. One stray import of Node's types would silently disable these checks. */
describe('the purity checks', () => {
  it('refuse Node and browser names at compile time', () => {
    const { code, output } = tool('node_modules/typescript/bin/tsc', [
      '-p',
      'test/repo/probe/tsconfig.json',
      '--pretty',
      'false',
    ]);
    expect(code).not.toBe(0);
    for (const name of [
      'node:fs',
      'Buffer',
      'process',
      'setTimeout',
      'fetch',
      'crypto',
      'performance',
      'TextEncoder',
    ]) {
      expect(output).toMatch(new RegExp(`impure\\.ts\\(\\d+,\\d+\\): error TS\\d+: Cannot find .*'${name}'`));
    }
  });

  it('compile the probe with the same types as every pure package', () => {
    const probe = JSON.parse(text('test/repo/probe/tsconfig.json')) as { extends: string; compilerOptions: object };
    expect(probe.extends).toBe('../../../tsconfig.base.json');
    expect(Object.keys(probe.compilerOptions).sort()).toEqual([
      'composite',
      'declaration',
      'noEmit',
      'rewriteRelativeImportExtensions',
    ]);
    for (const [name, pkg] of Object.entries(packages).filter(([, { pure }]) => pure)) {
      const { output } = tool('node_modules/typescript/bin/tsc', ['-p', pkg.path, '--noEmit', '--listFilesOnly']);
      expect(output).toContain('lib.es2023.d.ts');
      const foreign = output.split('\n').filter((file) => /@types\/|lib\.dom|lib\.webworker|undici-types/.test(file));
      expect([name, foreign]).toEqual([name, []]);
    }
  });

  it('refuse Date, Math.random, locales and promises in the linter', () => {
    const { code, output } = tool('node_modules/oxlint/bin/oxlint', ['--format=unix', 'test/repo/probe']);
    expect(code).not.toBe(0);
    const refused = (file: string): number[] => {
      const lines = [...output.matchAll(new RegExp(`${file}:(\\d+):`, 'g'))].map((match) => Number(match[1]));
      return [...new Set(lines)].sort((a, b) => a - b);
    };
    const marked = (file: string): number[] =>
      text(`test/repo/probe/${file}`)
        .split('\n')
        .flatMap((line, index) => (/^(export|import) /.test(line) ? [index + 1] : []));
    const quiet = (file: string): number[] => marked(file).filter((line) => !refused(file).includes(line));
    expect(quiet('impure-lint.ts')).toEqual([]);
    expect(quiet('impure.ts')).toEqual([]);
  });

  it("apply the probe's lint rules to every pure package", () => {
    const { overrides } = JSON.parse(text('.oxlintrc.json')) as {
      overrides: { files: string[]; rules: Record<string, unknown> }[];
    };
    const pure = overrides.find((override) => 'no-restricted-globals' in override.rules)?.files ?? [];
    for (const pkg of Object.values(packages).filter((r) => r.pure)) expect(pure).toContain(`${pkg.path}/src/**`);
  });
});
