import { join, relative, sep } from 'node:path';

export const isInside = (directory: string, path: string): boolean => join(path, sep).startsWith(join(directory, sep));

/** A relative path as a release stores it, with slashes on every system. */
export const nameIn = (directory: string, path: string): string => relative(directory, path).replaceAll(sep, '/');
