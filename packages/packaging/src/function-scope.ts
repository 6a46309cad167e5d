import { transform } from 'esbuild';

// Speeds up the bundle by wrapping its code in a function. V8 assumes that a module's imports, exports, functions and
// `var`s may change, and esbuild declares everything with `var`. Optimized code therefore loads and checks each
// constant, class and callee on every use. Within a function, V8 knows which variables are never assigned again, and
// compiles their values in.

const importStatement = /^import (?:\{([^}]*)\} from |[^"\n]+ from )?"[^"]+";\n/gm;
const exportStatement = /^export \{([^}]*)\};\n/gm;

const specifiers = (list = ''): string[][] =>
  list
    .split(',')
    .map((specifier) => specifier.trim().split(' as '))
    .filter(([name]) => name !== '');

/**
 * Moves the code of a chunk into a function. Imports and exports become copies, so none may be assigned after its chunk
 * has loaded. Throws if an export is. `importCount` guards against a string that looks like an import statement.
 */
export async function inFunctionScope(chunk: string, importCount: number): Promise<string> {
  const imports = [...chunk.matchAll(importStatement)];
  if (imports.length !== importCount)
    throw new Error(`found ${imports.length} imports in a chunk that has ${importCount}`);
  const exports = [...chunk.matchAll(exportStatement)].at(-1);
  if (exports === undefined) return chunk;
  const inputs = imports.flatMap(([, list]) => specifiers(list).map((names) => names.at(-1)));
  const outputs = new Set(specifiers(exports[1]).flatMap(([name]) => (inputs.includes(name) ? [] : [name])));
  const wrapped = [
    ...imports.map(([text]) => text),
    `const { ${[...outputs].join(', ')} } = ((${inputs.join(', ')}) => {\n`,
    chunk.slice(0, exports.index).replace(importStatement, ''),
    `return { ${[...outputs].join(', ')} };\n})(${inputs.join(', ')});\n`,
    chunk.slice(exports.index),
  ].join('');
  const strict = wrapped.replace(/^var ([\w$]+)/gm, (text, name: string) =>
    outputs.has(name) ? `const ${name}` : text,
  );
  await transform(strict, { logOverride: { 'assign-to-constant': 'error' } });
  return wrapped;
}
