import { realpathSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import type { TableDefinition } from '@kimberlite/client';

/** The user who signs in, while visitors guess at a password. */
export const account = { name: 'Ada', email: 'ada@example.com', password: 'correct horse' };

const options = { emailAndPassword: { enabled: true } };

/** Finds the root of a build in the CLI's path, for a checkout and for the installed package. */
const binInBuild = /^(.*)\/(packages|dist\/node_modules\/@kimberlite)\/cli\//;

export interface SignIn {
  /** The JavaScript that defines `auth`. */
  readonly source: string;
  readonly tables: Readonly<Record<string, TableDefinition>>;
}

/**
 * Returns the source and tables that set up better-auth with the build that `bin` belongs to. Null if better-auth, an
 * optional dependency, is not installed beside it.
 */
export async function signInOf(bin: string): Promise<SignIn | null> {
  const [, root] = binInBuild.exec(pathToFileURL(realpathSync(bin)).href) ?? [];
  if (root === undefined) return null;
  const url = `${root}/dist/better-auth.js`;
  try {
    const { defineAuth } = await import(url);
    const source = `import { defineAuth } from ${JSON.stringify(url)};\nconst auth = defineAuth(${JSON.stringify(options)});`;
    return { source, tables: defineAuth(options).tables };
  } catch {
    // Run without sign-in if better-auth is missing, or is a version that Kimberlite cannot load.
    return null;
  }
}
