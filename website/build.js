// `npm run docs`: installs the site's own dependencies, and builds the manual into `dist`.
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { npmEnvironment, pnpmVersion, run } from '../packages/cli/bin/tools.js';
import { stage } from './stage.js';

const website = import.meta.dirname;
const flags = ['--frozen-lockfile', '--ignore-scripts', '--reporter=append-only', '--config.confirmModulesPurge=false'];
const code = run('npx', ['--yes', `pnpm@${pnpmVersion}`, '--dir', 'website', 'install', ...flags], {
  env: npmEnvironment(),
});
if (code !== 0) process.exit(code);

const pages = join(website, 'pages');
stage(pages);
const { build } = await import('vitepress');
await build(website).finally(() => rmSync(pages, { recursive: true }));
console.log('The site is in website/dist. To read it, run `npm start --prefix website`.');
