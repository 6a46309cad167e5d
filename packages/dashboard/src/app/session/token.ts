const storageKey = 'kimberlite-token';

/**
 * Runs `use` on the session storage, or returns null if the browser forbids storage. In that case the token lasts only
 * until the page is reloaded.
 */
function withStorage<T>(use: (storage: Storage) => T): T | null {
  try {
    return use(sessionStorage);
  } catch {
    return null;
  }
}

export const loadToken = (): string | null => withStorage((storage) => storage.getItem(storageKey));

export function storeToken(token: string | null): void {
  withStorage((storage) => (token === null ? storage.removeItem(storageKey) : storage.setItem(storageKey, token)));
}

/** What a token may access. Null stands for all. */
export interface Scope {
  readonly tenantId: number | null;
  readonly tables: readonly string[] | null;
  readonly isAdmin: boolean;
  readonly mayDeploy: boolean;
}

const everything: Scope = { tenantId: null, tables: null, isAdmin: true, mayDeploy: true };

const toScope = ({ tenantId, tables, role, deploy }: Readonly<Record<string, unknown>>): Scope => ({
  tenantId: Number.isSafeInteger(Number(tenantId)) ? Number(tenantId) : null,
  tables: Array.isArray(tables) ? tables.map(String) : null,
  isAdmin: role === 'admin',
  mayDeploy: deploy === true,
});

/** What a node reported for the latest token. Only nodes know how an identity provider's claims are mapped. */
let reported: { readonly token: string | null; readonly scope: Scope } | null = null;

export const isScopeReported = (token: string | null): boolean => token === null || reported?.token === token;

/**
 * Remembers the scope that a node reported for the token. An older node reports none, so the scope is then read from
 * the token's claims.
 */
export function noteScope(token: string | null, scope: Readonly<Record<string, unknown>> | undefined): void {
  reported = { token, scope: scope === undefined ? claimedScope(token) : toScope(scope) };
}

function claimedScope(token: string | null): Scope {
  try {
    const payload = (token?.split('.')[1] ?? '').replaceAll('-', '+').replaceAll('_', '/');
    const bytes = Uint8Array.from(atob(payload), (character) => character.charCodeAt(0));
    return toScope(JSON.parse(new TextDecoder().decode(bytes)).kimberlite);
  } catch {
    return everything;
  }
}

/** What the token appears to allow. This only decides what the page asks for; the nodes enforce the token. */
export const scopeOf = (token: string | null): Scope =>
  reported?.token === token ? reported.scope : claimedScope(token);

export const seesCluster = ({ tenantId, tables }: Scope): boolean => tenantId === null && tables === null;
