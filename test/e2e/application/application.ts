import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { cleanUp } from '../../support/cleanup.ts';
import { installTarball, tarballs } from '../install/packed.ts';
import { Project } from '../install/project.ts';
import { install } from '../install/starter.ts';

/** A developer's project with the application in `invoices/`. It knows no cluster. */
export class Application {
  /** Where the tarball is installed. Nodes can run from here, and then cannot see the application's packages. */
  readonly installation: Project;
  readonly tarball: string;
  /** The installed `kimberlite` command. */
  readonly bin: string;
  readonly path: string;

  private constructor(directory: string) {
    this.installation = new Project(join(directory, 'installation'));
    this.tarball = join(this.installation.path, tarballs.full);
    this.bin = join(this.installation.path, 'node_modules/.bin/kimberlite');
    this.path = join(directory, 'invoices');
  }

  /** Installs the tarball, runs `kimberlite new`, and writes the application over the starter. */
  static async create(directory: string): Promise<Application> {
    const app = new Application(directory);
    const { installation, path } = app;
    cleanUp(() => installation.stop());
    await installTarball(installation);
    await installation.run(app.bin, 'new', path);
    rmSync(join(path, 'server'), { recursive: true });
    cpSync(join(import.meta.dirname, 'invoices'), path, { recursive: true });
    app.edit(
      'web/client.ts',
      'createAuthClient()',
      'createAuthClient({ plugins: [organizationClient(), twoFactorClient()] })',
    );
    app.edit(
      'web/client.ts',
      /^/g,
      "import { organizationClient, twoFactorClient } from 'better-auth/client/plugins';\n",
    );
    app.edit('package.json', '"dependencies": {', '$& "pdfkit": "*", "@types/pdfkit": "*",');
    await install(installation, path);
    await installation.run('npm', '--prefix', path, 'run', 'build');
    return app;
  }

  /** Runs the project's own command in its directory. */
  kimberlite(...args: readonly string[]): Promise<string> {
    return this.installation.runIn(this.path, join(this.path, 'node_modules/.bin/kimberlite'), ...args);
  }

  /** Turns the source into version 2, which renames a column. The site needs no new build. */
  renameColumn(): void {
    const steps = [{ name: 'payer-to-recipient', table: 'invoices', rename: { payer: 'recipient' } }];
    this.edit('server/app.ts', 'payer', 'recipient');
    this.edit('server/app.ts', 'Version 1', 'Version 2');
    this.edit('server/app.ts', 'export const tables', `export const migration = ${JSON.stringify({ steps })};\n$&`);
  }

  /** Replaces each match in a file of the project, which must have one. */
  edit(file: string, before: string | RegExp, after: string): void {
    const text = readFileSync(join(this.path, file), 'utf8');
    expect(text).toMatch(before);
    writeFileSync(join(this.path, file), text.replaceAll(before, after));
  }
}
