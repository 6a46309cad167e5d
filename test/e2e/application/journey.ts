import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { screenshot } from '../../support/browser.ts';
import { grace as graceAccount, type Services } from './services.ts';
import { currentCode, User } from './user.ts';

const password = 'correct horse';
const adaAccount = { email: 'ada@example.com', password };

/** What two colleagues do in the application. It knows only the site's URL, so it fits any cluster. */
export class Journey {
  /** Has a password and a second factor, and owns the organization. */
  readonly ada: User;
  /** Signs in at the OAuth provider. */
  readonly grace: User;
  private readonly services: Services;
  private readonly invoices: string[] = [];
  private authenticatorUri = '';
  private newcomers = 0;

  private constructor(ada: User, grace: User, services: Services) {
    this.ada = ada;
    this.grace = grace;
    this.services = services;
  }

  /** Creates both accounts and their organization. */
  static async begin(url: string, services: Services, browserFlags: readonly string[] = []): Promise<Journey> {
    const [ada, grace] = await Promise.all([User.visit(url, browserFlags), User.visit(url, browserFlags)]);
    const journey = new Journey(ada, grace, services);
    await journey.signUp(ada, 'Ada', adaAccount.email);
    await ada.submit('Add second factor', { password });
    journey.authenticatorUri = await ada.page.innerText('code');
    await screenshot(ada.page, 'invoices-second-factor');
    // The page shows the second factor before better-auth has replaced the session, which clears the page's forms.
    const hasNewToken = ada.page
      .waitForResponse('**/verify-totp')
      .then(() => ada.page.waitForRequest('**/kimberlite-token'))
      .then((request) => request.response());
    await Promise.all([ada.submit('Verify code', { code: currentCode(journey.authenticatorUri) }), hasNewToken]);
    await ada.sees('You have a second factor');
    await ada.submit('Create organization', { name: 'Engines' });
    await ada.submit('Invite', { email: graceAccount.email });
    await grace.page.goto(await services.linkFor(graceAccount.email));
    await journey.signInGrace();
    await grace.submit('Accept invitation');
    await grace.sees('Engines');
    return journey;
  }

  /** Ada adds invoices in her open tab for as long as the operation runs. None may fail. */
  async during<T>(operation: Promise<T>): Promise<T> {
    let isRunning = true;
    const work = async () => {
      while (isRunning) await Promise.all([this.addInvoice(this.ada), sleep(1000)]);
    };
    const [result] = await Promise.all([operation.finally(() => (isRunning = false)), work()]);
    return result;
  }

  /**
   * Uses every feature: first with the open tabs and their sessions, and then with new ones. `name` labels the
   * screenshot.
   */
  async check(name: string, version: number): Promise<void> {
    const { ada, grace } = this;
    for (const user of [ada, grace]) await this.addInvoice(user);
    for (const user of [ada, grace]) {
      await user.sees(`Version ${version}, connected`);
      await expect.poll(() => user.page.locator('li').allTextContents()).toEqual(this.invoices);
      expect(await user.exportPdf()).toEqual(['Invoices of Engines', ...this.invoices]);
    }
    await screenshot(ada.page, `invoices-${name}`);
    for (const user of [ada, grace]) await user.submit('Sign out');
    await this.admitNewcomer();
    await Promise.all([this.signInAda(), this.signInGrace()]);
    expect([...ada.failures, ...grace.failures]).toEqual([]);
  }

  /** Both users open the site without their cookies, and sign in. */
  async comeBack(url: string): Promise<void> {
    for (const { page } of [this.ada, this.grace]) {
      await page.context().clearCookies();
      await page.goto(url);
    }
    await Promise.all([this.signInAda(), this.signInGrace()]);
  }

  private async addInvoice(user: User): Promise<void> {
    const number = this.invoices.length + 1;
    await user.submit('Add invoice', { customer: `Customer ${number}`, euros: String(10 * number) });
    this.invoices.push(`Customer ${number}: ${10 * number} EUR`);
  }

  private async signUp(user: User, name: string, email: string): Promise<void> {
    await user.submit('Sign up', { name, email, password });
    await user.submit('Sign in', { email, password }, 'Email not verified');
    await screenshot(user.page, 'invoices-unverified');
    await user.page.goto(await this.services.linkFor(email));
    await user.sees(`Signed in as ${name}`);
  }

  /** A new account in Ada's browser, which is outside the organization. */
  private async admitNewcomer(): Promise<void> {
    await this.signUp(this.ada, 'Newcomer', `newcomer-${++this.newcomers}@example.com`);
    await this.ada.sees('Create organization');
    expect(await this.ada.page.evaluate(async () => (await fetch('/api/invoices.pdf')).status)).toBe(403);
    await this.ada.submit('Sign out');
  }

  private async signInAda(): Promise<void> {
    await this.ada.submit('Sign in', adaAccount);
    await this.ada.submit('Verify code', { code: currentCode(this.authenticatorUri) });
    await this.ada.sees('Signed in as Ada');
  }

  private async signInGrace(): Promise<void> {
    await this.grace.page.getByText('Use Directory').click();
    await this.grace.page.getByText('Continue as Grace').click();
    await this.grace.sees('Signed in as Grace');
  }
}
