import { readFileSync, realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { Script } from 'node:vm';
import { applicationSandbox } from '../containment/application-sandbox.ts';
import { noteApplicationFile } from '../containment/places.ts';
import { decodeTextFile } from '../platform/text-file.ts';
import { type Compiled, compile, hooks } from './compile.ts';
import { candidatesOf, isFile, isPath, resolveImport } from './resolve-import.ts';

interface Instance extends Compiled {
  readonly file: string;
  readonly module: { exports: unknown };
}

/** What `import * as` gives for the exports of an ES module or a CommonJS one. */
function namespaceOf(exports: unknown): Record<string, unknown> {
  const members = Object(exports) as Record<string, unknown>;
  return members['__esModule'] === true ? members : { ...members, default: exports };
}

/** Runs an application's files once each. A new graph reads them again, and an unused one is garbage. */
export class ModuleGraph {
  /** The paths whose change could change the result, including those of imports that were not found. */
  readonly files = new Set<string>();
  /** The text of each file, in the order of loading. */
  readonly sources: string[] = [];
  private readonly instances = new Map<string, Instance>();
  private readonly sandbox = applicationSandbox();
  private readonly runMsMax: number;

  constructor(runMsMax: number) {
    this.runMsMax = runMsMax;
  }

  async load(path: string): Promise<Record<string, unknown>> {
    this.files.add(path);
    return namespaceOf((await this.importFile(realpathSync(path))).exports);
  }

  private choose(candidates: readonly string[], specifier: string, importer: string): string {
    for (const path of candidates) {
      this.files.add(path);
      if (isFile(path)) return realpathSync(path);
    }
    throw new Error(`${importer} imports ${JSON.stringify(specifier)}, which does not exist`);
  }

  private read(file: string): Instance {
    // Git may check out the same file with other line ends.
    const source = decodeTextFile(readFileSync(file)).replaceAll('\r\n', '\n');
    this.sources.push(source);
    this.files.add(file);
    noteApplicationFile(file);
    const instance = { file, module: { exports: {} }, ...compile(source, file) };
    this.instances.set(file, instance);
    return instance;
  }

  /** In an import cycle, the result is a module that has yet to run. */
  private async importFile(file: string): Promise<Instance['module']> {
    const known = this.instances.get(file);
    if (known !== undefined) return known.module;
    const instance = this.read(file);
    if (instance.isEsModule) Object.defineProperty(instance.module.exports, '__esModule', { value: true });
    // A primary that reloads must keep sending heartbeats.
    await setImmediate();
    const imported = new Map<string, unknown>();
    for (const specifier of instance.imports) imported.set(specifier, await this.import(specifier, file));
    await this.run(instance, imported);
    return instance.module;
  }

  private async import(specifier: string, importer: string): Promise<unknown> {
    const target = resolveImport(specifier, importer);
    if ('load' in target) return Object.defineProperty({ ...(await target.load()) }, '__esModule', { value: true });
    return (await this.importFile(this.choose(target.candidates, specifier, importer))).exports;
  }

  private require(specifier: string, importer: string): unknown {
    if (!isPath(specifier) || specifier.endsWith('.node')) return createRequire(importer)(specifier);
    const file = this.choose(candidatesOf(specifier, importer), specifier, importer);
    const known = this.instances.get(file);
    if (known !== undefined) return known.module.exports;
    const instance = this.read(file);
    if (instance.isEsModule) throw new Error(`${importer} requires the ES module ${file}; import it instead`);
    this.run(instance, new Map());
    return instance.module.exports;
  }

  /** Returns a promise for an ES module, which may await at its top level. */
  private run({ file, body, isEsModule, module }: Instance, imported: ReadonlyMap<string, unknown>): unknown {
    const scope = {
      module,
      exports: module.exports,
      require: (specifier: string) => this.require(specifier, file),
      __filename: file,
      __dirname: dirname(file),
      [hooks.static]: (specifier: string) => imported.get(specifier),
      [hooks.dynamic]: async (specifier: unknown) => namespaceOf(await this.import(String(specifier), file)),
      [hooks.meta]: { url: pathToFileURL(file).href, filename: file, dirname: dirname(file) },
    };
    // The inner function lets the file declare the same names. The wrapper has a line of its own, line 0.
    const code = `(${Object.keys(scope).join()}) => ${isEsModule ? 'async ' : ''}function () {\n${body}\n}`;
    const bind = new Script(code, { filename: file, lineOffset: -1 }).runInThisContext();
    const main: () => unknown = bind(...Object.values(scope));
    let result: unknown;
    const end = this.sandbox.run(() => {
      result = main.call(isEsModule ? undefined : module.exports);
    }, this.runMsMax);
    if (end !== 'done') throw new Error(`${file} ran for more than ${this.runMsMax} ms and was terminated`);
    return result;
  }
}
