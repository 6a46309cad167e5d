const storageKey = 'kimberlite-token';

/** A browser may forbid storage. The token then lasts until the page is reloaded. */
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

/** What a token reaches. Null stands for all. */
export interface Scope {
  readonly tenantId: number | null;
  readonly tables: readonly string[] | null;
}

const everything: Scope = { tenantId: null, tables: null };

/** Reads the unverified claims. They only decide what the page asks for; the nodes enforce them. */
export function scopeOf(token: string | null): Scope {
  try {
    const payload = (token?.split('.')[1] ?? '').replaceAll('-', '+').replaceAll('_', '/');
    const bytes = Uint8Array.from(atob(payload), (character) => character.charCodeAt(0));
    const { tenantId, tables } = JSON.parse(new TextDecoder().decode(bytes)).kimberlite;
    return {
      tenantId: Number.isSafeInteger(Number(tenantId)) ? Number(tenantId) : null,
      tables: Array.isArray(tables) ? tables.map(String) : null,
    };
  } catch {
    return everything;
  }
}

export const seesCluster = ({ tenantId, tables }: Scope): boolean => tenantId === null && tables === null;
