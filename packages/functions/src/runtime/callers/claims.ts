import type { CallerOrVisitor } from '../../context.ts';

const source = Symbol('claims');

interface Source {
  readonly json: string;
  parsed: unknown;
}

/**
 * The accessor for `claims`. All callers share it, because separate accessors would give each object a different hidden
 * class in V8.
 */
const lazyClaims: PropertyDescriptor & ThisType<{ [source]: Source }> = {
  get(): unknown {
    const own = this[source];
    if (own.json === '') throw new RangeError("the token's claims are too long to pass on to this node; use fewer");
    // Deep-freeze the parsed claims, because all calls with this token share the object.
    return (own.parsed ??= JSON.parse(own.json, (_, value: unknown) => Object.freeze(value)));
  },
};

/** Adds `claims`, which are parsed when a handler first reads them. */
export function withClaims({ id, role, issuer }: CallerOrVisitor, json: string): CallerOrVisitor {
  const caller = Object.defineProperty({ id, role, issuer }, source, { value: { json, parsed: undefined } });
  return Object.defineProperty(caller, 'claims', lazyClaims);
}
