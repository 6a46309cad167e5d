// A safer default can stop a program that relies on the old one. A module therefore gets new defaults only by naming an
// edition, and one that names none behaves as in release 0.5.0.

/** The editions, oldest first. Each includes the changes of those before it. */
const editions = ['0.6', '0.7'] as const;

/** A set of defaults, named after the release that introduced it. */
export type Edition = (typeof editions)[number];

/** The second argument of `defineFunctions`. */
export interface ModuleOptions {
  /** Turns on the safer defaults of that edition. Without it, the module behaves as in release 0.5.0. */
  readonly edition?: Edition | undefined;
}

/** What each edition changes. A test keeps the manual's table in step with this one. @internal */
export const editionChanges = {
  'own-actions-process': { since: '0.6', summary: 'Started actions have their own process' },
  'paced-routes': { since: '0.6', summary: "No burst of downloads ends the routes' process" },
  'binding-tenant-header': { since: '0.6', summary: "A parameter cannot contradict the proxy's tenant" },
  'derived-secret': { since: '0.6', summary: "The tables do not reveal sign-in's secret" },
  'swept-sessions': { since: '0.6', summary: 'Expired sessions are removed' },
  'withdrawn-files': { since: '0.6', summary: 'Only hashed assets outlive their release' },
  'bounded-profiles': { since: '0.6', summary: 'Sign-in bounds the size of profiles' },
  'retried-timers': { since: '0.6', summary: 'Failed timers are retried' },
  'guarded-deploys': { since: '0.6', summary: 'A deploy or rollback that breaks a release needs `--force`' },
  'upsert-keeps-columns': { since: '0.6', summary: 'An upsert keeps columns that its definition lacks' },
  'stopped-releases': { since: '0.6', summary: 'A replaced release stops' },
  'exact-values': { since: '0.6', summary: 'A typed table returns only values of its types' },
  'sql-nulls': { since: '0.6', summary: "Untyped tables follow SQL's null rules" },
  'brief-callbacks': { since: '0.6', summary: 'An endless callback ends after 100 ms' },
  // The CLI applies these two if the nodes' status names any edition.
  'exact-amounts': { since: '0.6', summary: 'Imported prices are decimals' },
  'guarded-moves': { since: '0.6', summary: "A move refuses to sign out other tenants' users" },
} as const satisfies Readonly<Record<string, { since: Edition; summary: string }>>;

/** @internal */
export type EditionChange = keyof typeof editionChanges;

/**
 * The key under which a module's functions carry their edition. It is a registered symbol, because the module may
 * import another copy of this package than the node's.
 */
const editionMark = Symbol.for('kimberlite.edition');

/** The edition that a module names, which this release may not know. @internal */
export const editionOf = (functions: object): unknown => Reflect.get(functions, editionMark);

const rankOf = (edition: unknown): number => editions.findIndex((known) => known === edition);

/** Whether the module's edition includes a change. @internal */
export const editionHas = (functions: object, change: EditionChange): boolean =>
  rankOf(editionOf(functions)) >= rankOf(editionChanges[change].since);

/**
 * Marks the functions with an edition, or with none. The mark survives `{ ...app, sendMail: fake }`, so a test that
 * replaces a function keeps the edition. A module that spreads another one into `defineFunctions` does not inherit its
 * edition.
 * @internal
 */
export const withEdition = <F extends object>(functions: F, edition: Edition | undefined): F =>
  editionOf(functions) === edition ? functions : { ...functions, [editionMark]: edition };

/** Why this release cannot run the module's edition, or null. @internal */
export function problemOfEdition(functions: object): string | null {
  const edition = editionOf(functions);
  if (edition === undefined || rankOf(edition) >= 0) return null;
  const known = editions.map((name) => JSON.stringify(name)).join(' or ');
  return `the edition ${JSON.stringify(edition)} is unknown; use ${known}, or upgrade Kimberlite`;
}

/**
 * Reports a mistake in the options of `defineFunctions`. Releases up to 0.5.0 ignored a second argument, so it throws
 * only if the argument holds an edition, and otherwise warns.
 * @internal
 */
export function checkModuleOptions(options: unknown): void {
  const fix = `write { edition: '${editions.at(-1)}' }`;
  const isEdition = (value: unknown): boolean => rankOf(typeof value === 'number' ? String(value) : value) >= 0;
  if (isEdition(options)) throw new TypeError(`defineFunctions: the options must be an object; ${fix}.`);
  if (typeof options !== 'object' || options === null) return;
  const unknown = Object.keys(options).find((name) => name !== 'edition');
  if (unknown === undefined) return;
  const message = `defineFunctions: ${JSON.stringify(unknown)} is not an option; remove it, or ${fix}.`;
  if (Object.values(options).some(isEdition)) throw new TypeError(message);
  console.warn(message);
}
