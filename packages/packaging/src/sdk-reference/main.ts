// `npm run docs:sdk`: rewrites the SDK reference.
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { referenceDirectory } from './pages.ts';
import { sdkReference } from './reference.ts';

const repository = fileURLToPath(new URL('../../../../', import.meta.url));
const directory = join(repository, referenceDirectory);
const pages = sdkReference(repository);
rmSync(directory, { recursive: true, force: true });
mkdirSync(directory);
for (const [name, text] of pages) writeFileSync(join(directory, name), text);
