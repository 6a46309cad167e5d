import { encodeUtf8 } from '@kimberlite/base';
import { ColumnList } from '../packed/packed-fields.ts';
import type { Member, Members } from './members.ts';
import { type PreparedShape, prepareShape } from './prepare-shape.ts';

// Finds the shape of a call while its values are written, without building anything. Each name or constant of the call
// is a step in a trie, so calls of one shape end at the same node.

export const openRecord = Symbol('{');
export const openList = Symbol('[');
export const close = Symbol('}');

/** The shapes of one call. */
export interface Heading {
  /** Different for each heading that this process makes. */
  readonly id: number;
  /** The number of shapes u8, then each as its length u16 and its text. */
  readonly bytes: Uint8Array;
}

/**
 * The trie is discarded when it weighs this much: a unit per node, and one per 64 bytes of text. That is about 8 MiB.
 */
const weightMax = 32_768;
const bytesPerUnit = 64;
const shapeBytesMax = 0xffff;

let weight = 0;
let headings = 0;

export class Step {
  private readonly parent: Step | null;
  private readonly token: unknown;
  /** The child that was taken last. Most nodes have only one, and then need no map. */
  private last: Step | null = null;
  private children: Map<unknown, Step> | null = null;
  /**
   * The cached result for the path from the root to this node: for example a shape, a column list or a heading,
   * depending on the root.
   */
  known: unknown = undefined;
  /** The last result of `memberIn`, and its argument. */
  private member: Member | undefined = undefined;
  private members: Members | null = null;

  constructor(parent: Step | null, token: unknown) {
    this.parent = parent;
    this.token = token;
    weight += 1 + (typeof token === 'string' ? token.length / bytesPerUnit : 0);
  }

  to(token: unknown): Step {
    const { last } = this;
    return last !== null && last.token === token ? last : this.branch(token);
  }

  /** The member that this step names. */
  memberIn(members: Members): Member | undefined {
    if (this.members !== members) {
      this.member = members.get(this.token as string);
      this.members = members;
    }
    return this.member;
  }

  private branch(token: unknown): Step {
    if (this.last !== null) this.children ??= new Map([[this.last.token, this.last]]);
    let child = this.children?.get(token);
    if (child === undefined) {
      child = new Step(this, token);
      this.children?.set(token, child);
    }
    this.last = child;
    return child;
  }

  private tokens(): unknown[] {
    const tokens = [this.token];
    for (let step = this.parent; step?.parent; step = step.parent) tokens.push(step.token);
    return tokens.reverse();
  }

  /** Returns the JSON text of the object that the path from the root to this node spells out. */
  json(): string {
    const text = jsonOf([openRecord, ...this.tokens(), close].values());
    weight += text.length / 4;
    return text;
  }

  /** The shape that these steps describe, or null if it is invalid. */
  shape(): PreparedShape | null {
    if (this.known !== undefined) return this.known as PreparedShape | null;
    const text = encodeUtf8(this.json());
    return (this.known = text.length > shapeBytesMax ? null : prepareShape(text));
  }

  /** Returns the column list for this node, whose path from the root is a table name followed by column names. */
  columns(): ColumnList {
    if (this.known !== undefined) return this.known as ColumnList;
    const names = this.tokens().slice(1) as string[];
    weight += 1 + names.length / 8;
    return (this.known = new ColumnList(names));
  }

  /** Returns the encoded list of shapes for this node, whose path from the root consists of those shapes. */
  heading(): Heading {
    if (this.known !== undefined) return this.known as Heading;
    const texts = (this.tokens() as PreparedShape[]).map(({ text }) => text);
    const bytes = new Uint8Array(texts.reduce((sum, { length }) => sum + 2 + length, 1));
    bytes[0] = texts.length;
    let at = 1;
    for (const text of texts) {
      bytes.set([text.length >> 8, text.length], at);
      bytes.set(text, at + 2);
      at += 2 + text.length;
    }
    weight += bytes.length / bytesPerUnit;
    return (this.known = { id: ++headings, bytes });
  }
}

/** The JSON text of the next value among the tokens, or '' at the end of a list or record. */
function jsonOf(tokens: Iterator<unknown>): string {
  const token = tokens.next().value ?? null;
  if (token === close) return '';
  if (token !== openRecord && token !== openList) return JSON.stringify(token);
  const items: string[] = [];
  for (let item = jsonOf(tokens); item !== ''; item = jsonOf(tokens)) {
    items.push(token === openRecord ? `${item}:${jsonOf(tokens)}` : item);
  }
  return token === openRecord ? `{${items.join()}}` : `[${items.join()}]`;
}

/** The root nodes of the tries, one for each kind of cached value. */
export type Roots = Readonly<Record<'shapes' | 'headings' | 'columns' | 'guards' | 'keys' | 'writes', Step>>;

const root = (): Step => new Step(null, null);
const newRoots = (): Roots => ({
  shapes: root(),
  headings: root(),
  columns: root(),
  guards: root(),
  keys: root(),
  writes: root(),
});
let roots = newRoots();

export function currentRoots(): Roots {
  if (weight > weightMax) {
    weight = 0;
    roots = newRoots();
  }
  return roots;
}
