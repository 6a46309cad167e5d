// `npm run bench -- [NAME] [OPTIONS]` runs NAME.mjs of this folder, which lists its options at the top. The default is `compare`.
import { readFileSync } from 'node:fs';

const names =
  `compare actions apply-rate beside-etcd beside-release broadcast cache cold-start contention cost failover growth idle join machine migration
  move new-primary pages pgexercises profile queries reads real-time relations search secure slow-links soak start tables tenants transfers watchers wholesale`.split(
    /\s+/,
  );

const [name] = /^[^-]/.test(process.argv[2] ?? '') ? process.argv.splice(2, 1) : ['compare'];
if (!names.includes(name)) {
  process.stderr.write(`unknown benchmark ${name}; known: ${names.join(', ')}\n`);
  process.exit(2);
}
const script = new URL(`${name}.mjs`, import.meta.url);
if (process.argv.includes('--help')) {
  const [header] = /^(\/\/.*\n)*/.exec(readFileSync(script, 'utf8'));
  process.stdout.write(`${header.replace(/^\/\/ ?/gm, '')}\nBenchmarks: ${names.join(', ')}\n`);
} else {
  // npm runs a script in the repository. Paths and the client libraries of other systems are relative to the user's directory.
  if (process.env.npm_lifecycle_event === 'bench') process.chdir(process.env.INIT_CWD);
  await import(script.href);
}
