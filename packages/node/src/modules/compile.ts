import { init, parse } from 'es-module-lexer';
import { transform } from 'sucrase';
import { isTypeScript } from './resolve-import.ts';

// Node 20 cannot import TypeScript, and never forgets an ES module. So an application's files are compiled to function bodies.
// Every step keeps the line numbers, which makes stack traces right without a source map.

/** The parameters through which a compiled ES module reaches the loader. */
export const hooks = { static: '__kimberliteImport', dynamic: '__kimberliteLoad', meta: '__kimberliteMeta' } as const;

/** A file as the body of a function that fills `exports`. */
export interface Compiled {
  readonly body: string;
  /** False for CommonJS. */
  readonly isEsModule: boolean;
  /** The static imports, in order. They must be loaded before the body runs. */
  readonly imports: readonly string[];
}

/** Resolves when `compile` may be called. */
export const ready: Promise<void> = init;

/** Tells the compiler's calls of `require` from the file's own, which may be a variable that it declares. */
const mark = '__kimberlite:';

/** Throws a `SyntaxError` with the file and line. */
export function compile(source: string, filePath: string): Compiled {
  const options = { filePath, disableESTransforms: true, preserveDynamicImport: true };
  if (filePath.endsWith('.json'))
    return { body: `module.exports = JSON.parse(${JSON.stringify(source)})`, isEsModule: false, imports: [] };
  let code = transform(source.replace(/^#!/, '//'), {
    transforms: isTypeScript(filePath) ? ['typescript'] : [],
    ...options,
  }).code;
  const [found, , , hasModuleSyntax] = parse(code, filePath);
  const imports: string[] = [];
  for (const { n: specifier = '', s: start, e: end, ss: keyword, d: parenthesis } of [...found].reverse()) {
    const replace = (from: number, to: number, text: string): string => code.slice(0, from) + text + code.slice(to);
    if (parenthesis === -2) code = replace(start, end, hooks.meta);
    else if (parenthesis >= 0) code = replace(keyword, keyword + 'import'.length, hooks.dynamic);
    else {
      code = replace(start, start, mark);
      imports.unshift(specifier);
    }
  }
  if (!hasModuleSyntax && !/\.m[jt]s$/.test(filePath) && /\b(module|exports|require)\b/.test(code))
    return { body: code, isEsModule: false, imports };
  const body = transform(code, { transforms: ['imports'], ...options }).code;
  return { body: body.replaceAll(`require('${mark}`, `${hooks.static}('`), isEsModule: true, imports };
}
