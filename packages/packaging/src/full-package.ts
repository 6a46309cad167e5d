import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { completeLicences } from './licences.ts';
import { locate, vendor, withDependencies } from './vendor.ts';

/** What the bundle reads from its packages at run time, and the types of the entry points that need Node. */
const besideBundle: Readonly<Record<string, RegExp>> = {
  '@kimberlite/auth': /\.d\.ts$/,
  '@kimberlite/better-auth': /\.d\.ts$/,
  '@kimberlite/cli': /^(bin|dist\/bundle)\//,
  '@kimberlite/dashboard': /^dist\/(dashboard|replay)-page\.(js|css)$/,
  '@kimberlite/sim': /^dist\/report-page\//,
  '@kimberlite/testing': /\.d\.ts$/,
};

/** Every bundled library keeps its licence, and its manifest for tools that list versions. */
const notices = /^package\.json$|(^|\/)(licen[cs]e|copying|(copyright)?notice)[^/]*$/i;

/**
 * Fills `dist/node_modules` in `root`. Only the packages that a browser can import keep their modules beside the
 * bundle.
 */
export function vendorFullPackage(repository: string, root: string = repository): void {
  const packages = (...names: string[]): string[] => names.map((name) => join(repository, 'packages', name));
  const forBrowsers = withDependencies(packages('client', 'functions', 'machine'));
  // `vendor` skips optional dependencies, but this one is in the bundle.
  const colors = locate('@colors/colors', locate('cli-table3', join(repository, 'packages/cli')));
  const copies = vendor(
    [...packages('cli', 'testing', 'better-auth'), colors],
    join(root, 'dist'),
    ({ name, source, path }) => forBrowsers.has(source) || (besideBundle[name] ?? notices).test(path),
  );
  completeLicences(repository, copies);
  // The simulator looks for its worker in its own package, so write a file there that loads the bundled worker.
  const worker = join(root, 'dist/node_modules/@kimberlite/sim/dist/front-end/worker.js');
  mkdirSync(dirname(worker), { recursive: true });
  writeFileSync(worker, "import '@kimberlite/cli/bundle/sim-worker.js';\n");
}
