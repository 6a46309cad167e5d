import { type Compiled, commonJsNames } from './compile.ts';
import { defaultVariable, type Import } from './es-module.ts';

// Finds the variable behind each imported name, by the rules of ECMAScript's ResolveExport.

export type Namespace = Record<string, unknown>;

interface Binding {
  readonly read: () => unknown;
  /**
   * Equal for two imports that lead to the same variable. A package's variables cannot be seen, so their values are
   * used instead.
   */
  readonly identity: unknown;
}

/**
 * The result of looking up an exported name. `pending`: the package or CommonJS file has not run yet, so its names are
 * unknown. `type`: there is no such value, but it may be a TypeScript type. `absent`: a JSON file lacks the key.
 */
type Resolution = Binding | 'missing' | 'absent' | 'type' | 'ambiguous' | 'pending';

/** The names that one search has asked each module for. Re-exports may form a cycle. */
type Asked = Map<Bindings, Set<string>>;

/** What a module offers to its importers. */
export interface Bindings {
  resolve(name: string, asked: Asked): Resolution;
  /** The names that the module may export. A null entry means that more may appear once a dependency has run. */
  names(seen: Set<Bindings>): readonly (string | null)[];
  namespace(): Namespace;
}

const memberOf = (holder: Namespace, name: string): Binding => ({ read: () => holder[name], identity: holder[name] });

/** The exports of a package, which Node loads. */
export class PackageBindings implements Bindings {
  loaded: Namespace | undefined;

  resolve(name: string): Resolution {
    if (this.loaded === undefined) return 'pending';
    return Object.hasOwn(this.loaded, name) ? memberOf(this.loaded, name) : 'type';
  }

  names(): readonly (string | null)[] {
    return this.loaded === undefined ? [null] : Object.keys(this.loaded);
  }

  namespace(): Namespace {
    if (this.loaded === undefined) throw new ReferenceError('an import cycle uses a package before it has loaded');
    return this.loaded;
  }
}

/** The imports and exports of one of the application's files. */
export class FileBindings implements Bindings {
  /** The modules that the file imports, by specifier. */
  readonly dependencies = new Map<string, Bindings>();
  /** The getters of the exported variables. */
  variables: ReadonlyMap<string, () => unknown> = new Map();
  readonly module: { exports: unknown } = { exports: {} };
  hasRun = false;
  private readonly file: string;
  private readonly compiled: Compiled;
  private readonly warnings: Set<string>;
  private readonly members: Namespace = Object.create(null, { [Symbol.toStringTag]: { value: 'Module' } });
  private isComplete = false;
  private assignedNames: readonly string[] | undefined;

  /**
   * `warnings` collects the imports that are undefined, where Node would refuse the module. They are not errors here,
   * because release 0.3.0 accepted such modules.
   */
  constructor(file: string, compiled: Compiled, warnings: Set<string>) {
    this.warnings = warnings;
    this.file = file;
    this.compiled = compiled;
  }

  /** The object through which the file's code reads its imports. */
  imports(): Namespace {
    const imports: Namespace = {};
    for (const [local, wanted] of this.compiled.links.imports) {
      let read: (() => unknown) | undefined;
      const get = this.undefinedIfEarly(() => (read ??= this.bind(wanted))(), local, `${this.file}:${wanted.line}`);
      Object.defineProperty(imports, local, { get });
    }
    return imports;
  }

  /**
   * Wraps the getter of an import so that a read before the variable's initialization gives undefined and a warning,
   * instead of throwing. That can happen only in an import cycle.
   */
  private undefinedIfEarly(read: () => unknown, name: string, place: string): () => unknown {
    return () => {
      try {
        return read();
      } catch (error) {
        if (!(error instanceof ReferenceError)) throw error;
        this.warnings.add(`an import cycle reads "${name}" before its initialization, so it is undefined (${place})`);
        return undefined;
      }
    };
  }

  /**
   * Throws a `SyntaxError` if the file imports or re-exports a name that is known not to exist, unless that is
   * optional.
   */
  check(): void {
    const { imports, exports } = this.compiled.links;
    for (const wanted of [...imports.values(), ...exports.values()])
      if (typeof wanted !== 'string') this.demand(wanted);
  }

  private bind(wanted: Import): () => unknown {
    const found = this.demand(wanted);
    if (found === 'pending') throw new ReferenceError(`Cannot access '${wanted.name}' before initialization`);
    return found === 'undefined' ? () => undefined : found.read;
  }

  private demand(wanted: Import): Binding | 'pending' | 'undefined' {
    const found = this.follow(wanted, new Map());
    if (typeof found === 'object' || found === 'pending') return found;
    if (found === 'type' && wanted.mayBeType) return 'undefined';
    const verb = found === 'ambiguous' ? 'has conflicting star exports for' : 'does not export';
    const [problem, place] = [`"${wanted.specifier}" ${verb} "${wanted.name}"`, `(${this.file}:${wanted.line})`];
    const isOptional = found === 'absent' || (found !== 'ambiguous' && this.compiled.links.optional.has(wanted));
    if (!isOptional) throw new SyntaxError(`${problem} ${place}`);
    this.warnings.add(`${problem}, so it is undefined ${place}`);
    return 'undefined';
  }

  private follow({ specifier, name }: Pick<Import, 'specifier' | 'name'>, asked: Asked): Resolution {
    const from = this.dependencies.get(specifier);
    if (from === undefined) return 'pending';
    return name === null ? { read: () => from.namespace(), identity: from } : from.resolve(name, asked);
  }

  resolve(name: string, asked: Asked): Resolution {
    const names = asked.get(this) ?? new Set();
    if (names.has(name)) return 'missing';
    asked.set(this, names.add(name));
    const { links, mayExportType } = this.compiled;
    const entry = links.exports.get(name);
    if (typeof entry === 'object') return this.follow(entry, asked);
    const copied = entry === defaultVariable ? links.defaultImport : undefined;
    if (copied?.mayBeType === true && this.follow(copied, asked) === 'type') return 'type';
    const read = entry === undefined ? undefined : this.variables.get(entry);
    if (read !== undefined) return { read, identity: read };
    const all = name === 'default' ? [] : links.stars.map((specifier) => this.follow({ specifier, name }, asked));
    if (links.usesCommonJs) all.push(this.resolveCommonJs(name));
    const found = all.filter((each) => typeof each === 'object');
    if (all.includes('ambiguous') || new Set(found.map(({ identity }) => identity)).size > 1) return 'ambiguous';
    if (found[0] !== undefined) return found[0];
    if (all.includes('pending')) return 'pending';
    if (all.includes('absent')) return 'absent';
    return all.includes('type') || mayExportType(name) ? 'type' : 'missing';
  }

  /**
   * Resolves an import from a CommonJS file. Unlike in Node.js, every member of `module.exports` may be imported, and a
   * file compiled from an ES module keeps its default export.
   */
  private resolveCommonJs(name: string): Resolution {
    if (!this.hasRun) return 'pending';
    const members: Namespace = Object(this.module.exports);
    if (name !== 'default') {
      const exists = name in Object.prototype ? Object.hasOwn(members, name) : name in members;
      const isDeclared = exists || (this.assignedNames ??= commonJsNames(this.compiled.body)).includes(name);
      if (isDeclared) return { read: () => members[name], identity: members };
      return this.file.endsWith('.json') ? 'absent' : 'missing';
    }
    if ((members['__esModule'] || this.compiled.isEsModule) && name in members) return memberOf(members, name);
    return this.compiled.links.exports.size > 0 ? 'missing' : memberOf(this.module, 'exports');
  }

  names(seen: Set<Bindings>): readonly (string | null)[] {
    if (seen.has(this)) return [];
    seen.add(this);
    const { exports, stars, usesCommonJs } = this.compiled.links;
    const assigned = this.hasRun ? ['default', ...Object.keys(Object(this.module.exports))] : [null];
    const starred = stars.flatMap((specifier) => this.dependencies.get(specifier)?.names(seen) ?? null);
    return [...exports.keys(), ...(usesCommonJs ? assigned : []), ...starred];
  }

  /** What `require` returns for the file. */
  required(): unknown {
    const { exports, stars } = this.compiled.links;
    if (exports.size + stars.length === 0) return this.module.exports;
    return Object.create(null, { __esModule: { value: true }, ...Object.getOwnPropertyDescriptors(this.namespace()) });
  }

  /**
   * Returns the module's namespace object, which is always the same one. In an import cycle, later calls add the names
   * that were not yet known.
   */
  namespace(): Namespace {
    const { members } = this;
    if (this.isComplete) return members;
    this.isComplete = true;
    for (const name of this.names(new Set()).toSorted()) {
      const found = name === null ? 'pending' : this.resolve(name, new Map());
      if (found === 'pending') this.isComplete = false;
      else if (name !== null && typeof found === 'object' && !(name in members))
        Object.defineProperty(members, name, {
          get: this.undefinedIfEarly(found.read, name, this.file),
          enumerable: true,
        });
    }
    return this.isComplete ? Object.preventExtensions(members) : members;
  }
}
