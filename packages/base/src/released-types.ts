// Types that let a released type grow while the programs that implement or extend it still compile. Each relies on a
// rule of the compiler that `test/compat/types` checks.

/**
 * Members that were added to a released interface. Callers use them without a check, and an implementation may omit
 * them. Each member must be a method or an object.
 */
// The compiler does not add `undefined` to an optional member whose type already mentions `void`. A type that maps
// objects deeply, as Vue's `ref` does, leaves functions alone, and so keeps that `void`.
export type Omittable<Members> = {
  [Name in keyof Partial<Members>]: Members[Name] | (Members[Name] & void & Function);
};

interface Slot<Read, Written> {
  get value(): Read;
  set value(given: Read | Written);
}

/**
 * The type `Exact`. While `Parameter` is a type parameter or `this`, a value of the type `Accepted` is also assignable
 * to it.
 */
// The compiler defers the index, and checks an assignment to a deferred member against its setter.
export type Lenient<Parameter, Exact, Accepted> = Slot<Exact, Accepted>[[Parameter] extends [unknown]
  ? 'value'
  : never];
