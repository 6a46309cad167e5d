import { DraftDirectory } from './draft.ts';
import { SpecFile } from './spec-file.ts';

/** The first domain in a directory's cluster.yaml. It is only for display, so a missing or invalid file is no error. */
export function ownDomainOf(directory: string): string | undefined {
  try {
    return new SpecFile(new DraftDirectory(directory)).spec.domain?.[0];
  } catch {
    return undefined;
  }
}
