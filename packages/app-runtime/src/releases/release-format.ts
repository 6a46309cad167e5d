import { releaseRowBytesMax } from '@kimberlite/kernel';
import { nodeHasher } from '@kimberlite/node-base/checksums';
import { z } from 'zod';

// The rows of `$releases`, which are a stored format. Apart from `head`, each is a chunk that is named by its hash. A
// release's id names the chunk that lists the chunks of its manifest.

/**
 * How many releases are kept, including the active one. Pages that are still open may request the scripts of earlier
 * ones.
 */
export const releasesKept = 5;
/** The size limit of one release. The kept releases and one more must fit `releasesBytesMax`. */
export const releaseBytesMax = 268_435_456;
/** The most files in a release. The limit is needed because a node parses the manifest in one piece. */
export const releaseFilesMax = 50_000;

/** Whether a path stays inside its directory on every system. Windows drops the dots and spaces that end a name. */
export const isSafePath = (text: string): boolean => text.split('/').every((name) => !/^[. ]*$|[\\\p{Cc}]/u.test(name));

const hashes = z.array(z.string().regex(/^[0-9a-f]{32}$/));
const path = z.string().refine(isSafePath, 'a path leaves the release');

/** Which files of a release are no longer served: those without a bundler's hash, or all. */
export const withdrawals = ['unhashed', 'all'] as const;
export type Withdrawal = (typeof withdrawals)[number];

const headSchema = z.object({
  /** The release in force, and then the others, starting with the one that was in force most recently. */
  kept: hashes,
  /** The ids of the releases that successive rollbacks would activate. */
  earlier: hashes,
  /** The release that a deploy is uploading or trying. */
  pending: hashes.element.nullable(),
  /** For each release id, the files that an operator has withdrawn from serving. Present from protocol version 6 on. */
  withdrawn: z.record(hashes.element, z.enum(withdrawals)).optional(),
});

const manifestSchema = z.object({
  /** The module's path. Like those of `imports`, it is relative to `code/`. */
  entry: path,
  /** How the deploying machine has resolved each import of the application's own files. */
  imports: z.array(
    z.object({
      importer: path,
      kind: z.enum(['import', 'require']),
      specifier: z.string(),
      file: path,
      member: z.string().optional(),
    }),
  ),
  /** Each path starts with `code/` or `site/`. */
  files: z.array(z.object({ path, chunks: hashes })).max(releaseFilesMax),
});

export type Head = z.output<typeof headSchema>;
export type Manifest = z.output<typeof manifestSchema>;
export type ReadChunk = (name: string) => Promise<Uint8Array>;

/**
 * What a deploy needs to compare the release on trial with the running module. A node of release 0.5.0 does not send
 * it.
 */
export interface ReleaseChange {
  /** The running module's `schema`, or null if the node runs none. */
  readonly outgoingSchema: string | null;
  /**
   * For the running module and the new one, whether its `edition` requires `--force` to deploy despite a schema
   * conflict between the two.
   */
  readonly isGuarded: { readonly outgoing: boolean; readonly incoming: boolean };
}

/** A node's answer about one release. `schema` holds the exports that a migration needs. */
export type ReleaseAnswer =
  /**
   * After a trial, `edition` is that of the module, or null. A node of release 0.5.0 ignores editions, and leaves it
   * out.
   */
  | { readonly ok: true; readonly schema?: string; readonly edition?: string | null; readonly change?: ReleaseChange }
  | { readonly ok: false; readonly reason: string; readonly again: boolean };

/** The short form of a release's id, which `status` and the logs show. */
export const shortId = (id: string): string => id.slice(0, 12);

export const encodeJson = (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value));

function decodeJson<T>(schema: z.ZodType<T>, bytes: Uint8Array): T {
  const parsed = schema.safeParse(JSON.parse(new TextDecoder().decode(bytes)));
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw new SyntaxError(`the stored release is invalid at ${issue?.path.join('.')}: ${issue?.message}`);
}

export const decodeHead = (bytes: Uint8Array | undefined): Head =>
  bytes === undefined ? { kept: [], earlier: [], pending: null } : decodeJson(headSchema, bytes);

export async function readManifest(id: string, read: ReadChunk): Promise<Manifest> {
  const parts: Uint8Array[] = [];
  for (const name of decodeJson(hashes, await read(id))) parts.push(await read(name));
  return decodeJson(manifestSchema, Buffer.concat(parts));
}

/** A release as it is uploaded. */
export interface PackedRelease {
  readonly id: string;
  readonly chunks: ReadonlyMap<string, Uint8Array>;
}

/** Splits a release into chunks that are named by their hash. Equal contents give the same release id. */
export function packRelease(
  { entry, imports }: Omit<Manifest, 'files'>,
  contents: ReadonlyMap<string, Uint8Array>,
): PackedRelease {
  const chunks = new Map<string, Uint8Array>();
  const add = (chunk: Uint8Array): string => {
    const name = nodeHasher(chunk);
    chunks.set(name, chunk);
    return name;
  };
  const split = (bytes: Uint8Array): string[] =>
    Array.from({ length: Math.ceil(bytes.length / releaseRowBytesMax) }, (_, i) =>
      add(bytes.subarray(i * releaseRowBytesMax, (i + 1) * releaseRowBytesMax)),
    );
  const files = [...contents]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, bytes]) => ({ path: name, chunks: split(bytes) }));
  return { id: add(encodeJson(split(encodeJson({ entry, imports, files })))), chunks };
}
