import { readFileSync, realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { Script } from 'node:vm';
import { resolve as resolveLikeNode } from 'import-meta-resolve';
import { decodeTextFile } from '@kimberlite/node-base/text-file';
import { runWithin } from '../containment/application-code.ts';
import { applicationSandbox } from '../containment/application-sandbox.ts';
import type { Lifetime } from '../containment/lifetime.ts';
import { noteApplicationFile } from '../containment/places.ts';
import { FileBindings, type Namespace, PackageBindings } from './bindings.ts';
import { type Compiled, compile } from './compile.ts';
import { hooks } from './es-module.ts';
import { isBundle, linkKey, type ModuleText, type ModuleTexts } from './load-module.ts';
import { offerBundle, PackageBundle } from './package-bundle.ts';
import { aliasCandidates, candidatesOf, isFile, isPath, resolveImport, type Target } from './resolve-import.ts';

interface Package {
  readonly bindings: PackageBindings;
  readonly load: () => Promise<object>;
}

interface Instance {
  readonly file: string;
  readonly source: string;
  readonly compiled: Compiled;
  readonly bindings: FileBindings;
  /** Runs the top level. Returns a promise for an ES module, which may await. */
  readonly main: () => unknown;
  dependencies: readonly (Instance | Package)[];
  /** Set once the file or its imports have begun to run. It keeps a failure for later importers. */
  evaluation: Promise<void> | null;
  /** The files that it has imported while it ran. */
  readonly awaited: Set<Instance>;
}

/**
 * Makes a package that is installed on the host load outside the release's lifetime. Node runs it only once, so what
 * its top level starts must outlive the release that imports it first.
 */
const onHost = (target: Target): Target =>
  'load' in target ? { id: target.id, load: () => runWithin(undefined, target.load) } : target;

/** Whether `from` cannot finish before `to` has. */
function waitsFor(from: Instance, to: Instance): boolean {
  const reached = new Set([from]);
  for (const { bindings, awaited } of reached) if (!bindings.hasRun) for (const next of awaited) reached.add(next);
  return reached.has(to) && !to.bindings.hasRun;
}

/**
 * Loads and runs each of an application's files once. A reload creates a new graph, which reads the files again, and
 * the old graph can be garbage-collected.
 */
export class ModuleGraph {
  /** The paths whose change could change the result, including those of imports that were not found. */
  readonly files = new Set<string>();
  /** The text of each file, before that of its imports, in the order of running. */
  readonly sources: string[] = [];
  readonly warnings = new Set<string>();
  readonly texts: Map<string, ModuleText>;
  private readonly instances = new Map<string, Instance>();
  private readonly packages = new Map<string, Package>();
  private readonly sandbox = applicationSandbox();
  private readonly runMsMax: number;
  private readonly lifetime: Lifetime | undefined;
  private directory = '';
  private bundle: PackageBundle | undefined;

  constructor(runMsMax: number, texts: ModuleTexts = new Map(), lifetime?: Lifetime) {
    this.lifetime = lifetime;
    this.texts = new Map(texts);
    this.runMsMax = runMsMax;
  }

  async load(path: string): Promise<Namespace> {
    this.files.add(path);
    const entry = this.read(path);
    this.directory = dirname(entry.file);
    const namespace = await this.import(entry, undefined);
    offerBundle(this.bundle);
    return namespace;
  }

  private choose(candidates: readonly string[], specifier: string, importer: string, code: string): Instance {
    for (const path of candidates) {
      this.files.add(path);
      if (this.texts.has(path) || isFile(path)) return this.read(path);
    }
    throw Object.assign(new Error(`${importer} imports ${JSON.stringify(specifier)}, which does not exist`), { code });
  }

  private find(specifier: string, importer: string): Instance | Package {
    let target: Target;
    try {
      target = this.linked(specifier, importer) ?? onHost(resolveImport(specifier, importer, this.directory));
    } catch (error) {
      return this.findAlias(specifier, importer, error as Error);
    }
    if ('candidates' in target) return this.choose(target.candidates, specifier, importer, 'ERR_MODULE_NOT_FOUND');
    const found = this.packages.get(target.id) ?? { bindings: new PackageBindings(), load: target.load };
    this.packages.set(target.id, found);
    return found;
  }

  private linked(specifier: string, importer: string): Target | undefined {
    const link = this.texts.get(linkKey(importer, 'import', specifier));
    if (link === undefined) return undefined;
    const { file, member } = link;
    if (member === undefined) return { candidates: [file] };
    return { id: member, load: async () => this.loadBundled(file, member) as Promise<object> };
  }

  private loadBundled(file: string, member: string): unknown {
    if (this.bundle === undefined) {
      this.bundle = PackageBundle.open(file, this.lifetime, () => this.require(file, file));
      // Leave the bundle out of the texts that are sent to a child process, which reads the file itself.
      this.texts.delete(file);
    }
    return this.bundle.load(member);
  }

  /** An installed package takes precedence over an alias, so an alias never changes an import that Node can resolve. */
  private findAlias(specifier: string, importer: string, notFound: Error): Instance {
    // Record the resolved alias in `texts`, so that another process loads the same file even if tsconfig.json has
    // changed.
    const alias = `${importer}?${specifier}`;
    if (this.texts.has(alias)) return this.read(alias);
    let candidates: readonly string[] = [];
    try {
      candidates = aliasCandidates(specifier, importer, this.files);
    } catch (error) {
      notFound.message += `; tsconfig.json cannot be read for its paths: ${(error as Error).message}`;
    }
    for (const path of candidates) this.files.add(path);
    const path = candidates.find(isFile);
    if (path === undefined) throw notFound;
    const found = this.read(path);
    this.texts.set(alias, { file: found.file, source: found.source });
    return found;
  }

  private read(path: string): Instance {
    const text = this.texts.get(path);
    const file = text?.file ?? realpathSync(path);
    const known = this.instances.get(file);
    // Normalize the line ends, because Git may check out the same file with different ones.
    const source = (known ?? text)?.source ?? decodeTextFile(readFileSync(file)).replaceAll('\r\n', '\n');
    this.texts.set(path, { file, source });
    if (known !== undefined) return known;
    this.files.add(file);
    if (!isBundle(file)) noteApplicationFile(file);
    const compiled = compile(source, file);
    const bindings = new FileBindings(file, compiled, this.warnings);
    const main = this.instantiate(file, compiled, bindings);
    const instance: Instance = {
      file,
      source,
      compiled,
      bindings,
      main,
      dependencies: [],
      evaluation: null,
      awaited: new Set(),
    };
    this.instances.set(file, instance);
    return instance;
  }

  /** As in Node, all files are read and their imports checked before any of them runs. */
  private async import(target: Instance | Package, importer: Instance | undefined): Promise<Namespace> {
    const added = new Set('file' in target && target.evaluation === null ? [target] : []);
    for (const instance of added) {
      const dependencies: (Instance | Package)[] = [];
      for (const specifier of instance.compiled.specifiers) {
        // Yield before each import, so that a primary keeps sending heartbeats while it reloads.
        await setImmediate();
        const found = this.find(specifier, instance.file);
        instance.bindings.dependencies.set(specifier, found.bindings);
        dependencies.push(found);
        if ('file' in found && found.evaluation === null) added.add(found);
      }
      instance.dependencies = dependencies;
    }
    // Yield first, so that an importer that does not await this import can finish running.
    await setImmediate();
    for (const { bindings } of [...added].reverse()) bindings.check();
    await this.evaluate(target, importer);
    // Check the imports again, because in an import cycle a file may run before the names of a package are known.
    for (const { bindings } of added) bindings.check();
    return target.bindings.namespace();
  }

  /**
   * Runs the target and its imports, unless they have already run. In an import cycle, this returns before the target
   * has run.
   */
  private async evaluate(target: Instance | Package, importer: Instance | undefined): Promise<void> {
    if ('load' in target) target.bindings.loaded = (await target.load()) as Namespace;
    else if (importer === undefined || !waitsFor(target, importer)) {
      importer?.awaited.add(target);
      await (target.evaluation ??= this.runAfterImports(target));
    }
  }

  private async runAfterImports(instance: Instance): Promise<void> {
    this.sources.push(instance.source);
    // Do not yield before running a CommonJS file. A `require` in the meantime would find it marked as started, with
    // empty exports.
    if (instance.compiled.isEsModule) await setImmediate();
    else instance.evaluation = Promise.resolve();
    for (const dependency of instance.dependencies) await this.evaluate(dependency, instance);
    instance.bindings.check();
    await this.run(instance);
    instance.bindings.hasRun = true;
    // Fill in the namespace object now, because a file in an import cycle may already hold a reference to it.
    if (instance.compiled.isEsModule) instance.bindings.namespace();
  }

  private require(specifier: string, importer: string): unknown {
    const link = this.texts.get(linkKey(importer, 'require', specifier));
    if (link !== undefined)
      return link.member === undefined ? this.require(link.file, importer) : this.loadBundled(link.file, link.member);
    if (!isPath(specifier) || specifier.endsWith('.node'))
      return runWithin(undefined, () => createRequire(importer)(specifier));
    const instance = this.choose(candidatesOf(specifier, importer), specifier, importer, 'MODULE_NOT_FOUND');
    const { file, compiled, bindings } = instance;
    if (instance.evaluation !== null) return bindings.required();
    if (compiled.isEsModule) throw new Error(`${importer} requires the ES module ${file}; import it instead`);
    this.sources.push(instance.source);
    instance.evaluation = Promise.resolve();
    try {
      this.run(instance);
    } catch (error) {
      // As in Node, the next `require` starts afresh.
      instance.evaluation = null;
      bindings.module.exports = {};
      throw error;
    }
    bindings.hasRun = true;
    return bindings.required();
  }

  /** Declares the variables of an ES module, without running any of its code. */
  private instantiate(file: string, { body, isEsModule }: Compiled, bindings: FileBindings): Instance['main'] {
    const { module } = bindings;
    const url = pathToFileURL(file).href;
    const scope = {
      module,
      require: Object.assign((specifier: string) => this.require(specifier, file), {
        resolve: createRequire(file).resolve,
      }),
      __filename: file,
      __dirname: dirname(file),
      [hooks.imports]: bindings.imports(),
      [hooks.declare]: (getters: [string, () => unknown][]) => (bindings.variables = new Map(getters)),
      [hooks.dynamic]: async (specifier: unknown) =>
        this.import(this.find(String(specifier), file), this.instances.get(file)),
      [hooks.meta]: {
        url,
        filename: file,
        dirname: dirname(file),
        resolve: (specifier: string) => resolveLikeNode(specifier, url),
      },
    };
    // Nest the body in an inner function, so that the file may declare names such as `module` or `require` itself. The
    // wrapper is on line 0, which keeps the file's line numbers.
    const code = `(exports,${Object.keys(scope).join()}) => ${isEsModule ? 'async function*' : 'function'} () {\n${body}\n}`;
    const bind = new Script(code, { filename: file, lineOffset: -1 }).runInThisContext();
    const call = (self: unknown): unknown => bind(module.exports, ...Object.values(scope)).call(self);
    if (!isEsModule) return () => void call(module.exports);
    const steps = call(undefined) as AsyncGenerator;
    void steps.next();
    return () => steps.next();
  }

  private run({ file, main }: Instance): unknown {
    let result: unknown;
    const end = this.sandbox.run(() => {
      result = main();
    }, this.runMsMax);
    if (end !== 'done') throw new Error(`${file} ran for more than ${this.runMsMax} ms and was terminated`);
    return result;
  }
}
