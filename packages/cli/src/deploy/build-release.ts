import { readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import {
  decodeTextFile,
  isSafePath,
  type PackedRelease,
  packRelease,
  releaseBytesMax,
  releaseFilesMax,
} from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';
import { bundlePackages } from './bundle-packages.ts';
import { bundlerFor } from './bundler.ts';
import { editionInSources } from './edition-warnings.ts';
import { HostPackages } from './host-packages.ts';
import { isPrivateKey } from './package-copies.ts';
import { isInside, nameIn } from './release-paths.ts';
import { type Import, traceModule } from './trace-module.ts';

/** The inputs of a release. All paths are absolute, with symbolic links resolved. */
export interface Project {
  readonly directory: string;
  readonly module: string;
  readonly site: string | undefined;
  /** Files and directories that the module reads. */
  readonly include: readonly string[];
  readonly external: readonly string[];
}

interface BuiltRelease extends PackedRelease {
  readonly onHosts: readonly string[];
  /** What the operator must know about packages that the release does not hold in full. */
  readonly notes: readonly string[];
  readonly guessedEdition: string | undefined;
}

const bytesOf = (paths: ReadonlyMap<string, string>): number =>
  [...paths.values()].reduce((sum, path) => sum + statSync(path).size, 0);
const refuse = (problem: string, fix: string): Error => fail('ReleaseInvalid', `${problem}.`, `${fix}.`);

/**
 * Yields the files at or below `path`, except hidden ones such as `.env`. `parents` holds the real paths of the
 * enclosing directories, outermost first, to detect links that lead outside or form a loop.
 */
function* filesIn(path: string, parents: readonly string[] = []): Generator<string> {
  const real = realpathSync(path);
  if (!isInside(parents[0] ?? real, real) || parents.includes(real))
    throw refuse(`The link ${path} leads out of its directory, to ${real}`, 'Replace it with a copy');
  const stats = statSync(real);
  if (stats.isFile()) yield path;
  for (const name of stats.isDirectory() ? readdirSync(path) : [])
    if (!name.startsWith('.') || name === '.well-known') yield* filesIn(join(path, name), [...parents, real]);
}

/** Reads files by their names in the release. */
function readAll(paths: ReadonlyMap<string, string>, otherBytes: number): Map<string, Uint8Array> {
  const bytes = bytesOf(paths) + otherBytes;
  if (paths.size >= releaseFilesMax || bytes > releaseBytesMax) {
    const limit = `the limits are ${releaseFilesMax} files and ${releaseBytesMax} bytes`;
    throw refuse(
      `The release has ${paths.size + 1} files of ${bytes} bytes, and ${limit}`,
      'Keep large media in object storage',
    );
  }
  const contents = new Map<string, Uint8Array>();
  for (const [name, path] of paths) {
    if (!isSafePath(name))
      throw refuse(`${JSON.stringify(path)} has a name that some systems cannot store`, 'Rename it');
    const data = readFileSync(path);
    if (isPrivateKey(data))
      throw refuse(
        `${path} is a private key`,
        "Keep it out of the release; secrets belong in the nodes' environment, as by `kimberlite env set`",
      );
    contents.set(name, data);
  }
  return contents;
}

/** Packs a project's code, packages and site into a release, without running any of the application's code. */
export async function buildRelease(project: Project): Promise<BuiltRelease> {
  const { directory, module, site } = project;
  const [bundle, onHosts] = [bundlerFor(directory, module), new HostPackages(project.external)];
  const traced = await traceModule(bundle, module, onHosts);
  const included = project.include.flatMap((path) => [...filesIn(path)]);
  const code = [...traced.files, ...included];
  let root = directory;
  while (root !== dirname(root) && !code.every((path) => isInside(root, path))) root = dirname(root);

  const [members, names] = [new Map<string, Import>(), new Map<string, string>()];
  const links = traced.imports.map((each) => {
    const { kind, specifier, file } = each;
    const asked = { importer: nameIn(root, each.importer), kind, specifier };
    if (!each.isPackage) return { file: nameIn(root, file), ...asked };
    const member = names.get(kind + file) ?? `package${names.size}`;
    names.set(kind + file, member);
    members.set(member, each);
    return { member, ...asked };
  });

  const paths = new Map(code.map((path) => [`code/${nameIn(root, path)}`, path]));
  if (site !== undefined) for (const path of filesIn(site)) paths.set(`site/${nameIn(site, path)}`, path);
  if (site !== undefined && paths.has(`site/${nameIn(site, module)}`))
    throw refuse(
      `The site contains ${module}, which anyone could then download`,
      'Pass --site the directory that holds only the built site',
    );
  const space = { bytes: releaseBytesMax - bytesOf(paths), files: releaseFilesMax - paths.size };
  const packages = await bundlePackages(bundle, members, { directory, included, onHosts, space });
  const imports = links.map((link) => ('file' in link ? link : { file: packages.bundle, ...link }));
  const contents = readAll(paths, packages.files.get(packages.bundle)?.length ?? 0);
  for (const [name, data] of packages.files) contents.set(`code/${name}`, data);
  const guessedEdition = editionInSources([...traced.files].map((path) => decodeTextFile(readFileSync(path))));
  return {
    guessedEdition,
    notes: [...onHosts.notes(), ...packages.warnings.map((text) => `warning: ${text}`)],
    onHosts: [...onHosts.used].sort(),
    ...packRelease({ entry: nameIn(root, module), imports }, contents),
  };
}
