import {
  type AnyNode,
  type ExportDefaultDeclaration,
  type ExportNamedDeclaration,
  type Identifier,
  type ImportDeclaration,
  type Literal,
  Parser,
  type Program,
  tokenizer,
} from 'acorn';
import { analyze, type ScopeManager } from 'eslint-scope';

// Rewrites an ES module as the body of an async generator. Its first step declares the module's variables, and its
// second runs the module. Importers read the variables through getters, so live bindings, hoisting and use before
// initialization are JavaScript's own.

/** The parameters through which a compiled file reaches the loader. */
export const hooks = {
  imports: '__kimberliteImports',
  declare: '__kimberliteDeclare',
  dynamic: '__kimberliteLoad',
  meta: '__kimberliteMeta',
} as const;

/** The variable of a default export that has no name. */
export const defaultVariable = '__kimberliteDefault';

/** A name that a module imports or re-exports. */
export interface Import {
  readonly specifier: string;
  /** Null for the namespace. */
  readonly name: string | null;
  readonly line: number;
  /** True if a TypeScript file only re-exports the name. It may then be a type, and need not exist at run time. */
  readonly mayBeType: boolean;
}

/** What an ES module imports and exports. */
export class Links {
  /** The imports, by local name. */
  readonly imports = new Map<string, Import>();
  /** A variable of the module, or what it re-exports, by exported name. */
  readonly exports = new Map<string, string | Import>();
  /** The imports that the module tests for being undefined, as in `size ?? 50`. */
  readonly optional = new Set<Import>();
  /** The specifiers of `export *`. */
  readonly stars: string[] = [];
  /** The import in `export default name`. */
  defaultImport: Import | undefined;
  /** Whether the file may export as CommonJS does, as with TypeScript's `export =`. */
  usesCommonJs = true;
}

/**
 * A parser that does not validate exports. Once its types are stripped, a TypeScript file may export a name that it no
 * longer declares, or a merged enum twice.
 */
class TypelessParser extends Parser {
  checkLocalExport(): void {}
  checkExport(): void {}
}

const syntax = { ecmaVersion: 'latest', sourceType: 'module', ranges: true, locations: true } as const;
const nameOf = (node: Identifier | Literal): string => (node.type === 'Identifier' ? node.name : String(node.value));
const isNode = (value: unknown): value is AnyNode => typeof (value as Partial<AnyNode> | null)?.type === 'string';

const isNothing = (node: AnyNode): boolean =>
  (node.type === 'Identifier' && node.name === 'undefined') || (node.type === 'Literal' && node.raw === 'null');

/** The operand that a node tests for having a value, if any. */
function testedBy(node: AnyNode): AnyNode | undefined {
  if (node.type === 'LogicalExpression') return node.left;
  if (node.type === 'IfStatement' || node.type === 'ConditionalExpression') return node.test;
  if (node.type === 'UnaryExpression') return ['!', 'typeof'].includes(node.operator) ? node.argument : undefined;
  if (node.type === 'MemberExpression') return node.optional ? node.object : undefined;
  if (node.type === 'CallExpression') return node.optional ? node.callee : undefined;
  if (node.type !== 'BinaryExpression') return undefined;
  return isNothing(node.right) ? node.left : isNothing(node.left) ? node.right : undefined;
}

class Rewriter {
  readonly links = new Links();
  private readonly code: string;
  private readonly isTypeScript: boolean;
  private readonly program: Program;
  private readonly scopes: ScopeManager;
  private readonly edits: (readonly [start: number, end: number, text: string])[] = [];
  /** The identifiers that read an import. */
  private readonly uses = new Set<object>();
  private prologue = '';

  constructor(code: string, isTypeScript: boolean) {
    this.code = code;
    this.isTypeScript = isTypeScript;
    this.program = (isTypeScript ? TypelessParser : Parser).parse(code, syntax);
    this.scopes = analyze(this.program as never, { ecmaVersion: 2022, sourceType: 'module', ignoreEval: true });
  }

  rewrite(): string {
    const { program, links, code } = this;
    const passedOn = new Set(
      program.body.flatMap((node): object[] => {
        if (node.type === 'ExportDefaultDeclaration') return [node.declaration];
        return node.type === 'ExportNamedDeclaration' ? node.specifiers.map(({ local }) => local) : [];
      }),
    );
    for (const node of program.body) if (node.type === 'ImportDeclaration') this.import(node, passedOn);
    for (const node of program.body) this.export(node);
    this.replaceUses();
    const globals = this.scopes.globalScope?.through ?? [];
    links.usesCommonJs = globals.some(({ identifier }) => ['module', 'exports'].includes(identifier.name));
    const variables = [...links.exports.values()].filter((variable) => typeof variable === 'string');
    const getters = variables.map((variable) => `['${variable}', () => ${variable}]`);
    let body = `'use strict'; ${this.prologue} yield ${hooks.declare}([${getters.join()}]);`;
    let at = 0;
    for (const [start, end, text] of this.edits.sort((a, b) => a[0] - b[0] || a[1] - b[1])) {
      body += code.slice(at, start) + text + code.slice(start, end).replace(/[^\n]/g, '');
      at = end;
    }
    return body + code.slice(at);
  }

  /** Removes a range of the code. It leaves a semicolon, so that the neighbouring statements do not merge. */
  private remove(start: number, end: number): void {
    this.edits.push([start, end, ';']);
  }

  private importOf(source: Literal, name: string | null, node: AnyNode, isUsed = false): Import {
    return {
      specifier: nameOf(source),
      name,
      line: node.loc?.start.line ?? 0,
      mayBeType: this.isTypeScript && !isUsed,
    };
  }

  private import(node: ImportDeclaration, passedOn: ReadonlySet<object>): void {
    this.remove(node.start, node.end);
    for (const each of node.specifiers) {
      const references = this.scopes.getDeclaredVariables(each as never)[0]?.references ?? [];
      // Skip an unused import without checking that it exists, because release 0.3.0 ran such a module correctly.
      if (references.length === 0) continue;
      const uses = references.filter(({ identifier }) => !passedOn.has(identifier));
      for (const { identifier } of uses) this.uses.add(identifier);
      const whole = each.type === 'ImportDefaultSpecifier' ? 'default' : null;
      const name = each.type === 'ImportSpecifier' ? nameOf(each.imported) : whole;
      this.links.imports.set(each.local.name, this.importOf(node.source, name, each, uses.length > 0));
    }
  }

  private export(node: AnyNode): void {
    if (node.type === 'ExportNamedDeclaration') this.exportNames(node);
    else if (node.type === 'ExportDefaultDeclaration') this.exportDefault(node);
    else if (node.type === 'ExportAllDeclaration') {
      this.remove(node.start, node.end);
      if (node.exported) this.links.exports.set(nameOf(node.exported), this.importOf(node.source, null, node));
      else this.links.stars.push(nameOf(node.source));
    }
  }

  private exportNames({ start, end, declaration, specifiers, source }: ExportNamedDeclaration): void {
    const { imports, exports } = this.links;
    this.remove(start, declaration?.start ?? end);
    for (const { name, scope } of declaration ? this.scopes.getDeclaredVariables(declaration as never) : [])
      if (scope.type === 'module') exports.set(name, name);
    for (const each of specifiers) {
      const [local, exported] = [nameOf(each.local), nameOf(each.exported)];
      if (source) exports.set(exported, this.importOf(source, local, each));
      else if (this.scopes.acquire(this.program as never, true)?.set.has(local))
        exports.set(exported, imports.get(local) ?? local);
    }
  }

  private exportDefault({ start, end, declaration }: ExportDefaultDeclaration): void {
    const { links, code, edits } = this;
    const tokenAt = (text: string): number => {
      for (const token of tokenizer(code.slice(start, end), syntax))
        if (code.startsWith(text, start + token.start)) return start + token.start;
      return end;
    };
    const isHoisted = declaration.type === 'FunctionDeclaration';
    const name = isHoisted || declaration.type === 'ClassDeclaration' ? declaration.id?.name : undefined;
    links.exports.set('default', name ?? defaultVariable);
    if (name !== undefined) this.remove(start, declaration.start);
    else if (isHoisted) {
      this.remove(start, declaration.start);
      edits.push([tokenAt('('), tokenAt('('), ` ${defaultVariable}`]);
      this.prologue = `({}).constructor.defineProperty(${defaultVariable}, 'name', { value: 'default' });`;
    } else {
      // Wrap the value as `{ default: … }.default`, so that an anonymous function or class gets the name "default".
      edits.push([start, tokenAt('default'), `;const ${defaultVariable} = { `]);
      edits.push([tokenAt('default'), tokenAt('default') + 'default'.length, 'default:']);
      edits.push([code[end - 1] === ';' ? end - 1 : end, end, '}.default;']);
      if (declaration.type === 'Identifier') links.defaultImport = links.imports.get(declaration.name);
      if (links.defaultImport !== undefined) this.uses.add(declaration);
    }
  }

  /** Rewrites each use of an import to read from the imports object. It visits each syntax node before its children. */
  private replaceUses(): void {
    const [statements, shorthands, callees] = [new Set<number>(), new Set<number>(), new Set<object>()];
    const pending: AnyNode[] = [this.program];
    for (let node = pending.pop(); node !== undefined && this.uses.size > 0; node = pending.pop()) {
      const tested = testedBy(node);
      const optional = tested?.type === 'Identifier' && this.uses.has(tested) && this.links.imports.get(tested.name);
      if (optional) this.links.optional.add(optional);
      if (node.type === 'ExpressionStatement') statements.add(node.start);
      else if (node.type === 'Property' && node.shorthand) shorthands.add(node.start);
      else if (node.type === 'CallExpression') callees.add(node.callee);
      else if (node.type === 'TaggedTemplateExpression') callees.add(node.tag);
      else if (node.type === 'Identifier' && this.uses.delete(node)) {
        let text = `${hooks.imports}.${node.name}`;
        // Call an import as `(0, f)()`, so that it gets no `this`. At the start of a statement, prefix `0, ` too,
        // because a leading parenthesis could continue the previous line.
        if (callees.has(node)) text = `${statements.has(node.start) ? '0, ' : ''}(0, ${text})`;
        this.edits.push([node.start, node.end, shorthands.has(node.start) ? `['${node.name}']: ${text}` : text]);
      }
      for (const member of Object.values(node)) {
        if (isNode(member)) pending.push(member);
        else if (Array.isArray(member)) for (const item of member) if (isNode(item)) pending.push(item);
      }
    }
  }
}

/** Takes JavaScript, and keeps its line numbers. Throws a `SyntaxError` that ends in `(line:column)`. */
export function rewriteEsModule(
  code: string,
  wasTypeScript: boolean,
): { readonly body: string; readonly links: Links } {
  const rewriter = new Rewriter(code, wasTypeScript);
  return { body: rewriter.rewrite(), links: rewriter.links };
}
