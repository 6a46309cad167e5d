import { join } from 'node:path';
import { fileNames } from './credential-files.ts';

/** Quotes a word for a POSIX shell if it needs that. */
export const shellWord = (text: string): string =>
  /^[\w./:,@+-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;

/**
 * The indented commands that point the CLI at a secure cluster whose files are in `directory`. With a public
 * certificate they omit the cluster's CA, which did not issue it.
 */
export const exportLines = (
  directory: string,
  endpoints: readonly string[],
  hasPublicCertificate = false,
): readonly string[] => [
  `  export KIMBERLITE_ENDPOINTS=${shellWord(endpoints.join(','))}`,
  ...(hasPublicCertificate ? [] : [`  export KIMBERLITE_CA=${shellWord(join(directory, fileNames.ca))}`]),
  `  export KIMBERLITE_TOKEN_FILE=${shellWord(join(directory, fileNames.adminToken))}`,
];
