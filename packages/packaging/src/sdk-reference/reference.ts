import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { isExportSpecifier } from 'typescript/ast';
import { API, type Symbol as Declared, type Project, SymbolFlags } from 'typescript/sync';
import { type Declaration, declarationOf, withoutAlias } from './declarations.ts';
import { docstringOf, isInternal, tagsOf } from './docstring.ts';
import { anchorOf, type Links, link, sectionOf, sentence } from './markdown.ts';
import { type EntryPoint, entryPoints } from './pages.ts';

interface Entry {
  readonly declaration: Declaration;
  readonly page: string;
  /** False for a type that signatures name, but that cannot be imported. */
  readonly isExported: boolean;
}

const typesPageOf = ({ name, hasTypesPage }: EntryPoint): string => (hasTypesPage ? `${name}-types.md` : `${name}.md`);
const isLibrary = ({ declarations }: Declared): boolean => declarations[0]?.path.includes('/node_modules/') ?? true;

/** Opens the entry points' sources, so that the reference needs no build. */
function withProject<T>(repository: string, use: (project: Project) => T): T {
  const scratch = mkdtempSync(join(tmpdir(), 'kimberlite-reference-'));
  const api = new API({ cwd: scratch });
  try {
    const paths = {
      '@kimberlite/wire/client': [join(repository, 'packages/wire/src/client/index.ts')],
      '@kimberlite/client/internal': [join(repository, 'packages/client/src/internal.ts')],
      '@kimberlite/language/*': [join(repository, 'packages/language/src/*/index.ts')],
      '@kimberlite/*': [join(repository, 'packages/*/src/index.ts')],
    };
    const compilerOptions = { module: 'nodenext', lib: ['esnext', 'dom'], types: [], strict: true, paths };
    const files = entryPoints.map(({ source }) => join(repository, source));
    const config = join(scratch, 'tsconfig.json');
    writeFileSync(config, JSON.stringify({ compilerOptions, files }));
    const [project] = api.createSnapshot({ openProjects: [config] }).getProjects();
    if (project === undefined) throw new Error(`cannot open ${config}`);
    return use(project);
  } finally {
    api.close();
    rmSync(scratch, { recursive: true });
  }
}

function typesUsedBy({ uses, overloads, fields, methods }: Declaration): Declared[] {
  return [...uses, ...[...overloads, ...fields, ...[...methods.values()].flat()].flatMap((part) => part.uses)];
}

/** Finds the public exports, and the unexported types that a reader needs in order to understand them. */
function collectEntries(repository: string, { program, checker }: Project): Map<Declared, Entry> {
  const entries = new Map<Declared, Entry>();
  const seen = new Set<Declared>();
  const roots: [Declaration, EntryPoint][] = [];
  for (const entryPoint of entryPoints) {
    const source = program.getSourceFile(join(repository, entryPoint.source));
    const module = source && checker.getSymbolAtLocation(source);
    if (module === undefined) throw new Error(`cannot read ${entryPoint.source}`);
    const exports = checker.getExportsOfModule(module);
    const unknown = entryPoint.first.find((name) => !exports.some((exported) => exported.name === name));
    if (unknown !== undefined) throw new Error(`${entryPoint.source} does not export ${unknown}; update pages.ts`);
    for (const exported of exports) {
      const symbol = withoutAlias(checker, exported);
      const specifier = exported.declarations[0]?.resolve();
      const statement = specifier && isExportSpecifier(specifier) ? specifier.parent.parent : undefined;
      if (seen.has(symbol)) continue;
      seen.add(symbol);
      if (statement !== undefined && isInternal(statement)) continue;
      const { name } = exported;
      const hasTwin = exports.some((other) => other !== exported && anchorOf(other.name) === anchorOf(name));
      const heading = hasTwin && !(symbol.flags & SymbolFlags.Value) ? `${name} (type)` : name;
      let declaration = { ...declarationOf(checker, symbol), name, heading };
      if (isLibrary(symbol) && statement !== undefined) declaration = { ...declaration, doc: docstringOf(statement) };
      const isMain = symbol.flags & SymbolFlags.Value || entryPoint.first.includes(name);
      entries.set(symbol, {
        declaration,
        page: isMain ? `${entryPoint.name}.md` : typesPageOf(entryPoint),
        isExported: true,
      });
      roots.push([declaration, entryPoint]);
    }
  }
  const folders = entryPoints.map(({ source }) => join(repository, dirname(source)));
  for (const [user, entryPoint] of roots) {
    // Of another package's types, follow only the bases of interfaces. Anything more would pull in the whole kernel.
    const isOwn = folders.some((folder) => user.path.startsWith(folder));
    for (const symbol of isOwn ? typesUsedBy(user) : user.fields.length > 0 ? user.uses : []) {
      if (seen.has(symbol) || isLibrary(symbol)) continue;
      seen.add(symbol);
      const declaration = declarationOf(checker, symbol);
      if (tagsOf(declaration.doc, 'internal').length > 0) continue;
      roots.push([declaration, entryPoint]);
      const hasContent = declaration.fields.length > 0 || (declaration.doc.text !== '' && !declaration.isComputed);
      if (hasContent) entries.set(symbol, { declaration, page: typesPageOf(entryPoint), isExported: false });
    }
  }
  return entries;
}

function linksFrom(page: string, entries: ReadonlyMap<Declared, Entry>): Links {
  const address = (entry: Entry | undefined, member = ''): string | undefined => {
    if (entry === undefined) return undefined;
    const { name, heading, methods } = entry.declaration;
    return `${entry.page === page ? '' : entry.page}#${anchorOf(methods.has(member) ? name + member : heading)}`;
  };
  const named = (name: string): Entry | undefined =>
    [...entries.values()].find(({ declaration }) => declaration.name === name);
  const inherited = ({ bases, methods }: Declaration): [method: string, owner: Entry][] =>
    bases
      .flatMap((base) => entries.get(base) ?? [])
      .flatMap((owner) => [
        ...[...owner.declaration.methods.keys()].map((method): [string, Entry] => [method, owner]),
        ...inherited(owner.declaration),
      ])
      .filter(([method]) => !methods.has(method));
  return {
    toInherited: (heir) => inherited(heir).map(([method, owner]) => link(method, address(owner, method))),
    to: (symbol) => address(entries.get(symbol)),
    toName: (target, within) => {
      const [name = '', member] = target.split('.');
      return within.methods.has(name) ? `#${anchorOf(within.name + name)}` : address(named(name), member);
    },
  };
}

function pageOf(page: string, entryPoint: EntryPoint, entries: ReadonlyMap<Declared, Entry>): string {
  const { name, first, introduction } = entryPoint;
  const rank = ({ declaration, isExported }: Entry): number => {
    if (first.includes(declaration.name)) return first.indexOf(declaration.name);
    return first.length + (declaration.overloads.length > 0 ? 0 : isExported ? 1 : 2);
  };
  const own = [...entries.values()]
    .filter((entry) => entry.page === page)
    .sort((a, b) => rank(a) - rank(b) || (a.declaration.name < b.declaration.name ? -1 : 1));
  const contents = (label: string, isExported: boolean): string[] => {
    const listed = own.filter((entry) => entry.isExported === isExported).map(({ declaration }) => declaration);
    return sentence(
      label,
      listed.map((each) => link(each.name, `#${anchorOf(each.heading)}`)),
    );
  };
  const typesPage = typesPageOf(entryPoint);
  const head =
    page === `${name}.md`
      ? [
          `# kimberlite/${name}`,
          introduction,
          ...(page === typesPage ? [] : [`Options and results are in [Types](${typesPage}).`]),
        ]
      : [
          `# Types of kimberlite/${name}`,
          `The options and results of the [functions and classes](${name}.md). For raw commands and queries, see [their JSON forms](../commands.md).`,
        ];
  const links = linksFrom(page, entries);
  return `${[
    ...head,
    ...contents('Exports:', true),
    ...contents('Used in signatures, but not exported:', false),
    ...own.flatMap(({ declaration }) => sectionOf(declaration, links)),
  ].join('\n\n')}\n`;
}

/** Returns the text of each page of the SDK reference, by file name. */
export function sdkReference(repository: string): ReadonlyMap<string, string> {
  return withProject(repository, (project) => {
    const entries = collectEntries(repository, project);
    return new Map(
      entryPoints.flatMap((entryPoint) =>
        [...new Set([`${entryPoint.name}.md`, typesPageOf(entryPoint)])].map(
          (page) => [page, pageOf(page, entryPoint, entries)] as const,
        ),
      ),
    );
  });
}
