import { copyFileSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readManifest } from './manifest.ts';
import type { Vendored } from './vendor.ts';

const licenceFile = /^(licen[cs]e|copying)/i;
const mitGrant = /Permission is hereby granted, free of charge/;

/**
 * A library may only be passed on with the text of its licence, but some are published without such a file. This gives
 * their copies the text from elsewhere, or throws if there is none.
 */
export function completeLicences(repository: string, copies: readonly Vendored[]): void {
  for (const { source, target } of copies) {
    const { name, license } = readManifest(source);
    if (name.startsWith('@kimberlite/') || readdirSync(target).some((file) => licenceFile.test(file))) continue;
    const readme = join(source, 'README.md');
    const licence = join(target, 'LICENSE');
    // The Apache licence names no copyright holder, so Kimberlite's own copy fits any library.
    if (license === 'Apache-2.0') copyFileSync(join(repository, 'LICENSE'), licence);
    else if (existsSync(readme) && mitGrant.test(readFileSync(readme, 'utf8'))) copyFileSync(readme, licence);
    else
      throw new Error(
        `${name} lacks the text of its licence (${String(license)}); supply it in packaging's licences.ts`,
      );
  }
}
