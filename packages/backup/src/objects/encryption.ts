import { ReadableStream } from 'node:stream/web';
import { type CliFailure, fail } from '@kimberlite/tooling';
import type { BackupKeys } from './key-file.ts';
import { catalogObject, type Chunks, joined, type ObjectStore, sliced, UnreadableObject } from './object-store.ts';

const ageHeader = Buffer.from('age-encryption.org/');
const isEncrypted = (bytes: Uint8Array): boolean => ageHeader.equals(bytes.subarray(0, ageHeader.length));

export const notEncrypted = (location: string): CliFailure =>
  fail(
    'NotEncrypted',
    `${location} holds a backup that is not encrypted, but a key was given.`,
    'Choose a new location for an encrypted backup, or remove --key-file and KIMBERLITE_BACKUP_KEY_FILE.',
  );

/**
 * Passes the chunks through a stream of the `age` encryption library. `explain` translates that library's errors, while
 * errors from reading `chunks` are rethrown unchanged.
 */
async function* through(
  chunks: Chunks,
  transform: (input: ReadableStream<Uint8Array>) => Promise<AsyncIterable<Uint8Array>>,
  explain: (error: unknown) => unknown,
): AsyncGenerator<Uint8Array> {
  let sourceError: unknown;
  const source = (async function* () {
    try {
      // Yield plain Uint8Arrays, because a Buffer's `slice` does not copy.
      for await (const chunk of chunks) yield new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length);
    } catch (error) {
      sourceError = error;
      throw error;
    }
  })();
  try {
    yield* await transform(ReadableStream.from(source));
  } catch (error) {
    throw sourceError ?? explain(error);
  } finally {
    // Close the source here, because the `age` library does not cancel its input after a bad header.
    await source.return();
  }
}

const keyRequired = ({ location }: ObjectStore): CliFailure =>
  fail('KeyRequired', `${location} is encrypted.`, 'Name its key with --key-file or KIMBERLITE_BACKUP_KEY_FILE.');

const isEncryptedObject = async (store: ObjectStore, name: string, signal: AbortSignal): Promise<boolean> =>
  isEncrypted(await joined(sliced(store.read(name, signal), 0, ageHeader.length)));

/** Refuses an encrypted backup. */
export const withoutKeys = (store: ObjectStore): ObjectStore => ({
  ...store,
  async readCatalog(signal) {
    const found = await store.readCatalog(signal);
    if (found === null || !isEncrypted(found.bytes)) return found;
    throw keyRequired(store);
  },
  async expectSameKind(name, signal) {
    if (await isEncryptedObject(store, name, signal)) throw keyRequired(store);
  },
});

/** Makes every object an age file for all of the keys, and refuses a backup that is not encrypted. */
export async function withKeys(store: ObjectStore, { file, identities, recipients }: BackupKeys): Promise<ObjectStore> {
  const age = await import('age-encryption');
  const [encrypter, decrypter] = [new age.Encrypter(), new age.Decrypter()];
  for (const recipient of recipients) encrypter.addRecipient(recipient);
  for (const identity of identities) decrypter.addIdentity(identity);
  const explain = (name: string, error: unknown): Error =>
    error instanceof Error && error.message.startsWith('no identity matched')
      ? fail(
          'WrongKey',
          `No key in ${file} decrypts ${store.location}/${name}.`,
          'Use the key file that the backup was written with. If this is that file, the object is damaged.',
        )
      : new UnreadableObject(name, 'it fails to decrypt');
  const encrypt = (chunks: Chunks): Chunks =>
    through(
      chunks,
      (input) => encrypter.encrypt(input),
      (error) => error,
    );
  const decrypt = (name: string, chunks: Chunks): AsyncIterable<Uint8Array> =>
    through(
      chunks,
      (input) => decrypter.decrypt(input),
      (error) => explain(name, error),
    );
  return {
    ...store,
    read: (name, signal) => decrypt(name, store.read(name, signal)),
    write: (name, content, signal, bytesAbout) => store.write(name, encrypt(content), signal, bytesAbout),
    async expectSameKind(name, signal) {
      if (!(await isEncryptedObject(store, name, signal))) throw notEncrypted(store.location);
    },
    async readCatalog(signal) {
      const found = await store.readCatalog(signal);
      if (found === null) return null;
      if (!isEncrypted(found.bytes)) throw notEncrypted(store.location);
      return { bytes: await joined(decrypt(catalogObject, [found.bytes])), version: found.version };
    },
    replaceCatalog: async (bytes, version, signal) =>
      store.replaceCatalog(await joined(encrypt([bytes])), version, signal),
  };
}
