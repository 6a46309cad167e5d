import {
  type Checker,
  type Symbol as Declared,
  ModifierFlags,
  NodeBuilderFlags,
  SymbolFlags,
  type Type,
} from 'typescript/async';
import type { Build } from '../release/build.ts';
import { compile, entryPointsOf } from './compiler.ts';
import { labelOf } from './programs.ts';

// Writes small programs for each exported type of a build, one per line: `/* use Lock.token */ { … }`.

/** Longer types make the fixtures large, and are compared by name elsewhere. */
const typeCharactersMax = 400;

/** `Sample` is the argument for a type parameter that takes a table's definition. */
const prelude = `declare const given: never;
interface Sample { name: string; columns: { id: 'int'; note: 'text?' }; primaryKey: readonly 'id'[]; indexes: {} }`;

interface Exported {
  readonly name: string;
  /** The type, with arguments for the parameters that have no default. */
  readonly text: string;
  readonly isClass: boolean;
}

interface Member {
  /** As it stands in an object literal. */
  readonly key: string;
  readonly isOptional: boolean;
  readonly type: Type;
}

interface TypeParameterNode {
  readonly constraint?: { readonly typeName?: { readonly text?: string } };
  readonly defaultType?: unknown;
}

async function describeExport(checker: Checker, exported: Declared): Promise<Exported[]> {
  const symbol = exported.flags & SymbolFlags.Alias ? await checker.getAliasedSymbol(exported) : exported;
  if (!(symbol.flags & SymbolFlags.Type)) return [];
  const declaration = await symbol.declarations[0]?.resolve();
  const { typeParameters = [] } = declaration as { typeParameters?: readonly TypeParameterNode[] };
  const given = Array.from(typeParameters)
    .filter(({ defaultType }) => defaultType === undefined)
    .map(({ constraint }) => (constraint?.typeName?.text === 'TableDefinition' ? 'Sample' : 'any'));
  const { name } = exported;
  const text = given.length === 0 ? name : `${name}<${given.join(', ')}>`;
  return [{ name, text, isClass: Boolean(symbol.flags & SymbolFlags.Class) }];
}

async function exportedTypes(build: Build, entry: string, path: string): Promise<Exported[]> {
  await using compilation = await compile(build, [`import '${entry}';`]);
  const { program, checker } = compilation.project;
  const source = await program.getSourceFile(path);
  const module = source && (await checker.getSymbolAtLocation(source));
  if (module === undefined) throw new Error(`cannot read ${path}`);
  const exports = await checker.getExportsOfModule(module);
  const types = (await Promise.all(exports.map((each) => describeExport(checker, each)))).flat();
  return types.sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** The public members that Kimberlite declares, and the well-known symbols. Those of strings, arrays and errors are left out. */
async function membersOf(checker: Checker, type: Type): Promise<Member[]> {
  const members: Member[] = [];
  for (const member of await checker.getPropertiesOfType(type)) {
    const [handle] = member.declarations;
    const symbol = /^__@(\w+)@\d+$/.exec(member.name)?.[1];
    if (member.name.includes('#') || (symbol === undefined && /\/lib\.[\w.]+\.d\.ts$/.test(handle?.path ?? '')))
      continue;
    const { modifierFlags = 0 } = ((await handle?.resolve()) ?? {}) as { modifierFlags?: number };
    const memberType = await checker.getTypeOfSymbol(member);
    if (modifierFlags & ModifierFlags.NonPublicAccessibilityModifier || memberType === undefined) continue;
    const key = symbol === undefined ? `'${member.name}'` : `[Symbol.${symbol}]`;
    members.push({ key, isOptional: Boolean(member.flags & SymbolFlags.Optional), type: memberType });
  }
  return members;
}

/** Programs that list the members of a union of texts, as keys and as cases. */
function enumerations(label: string, text: string, type: Type, parts: readonly Type[]): string[] {
  const words = parts.flatMap((part) => (part.isStringLiteralType() ? `'${part.value}'` : []));
  if (!type.isUnionType() || words.length < parts.length) return [];
  const cases = words.map((word) => `case ${word}:`).join(' ');
  return [
    `/* list ${label} */ (): (${text})[] => [${words.join(', ')}];`,
    `/* record ${label} */ (): Record<${text}, 0> => ({ ${words.map((word) => `${word}: 0`).join(', ')} });`,
    `/* switch ${label} */ (v: ${text}): 0 => { switch (v) { ${cases} return 0; } };`,
  ];
}

const partsOf = async (type: Type): Promise<readonly Type[]> => (type.isUnionType() ? type.getTypes() : [type]);

async function memberPrograms(checker: Checker, label: string, text: string, member: Member): Promise<string[]> {
  const index = member.key.startsWith('[') ? `[typeof ${member.key.slice(1, -1)}]` : `[${member.key}]`;
  const name = `${label}.${member.key.replaceAll("'", '')}`;
  const printed = await checker.typeToString(member.type, undefined, NodeBuilderFlags.NoTruncation);
  // A union of texts may have no name, so only this program notices that it has grown.
  const fits = printed.length <= typeCharactersMax || /^"[^"]*"( \| ("[^"]*"|null|undefined))*$/.test(printed);
  const isPrintable = fits && /^[ -~]*$/.test(printed) && !/\.\.\.[^\w[]/.test(printed);
  // The first form that compiles is kept. A type cannot be named if it refers to one that is not exported.
  const forms = [...(isPrintable ? [printed] : []), '{}', 'unknown'];
  return [
    ...forms.map((form) => `/* read ${name} */ (v: ${text}): [${form}] => [v${index.replace('typeof ', '')}];`),
    ...(isPrintable ? [`/* supply ${name} */ (v: ${printed}): ${text}${index} => v;`] : []),
  ];
}

async function programsFor(checker: Checker, label: string, exported: Exported, type: Type): Promise<string[]> {
  const { text, isClass } = exported;
  const parts = await partsOf(type);
  const members = await membersOf(checker, type);
  const programs = [
    `/* name ${label} */ (v: ${text}) => v;`,
    `/* extend ${label} */ { ${isClass ? `class Own extends ${text} {}` : `type Base = ${text}; interface Own extends Base {}`} }`,
    ...enumerations(label, text, type, parts),
  ];
  for (const [i, part] of parts.entries()) {
    const required = (part === type ? members : await membersOf(checker, part)).filter((each) => !each.isOptional);
    const literal = required.map(({ key }) => `${key}: given`).join(', ');
    if (part.isObjectType() || part.isIntersectionType())
      programs.push(`/* implement ${label}${i === 0 ? '' : ` (${i + 1})`} */ (): ${text} => ({ ${literal} });`);
  }
  for (const member of members) programs.push(...(await memberPrograms(checker, label, text, member)));
  return programs;
}

async function candidatesFor(build: Build, header: string, types: readonly Exported[]): Promise<string[]> {
  const probes = `${header}\n${types.map(({ text }, i) => `declare const probe${i}: ${text};`).join('\n')}\n`;
  await using compilation = await compile(build, [probes]);
  const { checker } = compilation.project;
  const programs: string[] = [];
  for (const [i, exported] of types.entries()) {
    const type = await checker.getTypeAtPosition(compilation.pathOf(0), probes.indexOf(`probe${i}:`));
    if (type === undefined) throw new Error(`cannot read the type ${exported.text}`);
    programs.push(...(await programsFor(checker, exported.name, exported, type)));
    // The values of a record, such as the definitions in `Functions`.
    for (const { valueType } of await checker.getIndexInfosOfType(type)) {
      const values = { name: exported.name, text: `${exported.text}[string]`, isClass: false };
      programs.push(...(await programsFor(checker, `${exported.name}[]`, values, valueType)));
    }
  }
  return programs;
}

/** The text of `types.txt`: a module for each entry point, with the programs that `build` compiles and `known` lacks. */
export async function recordTypes(build: Build, known: (entry: string) => ReadonlySet<string>): Promise<string> {
  let recorded = '';
  for (const [entry, path] of entryPointsOf(build)) {
    const types = await exportedTypes(build, entry, path);
    const header = `import { ${types.map(({ name }) => name).join(', ')} } from '${entry}';\n${prelude}`;
    const candidates = await candidatesFor(build, header, types);
    await using compilation = await compile(build, [`${[header, ...candidates].join('\n')}\n`]);
    const failed = new Set((await compilation.failures(0)).map(({ line }) => line));
    const valid = candidates.filter((line) => !failed.has(line));
    const earlier = known(entry);
    const added = valid.filter((line, i) => labelOf(line) !== labelOf(valid[i - 1] ?? '') && !earlier.has(line));
    recorded += `=== ${entry}\n${[header, ...added].join('\n')}\n`;
  }
  return recorded;
}
