import { createHmac } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { Page } from 'playwright-core';
import { expect } from 'vitest';
import { Browser } from '../../support/browser.ts';
import { cleanUp } from '../../support/cleanup.ts';

/** What an authenticator shows now for an `otpauth:` URI (RFC 6238). */
export function currentCode(uri: string): string {
  const bitsOf = (letter: string) => 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567'.indexOf(letter).toString(2).padStart(5, '0');
  const bits = new URL(uri).searchParams.get('secret').replace(/./g, bitsOf);
  const key = Buffer.from(bits.match(/.{8}/g).map((byte) => Number.parseInt(byte, 2)));
  const counter = Buffer.alloc(8);
  counter.writeUInt32BE(Math.floor(Date.now() / 30_000), 4);
  const hash = createHmac('sha1', key).update(counter).digest();
  return String((hash.readUInt32BE(hash[19] & 0xf) & 0x7fffffff) % 1e6).padStart(6, '0');
}

/** pdfkit writes each line as a list of hexadecimal strings. */
const linesOf = (pdf: string): string[] =>
  [...pdf.matchAll(/^\[(.*)\] TJ$/gm)].map(([, list]) =>
    Buffer.from(list.match(/(?<=<)\w+/g).join(''), 'hex').toString(),
  );

/** One person with a browser of their own, which closes when the calling test ends. */
export class User {
  readonly page: Page;
  /** The page's uncaught errors, and its responses with 429 or a server's error. */
  readonly failures: string[] = [];

  private constructor(page: Page) {
    this.page = page;
    page.setDefaultTimeout(60_000);
    page.on('pageerror', ({ message }) => this.failures.push(message));
    page.on('response', (response) => {
      if (response.status() >= 500 || response.status() === 429)
        this.failures.push(`${response.status()} ${response.url()}`);
    });
  }

  static async visit(url: string, browserFlags: readonly string[]): Promise<User> {
    const browser = new Browser();
    cleanUp(() => browser.stop());
    await browser.start('light', browserFlags);
    return new User((await browser.visit(url, 'form')).page);
  }

  sees(text: string): Promise<void> {
    return expect.poll(() => this.page.innerText('body'), { timeout: 60_000 }).toContain(text);
  }

  /** Submits a form and waits for its outcome, which is success unless `problem` is given. */
  async submit(name: string, fields: Record<string, string> = {}, problem?: string): Promise<void> {
    await this.sees(name);
    const form = this.page.locator(`form[aria-label="${name}"]`);
    for (const [field, value] of Object.entries(fields)) await form.getByPlaceholder(field).fill(value);
    await form.locator('button').click();
    await this.page.locator('[aria-busy=true]').waitFor({ state: 'detached' });
    expect(await form.getByRole('alert').allTextContents()).toEqual(problem === undefined ? [] : [problem]);
  }

  /** Returns the lines of the downloaded file. */
  async exportPdf(): Promise<string[]> {
    const [download] = await Promise.all([
      this.page.waitForEvent('download'),
      this.page.getByText('Export as PDF').click(),
    ]);
    return linesOf(readFileSync(await download.path(), 'latin1'));
  }
}
