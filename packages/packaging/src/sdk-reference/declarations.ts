// Reads what the reference shows from the compiler's syntax trees.
import * as ast from 'typescript/ast';
import { type Checker, type Symbol as Declared, SymbolFlags } from 'typescript/sync';
import { type Docstring, docstringOf, isInternal, tagsOf } from './docstring.ts';

/** One overload of a function or method. */
export interface Overload {
  readonly code: string;
  readonly doc: Docstring;
  /** The fields of its `options` parameter by name, each with the type that declares it. */
  readonly options: readonly { readonly name: string; readonly owner: Declared | undefined }[];
  /** The types that the overload's signature mentions. */
  readonly uses: readonly Declared[];
}

export interface Field {
  readonly name: string;
  readonly type: string;
  readonly doc: Docstring;
  readonly uses: readonly Declared[];
}

/** A function, class, interface, type alias or constant. */
export interface Declaration {
  readonly name: string;
  /**
   * The heading of the declaration's section. It equals `name`, unless that would give two headings the same anchor.
   */
  readonly heading: string;
  readonly path: string;
  readonly doc: Docstring;
  /** How it is declared, without its members; null for a function, or if the name says it all. */
  readonly code: string | null;
  /** Whether it is a generic conditional or mapped type, whose definition would not help a reader. */
  readonly isComputed: boolean;
  readonly overloads: readonly Overload[];
  readonly fields: readonly Field[];
  readonly methods: ReadonlyMap<string, readonly Overload[]>;
  /** The classes and interfaces that it extends. */
  readonly bases: readonly Declared[];
  /** The types that it extends or is defined by. */
  readonly uses: readonly Declared[];
}

type Callable = ast.FunctionDeclaration | ast.MethodDeclaration | ast.MethodSignatureDeclaration | ast.ArrowFunction;

export const withoutAlias = (checker: Checker, symbol: Declared): Declared =>
  symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;

function descendants(node: ast.Node): ast.Node[] {
  const found = [node];
  node.forEachChild((child) => void found.push(...descendants(child)));
  return found;
}

function typesIn(checker: Checker, parts: readonly (ast.Node | undefined)[]): Declared[] {
  const names = parts
    .flatMap((part) => (part === undefined ? [] : descendants(part)))
    .flatMap((node): ast.Node[] =>
      ast.isTypeReferenceNode(node)
        ? [node.typeName]
        : ast.isExpressionWithTypeArguments(node)
          ? [node.expression]
          : [],
    );
  return checker
    .getSymbolAtLocation(names)
    .flatMap((symbol) => (symbol === undefined ? [] : [withoutAlias(checker, symbol)]))
    .filter(({ flags }) => !(flags & SymbolFlags.TypeParameter));
}

const slice = (node: ast.Node, from: number, to: number): string => node.getSourceFile().text.slice(from, to);

function optionsOf(checker: Checker, { parameters }: Callable): Overload['options'] {
  const node = parameters.find(({ name }) => name.getText() === 'options')?.type;
  const type = node && checker.getTypeFromTypeNode(node);
  if (type === undefined) return [];
  const properties = checker.getPropertiesOfType(checker.getApparentType(type) ?? type);
  // Sort by name, because the compiler's order depends on which types it has seen before.
  return properties
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .map(({ name, declarations }) => {
      const parent = declarations[0]?.resolve()?.parent;
      return {
        name,
        owner: parent && ast.isInterfaceDeclaration(parent) ? checker.getSymbolAtLocation(parent.name) : undefined,
      };
    });
}

/** A function, a method, or a constant or property that holds an arrow function. */
function callableOf(node: ast.Node): Callable | undefined {
  if (ast.isFunctionDeclaration(node) || ast.isMethodDeclaration(node) || ast.isMethodSignatureDeclaration(node))
    return node;
  const value = ast.isVariableDeclaration(node) || ast.isPropertyDeclaration(node) ? node.initializer : undefined;
  return value !== undefined && ast.isArrowFunction(value) ? value : undefined;
}

/** A declaration's docstring. For a constant, the compiler attaches it to the enclosing variable statement. */
const docOf = (node: ast.Node): Docstring => docstringOf(ast.isVariableDeclaration(node) ? node.parent.parent : node);

/** Leaves out the overloads without a docstring: the implementation, and those that only guide type inference. */
function overloadsOf(checker: Checker, name: string, nodes: readonly ast.Node[]): Overload[] {
  const all = nodes.flatMap((node): Overload[] => {
    const callable = callableOf(node);
    if (callable === undefined) return [];
    const { typeParameters = [], parameters, type } = callable;
    if (type === undefined) throw new Error(`${name} in ${node.getSourceFile().fileName} needs a return type`);
    const from = ast.isArrowFunction(callable) ? callable.getStart() : (callable.name?.end ?? 0);
    const code = name + slice(node, from, type.end);
    return [
      {
        code: ast.isFunctionDeclaration(node) || ast.isVariableDeclaration(node) ? code : code.replaceAll('\n  ', '\n'),
        doc: docOf(node),
        options: optionsOf(checker, callable),
        uses: typesIn(checker, [...typeParameters, ...parameters.map((parameter) => parameter.type), type]),
      },
    ];
  });
  const documented = all.filter(({ doc }) => doc.text !== '');
  // List the overloads with examples first, because they are the ones most commonly used.
  const examples = ({ doc }: Overload): number => tagsOf(doc, 'example').length;
  return documented.length === 0 ? all.slice(0, 1) : documented.toSorted((a, b) => examples(b) - examples(a));
}

/**
 * If `node` has the form `wrapper<…>`, returns its type argument at `index`. The wrappers `Omittable` and `Lenient`
 * exist only to keep code for earlier releases compiling, so the reference shows the wrapped type.
 */
function argumentOf(wrapper: string, index: number, node: ast.Node): ast.TypeNode | undefined {
  const isReference = ast.isTypeReferenceNode(node) || ast.isExpressionWithTypeArguments(node);
  return isReference && node.getText().startsWith(`${wrapper}<`) ? node.typeArguments?.[index] : undefined;
}

const declaredMembers = (nodes: readonly (ast.Node | undefined)[]): ast.Node[] =>
  nodes.flatMap((node) =>
    node && (ast.isClassDeclaration(node) || ast.isInterfaceDeclaration(node)) ? [...node.members] : [],
  );

function membersOf(checker: Checker, members: readonly ast.Node[]): Pick<Declaration, 'fields' | 'methods'> {
  const fields: Field[] = [];
  const callables = new Map<string, ast.Node[]>();
  for (const member of members) {
    // Skip constructors, which have no name. Applications get every instance from a function.
    const { name, type, postfixToken } = member as Partial<ast.PropertyDeclaration>;
    if (name === undefined || /^(private|protected)\b/.test(member.getText()) || isInternal(member)) continue;
    // Skip an override without a docstring, because the base class documents the member.
    if (/^override\b/.test(member.getText()) && docstringOf(member).text === '') continue;
    const text = name.getText();
    if (callableOf(member) !== undefined) callables.set(text, [...(callables.get(text) ?? []), member]);
    else if (type !== undefined && !text.startsWith('[')) {
      const doc = docstringOf(member);
      const shown = argumentOf('Lenient', 1, type) ?? type;
      fields.push({
        name: text + (postfixToken?.getText() ?? ''),
        type: shown.getText(),
        doc,
        uses: typesIn(checker, [shown]),
      });
    }
  }
  return { fields, methods: new Map([...callables].map(([name, nodes]) => [name, overloadsOf(checker, name, nodes)])) };
}

export function declarationOf(checker: Checker, { name, declarations }: Declared): Declaration {
  const nodes = declarations.flatMap((handle) => handle.resolve() ?? []);
  const [node] = nodes;
  if (node === undefined) throw new Error(`cannot find the declaration of ${name}`);
  const path = node.getSourceFile().fileName;
  const plain = {
    name,
    heading: name,
    path,
    doc: docOf(node),
    isComputed: false,
    overloads: [],
    fields: [],
    methods: new Map(),
    bases: [],
    uses: [],
  };
  const upTo = (end: number): string => slice(node, node.getStart(), end).replace(/^export /, '');
  if (callableOf(node) !== undefined) {
    return { ...plain, doc: { text: '', tags: [] }, code: null, overloads: overloadsOf(checker, name, nodes) };
  }
  if (ast.isTypeAliasDeclaration(node)) {
    const parts = descendants(node.type);
    const isComputed =
      node.typeParameters !== undefined &&
      parts.some((part) => ast.isConditionalTypeNode(part) || ast.isMappedTypeNode(part));
    // Expand a type such as `(typeof roles)[number]` into the members of its union, which tell a reader more.
    const type = parts.some(ast.isTypeQueryNode) ? checker.getTypeFromTypeNode(node.type) : undefined;
    const members = type?.isUnionType() ? type.getTypes()?.map((member) => checker.typeToString(member)) : undefined;
    const head = upTo(node.type.pos);
    const definition = members === undefined ? upTo(node.type.end) : `${head} ${members.sort().join(' | ')}`;
    const code = isComputed ? head.replace(/\s*=$/, '') : definition;
    return { ...plain, code, isComputed, uses: typesIn(checker, [node.type]) };
  }
  if (ast.isClassDeclaration(node) || ast.isInterfaceDeclaration(node)) {
    if (node.members.some(ast.isIndexSignatureDeclaration)) {
      return { ...plain, code: upTo(node.end), uses: typesIn(checker, [node]) };
    }
    const listed = (node.heritageClauses ?? [])
      .filter(({ token }) => token === ast.SyntaxKind.ExtendsKeyword)
      .flatMap(({ types }) => [...types]);
    const bases = listed.filter((base) => argumentOf('Omittable', 0, base) === undefined);
    const inlined = listed.map((base) =>
      typesIn(checker, [argumentOf('Omittable', 0, base)])[0]?.declarations[0]?.resolve(),
    );
    const head = upTo(node.members.pos - 1)
      .replace(/\s+implements .*/s, '')
      .replace(/(,|\s+extends)\s+Omittable<.*/s, '')
      .trim();
    const code = bases.length > 0 || node.typeParameters !== undefined ? head : null;
    const extended = bases.flatMap((base) => typesIn(checker, [base]).slice(0, 1));
    const members = membersOf(checker, declaredMembers([...nodes, ...inlined]));
    return { ...plain, code, ...members, bases: extended, uses: typesIn(checker, bases) };
  }
  const type = ast.isVariableDeclaration(node) ? node.type : undefined;
  return { ...plain, code: type === undefined ? null : `const ${upTo(type.end)}`, uses: typesIn(checker, [type]) };
}
