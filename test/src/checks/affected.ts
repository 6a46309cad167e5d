// Finds the test files that a change can affect, from imports and the dependencies between packages.
import { posix } from 'node:path';

export interface Sources {
  /** Every file under `packages`, `sim` and `test`. */
  readonly files: readonly string[];
  readonly tests: readonly string[];
  readonly read: (path: string) => string;
}

export interface Affected {
  /** Tests that use a changed file themselves, or belong to a package whose source changed. */
  readonly near: readonly string[];
  /** Tests that reach the change through another package, or through the processes that they start. */
  readonly far: readonly string[];
}

/** These change how every test is built or run. */
const configuration =
  /^(package\.json|pnpm-.*|tsconfig.*|vitest\.config\.ts|test\/(package\.json|support\/runner\/.*))$/;

/** Tests of the whole repository, which read sources and documents as text. */
const readsEverything = /^test\/repo\//;

const packageOf = (path: string): string | undefined => /^(packages\/[\w-]+|sim)(?=\/)/.exec(path)?.[0];
const isCode = (path: string): boolean => /\.(m?js|tsx?)$/.test(path);
const isTestCode = (path: string): boolean => /^(packages\/[\w-]+\/|sim\/)?test\//.test(path);

/** The package of a file that is built or shipped, or undefined for any other file. */
const productOf = (path: string): string | undefined =>
  isTestCode(path) || path.endsWith('.md') ? undefined : packageOf(path);

/** The files that a test's file imports or names, and the packages whose code it may run. */
function usesOf(path: string, text: string, known: ReadonlySet<string>): string[] {
  const literals = [...text.matchAll(/(['"`])([\w@./-]+)\1/g)].map(([, , literal = '']) => literal);
  return literals.flatMap((literal) => {
    const name = /^@kimberlite\/([\w-]+)/.exec(literal)?.[1];
    if (name !== undefined) return name === 'sim' ? name : `packages/${name}`;
    // The public package and the command line contain all others.
    if (/^kimberlite\/|\bkimberlite\.js$/.test(literal)) return 'packages/cli';
    const file = [posix.join(posix.dirname(path), literal), literal].find((each) => known.has(each));
    return file === undefined ? [] : (productOf(file) ?? file);
  });
}

/** For each file or package, the test code and the packages that use it. */
function usersOf({ files, read }: Sources): Map<string, string[]> {
  const known = new Set(files);
  const users = new Map<string, string[]>();
  for (const path of files) {
    const user = path === `${packageOf(path)}/package.json` ? packageOf(path) : path;
    if (user === undefined || (user === path && !(isTestCode(path) && isCode(path)))) continue;
    for (const used of new Set(usesOf(path, read(path), known))) users.set(used, [...(users.get(used) ?? []), user]);
  }
  return users;
}

function reachedFrom(starts: readonly string[], users: ReadonlyMap<string, readonly string[]>): Set<string> {
  const reached = new Set(starts);
  // A set's iterator also visits what is added meanwhile.
  for (const used of reached) for (const user of users.get(used) ?? []) reached.add(user);
  return reached;
}

/** Tests read documents, fixtures and examples by computed paths, so any test code that names the folder may use one. */
function readersOf(path: string, { files, read }: Sources): string[] {
  const [top = path] = path.split('/');
  const code = files.filter((file) => isTestCode(file) && isCode(file));
  if (!isTestCode(path)) return code.filter((file) => [`'${top}`, `/${top}`].some((name) => read(file).includes(name)));
  let folder = posix.dirname(path);
  const hasTests = (): boolean => files.some((file) => posix.dirname(file) === folder && file.endsWith('.test.ts'));
  while (folder.includes('/') && !hasTests()) folder = posix.dirname(folder);
  return code.filter((file) => file.startsWith(`${folder}/`));
}

export function affectedTests(changed: readonly string[], sources: Sources): Affected {
  if (changed.length === 0) return { near: [], far: [] };
  const users = usersOf(sources);
  const packages = changed.flatMap((path) => productOf(path) ?? []);
  const others = changed.filter((path) => productOf(path) === undefined);
  // Code that nothing imports is started or copied by a computed path.
  const isData = (path: string): boolean =>
    isCode(path) ? !users.has(path) && !path.endsWith('.test.ts') : !/^(packages|sim|test)\/.*README\.md$/.test(path);
  const direct = reachedFrom([...others, ...others.filter(isData).flatMap((path) => readersOf(path, sources))], users);
  const indirect = reachedFrom(packages, users);
  const isNear = (test: string): boolean =>
    direct.has(test) || readsEverything.test(test) || packages.includes(packageOf(test) ?? '');
  const isFar = (test: string): boolean =>
    changed.some((path) => configuration.test(path)) ||
    indirect.has(test) ||
    indirect.has(packageOf(test) ?? '') ||
    // A test that crosses packages may start any command or pack the tarball.
    (packages.length > 0 && test.startsWith('test/'));
  return { near: sources.tests.filter(isNear), far: sources.tests.filter((test) => !isNear(test) && isFar(test)) };
}
