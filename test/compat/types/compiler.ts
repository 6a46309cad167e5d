import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { API, type Project } from 'typescript/async';
import { temporaryDirectory } from '../../support/files.ts';
import type { Build } from '../release/build.ts';

/** The workspace package and export behind each entry point of the `kimberlite` package. */
const sources: Readonly<Record<string, readonly [folder: string, path: string]>> = {
  auth: ['auth', '.'],
  'better-auth': ['better-auth', '.'],
  client: ['client', '.'],
  drill: ['client', './workload'],
  functions: ['functions', '.'],
  'functions-client': ['client', './functions'],
  machine: ['machine', '.'],
  'machine-client': ['client', './machine'],
  react: ['client', './react'],
  testing: ['testing', '.'],
};

/** The declaration file of each entry point that a build has, by a name such as `kimberlite/client`. */
export function entryPointsOf({ root }: Build): ReadonlyMap<string, string> {
  const entries = Object.entries(sources).flatMap(([name, [folder, path]]) => {
    const manifest = join(root, 'packages', folder, 'package.json');
    const types = existsSync(manifest) && JSON.parse(readFileSync(manifest, 'utf8')).exports[path]?.types;
    return typeof types === 'string' ? [[`kimberlite/${name}`, join(manifest, '..', types)] as const] : [];
  });
  return new Map(entries);
}

/** A line of a file that does not compile. */
export interface Failure {
  readonly line: string;
  readonly message: string;
}

/** A strict project that imports the entry points of a build. */
export interface Compilation extends AsyncDisposable {
  readonly project: Project;
  pathOf(file: number): string;
  failures(file: number): Promise<Failure[]>;
}

const compilerOptions = {
  strict: true,
  noUncheckedIndexedAccess: true,
  noPropertyAccessFromIndexSignature: true,
  target: 'es2022',
  module: 'nodenext',
  lib: ['esnext', 'dom'],
  types: [],
  skipLibCheck: true,
};

export async function compile(build: Build, texts: readonly string[]): Promise<Compilation> {
  const scratch = temporaryDirectory();
  const pathOf = (file: number): string => join(scratch.path, `${file}.mts`);
  for (const [file, text] of texts.entries()) writeFileSync(pathOf(file), text);
  const paths = Object.fromEntries(Array.from(entryPointsOf(build), ([name, path]) => [name, [path]]));
  const config = join(scratch.path, 'tsconfig.json');
  writeFileSync(config, JSON.stringify({ compilerOptions: { paths, ...compilerOptions } }));
  const api = new API({ cwd: scratch.path });
  const [project] = (await api.createSnapshot({ openProjects: [config] })).getProjects();
  if (project === undefined) throw new Error(`cannot open ${config}`);
  return {
    project,
    pathOf,
    async failures(file) {
      const text = texts[file] ?? '';
      const [syntax] = await project.program.getSyntacticDiagnostics(pathOf(file));
      const lineAt = (at: number): string => text.slice(text.lastIndexOf('\n', at) + 1, text.indexOf('\n', at));
      if (syntax !== undefined) throw new Error(`${syntax.text} ${lineAt(syntax.pos)}`);
      const found = await project.program.getSemanticDiagnostics(pathOf(file));
      return found.map(({ pos, text: message }) => ({ line: lineAt(pos), message }));
    },
    async [Symbol.asyncDispose]() {
      await api.close();
      scratch.remove();
    },
  };
}
