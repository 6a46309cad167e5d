import { createHash, X509Certificate } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type BrowserContext, chromium, type Page } from 'playwright-core';
import type { TestContext } from 'vitest';
import { findProgram } from './programs.ts';

const program = findProgram({
  names: [
    'chromium',
    'chromium-browser',
    'google-chrome',
    'google-chrome-stable',
    'chrome',
    'microsoft-edge',
    '/Applications/Google Chrome.app/Contents/MacOS/Google Chrome',
  ],
  variable: 'CHROME_BIN',
  install: 'apt-get install chromium',
});

/** Without a browser, skips the test or fails it under CI. Call it first in a test, or pass it to `beforeEach`. */
export function requireBrowser({ skip }: Pick<TestContext, 'skip'>): void {
  program.require({ skip });
}

// Keep the browser off the network: by default it checks for updates and contacts its vendor.
const flags = [
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
];

/** The flag that makes the browser accept these certificates. */
export function trustFlag(...pems: readonly string[]): string {
  const keys = pems.map((pem) => new X509Certificate(pem).publicKey.export({ type: 'spki', format: 'der' }));
  const hashes = keys.map((key) => createHash('sha256').update(key).digest('base64'));
  return `--ignore-certificate-errors-spki-list=${hashes.join()}`;
}

/** Saves a picture of the page if SCREENSHOTS names a directory. */
export async function screenshot(page: Page, name: string): Promise<void> {
  const directory = process.env['SCREENSHOTS'];
  if (directory !== undefined) await page.screenshot({ path: join(directory, `${name}.png`) });
}

export interface Opened {
  readonly page: Page;
  /** The page's errors and warnings, and its requests for anything but itself. */
  readonly complaints: string[];
}

/** A browser with an empty profile of its own. */
export class Browser {
  private readonly profile = mkdtempSync(join(tmpdir(), 'kimberlite-browser-'));
  private context: BrowserContext | null = null;
  /** Whether `start` leaves the back/forward cache on, as a user's browser does. Playwright cannot drive a page that it restores. */
  cachesPages = false;

  /** Does nothing if no browser is installed; `requireBrowser` reports that for each test. */
  async start(colorScheme: 'light' | 'dark' = 'light', moreFlags: readonly string[] = []): Promise<void> {
    if (program.path === null) return;
    this.context = await chromium.launchPersistentContext(this.profile, {
      executablePath: program.path,
      headless: true,
      colorScheme,
      viewport: { width: 1400, height: 900 },
      args: [...flags, ...moreFlags],
      ignoreDefaultArgs: this.cachesPages ? ['--disable-back-forward-cache'] : [],
    });
  }

  /** Opens a local file and waits for the selector `ready`. */
  open = (file: string, ready = '#details h3'): Promise<Opened> => this.visit(`file://${file}`, ready);

  async visit(address: string, ready: string): Promise<Opened> {
    if (this.context === null) throw new Error('the browser is not started');
    const page = await this.context.newPage();
    const complaints: string[] = [];
    page.on('console', (message) => {
      if (['error', 'warning'].includes(message.type())) complaints.push(`${message.type()}: ${message.text()}`);
    });
    page.on('pageerror', (error) => complaints.push(`uncaught: ${error.message}`));
    page.on('request', (request) => {
      const url = request.url();
      if (url !== address && !url.startsWith('data:')) complaints.push(`request: ${url}`);
    });
    await page.goto(address);
    await page.waitForSelector(ready);
    return { page, complaints };
  }

  async stop(): Promise<void> {
    await this.context?.close();
    rmSync(this.profile, { recursive: true, force: true });
  }
}

export interface Point {
  readonly x: number;
  readonly y: number;
}

/** Returns the canvas pixels that have the colour of a CSS variable, from the top. */
export const pixelsOf = async (page: Page, variable: string): Promise<readonly Point[]> =>
  page.evaluate((name) => {
    const canvas = document.querySelector('canvas');
    // Read from a copy, because reading back would change how the browser renders the page's canvas.
    const copy = document.createElement('canvas');
    copy.width = canvas?.width ?? 0;
    copy.height = canvas?.height ?? 0;
    const context = copy.getContext('2d', { willReadFrequently: true });
    if (canvas === null || context === null) return [];
    context.drawImage(canvas, 0, 0);
    const wanted = getComputedStyle(document.documentElement).getPropertyValue(name).trim();
    const [red, green, blue] = [1, 3, 5].map((at) => Number.parseInt(wanted.slice(at, at + 2), 16));
    const { data, width, height } = context.getImageData(0, 0, canvas.width, canvas.height);
    const found: { x: number; y: number }[] = [];
    for (let at = 0; at < data.length; at += 4) {
      if (data[at] !== red || data[at + 1] !== green || data[at + 2] !== blue) continue;
      found.push({ x: (at / 4) % width, y: Math.floor(at / 4 / width) });
    }
    return height === 0 ? [] : found;
  }, variable);
