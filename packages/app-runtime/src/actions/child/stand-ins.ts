// `Request` and `Response` keep their state in private fields, which only their costly constructors can set. A stand-in
// is a cheap substitute that has the class's prototype but not those fields. Each member of the prototype is patched to
// recognise a stand-in and use another implementation for it.

type Member = (this: unknown, ...args: unknown[]) => unknown;

/** A constructor that returns its argument lets a subclass add a private field to any object. */
const Given = function (object: object): object {
  return object;
} as unknown as new (
  object: object,
) => object;

export interface StandIns<Real, Source> {
  readonly create: (source: Source) => Real;
  /** Returns the source object from which a stand-in was created, or undefined if `value` is not a stand-in. */
  readonly sourceOf: (value: unknown) => Source | undefined;
}

/** Answers one getter or method for a stand-in. */
export type Answer<Source> = (source: Source, args: unknown[]) => unknown;

/**
 * Patches every member of a built-in prototype to support stand-ins. `answerFor` gets a member's name and original
 * function, and returns its implementation for stand-ins. Call this only in the child process that runs routes.
 */
export function allowStandIns<Real extends object, Source>(
  prototype: Real,
  answerFor: (name: string, original: Member) => Answer<Source>,
): StandIns<Real, Source> {
  class StandIn extends Given {
    readonly #source: Source;

    constructor(source: Source) {
      super(Object.create(prototype));
      this.#source = source;
    }

    static readonly sourceOf = (value: unknown): Source | undefined =>
      typeof value === 'object' && value !== null && #source in value ? value.#source : undefined;
  }
  const { sourceOf } = StandIn;
  for (const [name, { get, value }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    const original = (get ?? value) as Member;
    if (name === 'constructor' || typeof original !== 'function') continue;
    const answer = answerFor(name, original);
    const member: Member = function (...args) {
      const source = sourceOf(this);
      return source === undefined ? original.apply(this, args) : answer(source, args);
    };
    Object.defineProperty(member, 'name', { value: original.name });
    Object.defineProperty(prototype, name, get === undefined ? { value: member } : { get: member });
  }
  return { create: (source) => new StandIn(source) as unknown as Real, sourceOf };
}
