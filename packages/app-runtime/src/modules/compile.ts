import { init as initCommonJs, parse as parseCommonJs } from 'cjs-module-lexer';
import { init, parse } from 'es-module-lexer';
import { type Transform, transform } from 'sucrase';
import { hooks, Links, rewriteEsModule } from './es-module.ts';
import { isTypeScript } from './resolve-import.ts';

// Node never forgets an ES module, and imports only TypeScript whose types can be erased. So an application's files are
// compiled to function bodies. Every step keeps the line numbers, which makes stack traces right without a source map.

/** A file as the body of a function. */
export interface Compiled {
  readonly body: string;
  /** False for CommonJS. */
  readonly isEsModule: boolean;
  /** The static imports, in order. They must run before the body does. */
  readonly specifiers: readonly string[];
  readonly links: Links;
  /**
   * Whether the file may export a type of this name. A JavaScript file always may, because its types can be declared in
   * a separate file.
   */
  readonly mayExportType: (name: string) => boolean;
}

/** Resolves when `compile` may be called. */
export const ready: Promise<unknown> = Promise.all([init(), initCommonJs()]);

/** The names that Node lets a module import from this CommonJS code, even if the code has not assigned them. */
export function commonJsNames(body: string): readonly string[] {
  try {
    return parseCommonJs(body).exports;
  } catch {
    return [];
  }
}

function lex(code: string): ReturnType<typeof parse> {
  try {
    return parse(code);
  } catch (error) {
    // Let the compiler throw instead, because its error says what is wrong and the lexer's does not.
    transform(code, { transforms: [] });
    throw error;
  }
}

/** Redirects `import()` and `import.meta` to the loader, and lists the static imports. */
function scan(typeless: string): { code: string; specifiers: string[]; hasModuleSyntax: boolean } {
  const [found, , , hasModuleSyntax] = lex(typeless);
  const specifiers: string[] = [];
  let code = typeless;
  for (const { type, specifier, start, end, importStart: keyword } of found.toReversed()) {
    const replace = (from: number, to: number, text: string): string => code.slice(0, from) + text + code.slice(to);
    if (type === 'import-meta') code = replace(start, end, hooks.meta);
    else if (type === 'dynamic') code = replace(keyword, keyword + 'import'.length, hooks.dynamic);
    else {
      // Modules that were written for Node 20 may have the earlier keyword for import attributes.
      code = code.slice(0, end) + code.slice(end).replace(/^(.[ \t]*)assert\b/, '$1with');
      specifiers.unshift(specifier);
    }
  }
  return { code, specifiers, hasModuleSyntax };
}

/** The words that occur less often once the types are removed. The name of every type is among them. */
function removedWords(source: string, typeless: string): ReadonlySet<string> {
  const word = /[\p{ID_Continue}$]+/gu;
  const counts = new Map<string, number>();
  for (const each of source.match(word) ?? []) counts.set(each, (counts.get(each) ?? 0) + 1);
  for (const each of typeless.match(word) ?? []) counts.set(each, (counts.get(each) ?? 0) - 1);
  return new Set([...counts].flatMap(([each, count]) => (count > 0 ? each : [])));
}

function compileScript(source: string, file: string): Compiled {
  const hasTypes = isTypeScript(file);
  const transforms: Transform[] = hasTypes ? ['typescript'] : [];
  if (/\.[jt]sx$/.test(file)) transforms.push('jsx');
  const typeless =
    transforms.length > 0
      ? transform(source, { transforms, jsxRuntime: 'automatic', production: true, disableESTransforms: true }).code
      : source;
  const hasUnseenTypes = !hasTypes || /\bexport\s+type\s*\*/.test(source);
  let typeWords: ReadonlySet<string> | undefined;
  const mayExportType = (name: string): boolean =>
    hasUnseenTypes || (typeWords ??= removedWords(source, typeless)).has(name);
  const { code, specifiers, hasModuleSyntax } = scan(typeless);
  const isEsModule =
    hasModuleSyntax || /\.m[jt]s$/.test(file) || !(file.endsWith('.cjs') || /\b(module|exports|require)\b/.test(code));
  const { body, links } = isEsModule ? rewriteEsModule(code, hasTypes) : { body: code, links: new Links() };
  return { body, isEsModule, specifiers, links, mayExportType };
}

/** Throws a `SyntaxError` with the file and line. */
export function compile(source: string, file: string): Compiled {
  if (file.endsWith('.json')) {
    const body = `module.exports = JSON.parse(${JSON.stringify(source)})`;
    return { body, isEsModule: false, specifiers: [], links: new Links(), mayExportType: () => false };
  }
  try {
    return compileScript(source.replace(/^#!/, '//'), file);
  } catch (error) {
    const [, problem, line] = /^(.*?)(?: \((\d+):\d+\))?$/s.exec((error as Error).message) ?? [];
    throw new SyntaxError(`${problem} (${file}${line === undefined ? '' : `:${line}`})`);
  }
}
