import { dirname, relative } from 'node:path';

// These patterns match the compiler's output, which has one import or top-level declaration per line.
const declaration = (name: string): string => `(?:function\\*?|const|class) ${name}\\b`;
const namedImport = (name: string): string => `import \\{[^}]* ${name}(?:,[^}]*| )\\} from`;

/** Returns `text`, the content of module `file`, with an import of `name` unless the name is already in scope. */
export function addImport(modules: ReadonlyMap<string, string>, file: string, text: string, name: string): string {
  if (new RegExp(`^(?:(?:export )?${declaration(name)}|${namedImport(name)})`, 'm').test(text)) return text;
  const exported = new RegExp(`^export ${declaration(name)}`, 'm');
  const external = new RegExp(`^${namedImport(name)} ['"]([^.'"][^'"]*)`, 'm');
  const sources = new Set<string>();
  for (const [path, content] of modules) {
    const source = exported.test(content) ? `./${relative(dirname(file), path)}` : external.exec(content)?.[1];
    if (source !== undefined) sources.add(source);
  }
  if (sources.size !== 1)
    throw new Error(`cannot import ${name} into ${file}: ${sources.size} modules export it, expected 1`);
  return `${text}\nimport { ${name} } from '${[...sources][0]}';\n`;
}
