import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Tenant } from '@kimberlite/client';
import { cleanUp } from '../../support/cleanup.ts';
import { workstation } from '../lab/lab.ts';
import type { Report } from './report.ts';

/** What a user knows of one invoice. */
export interface Entry {
  /** Unique and ascending, so it also identifies an invoice whose call got no answer. */
  readonly euros: number;
  /** Set once the cluster has acknowledged the invoice. */
  id?: number;
  payment: 'none' | 'sent' | 'acknowledged';
  /** When the user's last call for it ended. */
  endedAtMs: number;
}

type Invoice = { readonly id: number; readonly euros: number; readonly state: string };
type Payment = { readonly invoiceId: number; readonly chargeId: string | null };

/** The provider answers slowly, so that faults interrupt actions that have already charged. */
const chargeMs = 500;
/** Keeps an audit's `in` conditions within their limit. */
const auditEntriesMax = 5000;

/** Compares the application's tables with what its users and its payment provider have seen. */
export class Ledger {
  private readonly tenant: Tenant;
  private readonly report: Report;
  private readonly unaudited = new Set<Entry>();
  /** The idempotency keys that the provider has received, by amount. Each key is one charge, and is also its id. */
  private readonly charges = new Map<number, Set<string>>();
  /** The invoices that are audited and not yet deleted. */
  private readonly deletable: number[] = [];
  private nextEuros = 1;

  constructor(tenant: Tenant, report: Report) {
    this.tenant = tenant;
    this.report = report;
  }

  /** Runs the payment provider until the test ends, and returns its URL. */
  async startProvider(): Promise<string> {
    const server = createServer(async (request, response) => {
      const payment = (await json(request).catch(() => null)) as { euros: number } | null;
      if (payment === null) return void response.destroy();
      const key = String(request.headers['idempotency-key']);
      const keys = this.charges.get(payment.euros) ?? new Set();
      this.report.count(keys.has(key) ? 'charge repeated with its key' : 'charge');
      this.charges.set(payment.euros, keys.add(key));
      if (keys.size > 1) this.report.problem('data', `the invoice of ${payment.euros} EUR has ${keys.size} charges`);
      await sleep(chargeMs);
      response.end(JSON.stringify({ id: key }));
    });
    cleanUp(() => server.close().closeAllConnections());
    await once(server.listen(0, workstation), 'listening');
    return `http://${workstation}:${(server.address() as AddressInfo).port}/pay`;
  }

  add(): Entry {
    const entry: Entry = { euros: this.nextEuros++, payment: 'none', endedAtMs: Infinity };
    this.unaudited.add(entry);
    return entry;
  }

  /** Checks the invoices that have reached an age, and deletes them to keep the amount of data constant. */
  async audit(ageMs: number): Promise<void> {
    const isDue = ({ endedAtMs }: Entry): boolean => endedAtMs + ageMs <= performance.now();
    const due = [...this.unaudited].filter(isDue).slice(0, auditEntriesMax);
    const invoices = await this.rows<Invoice>('invoices');
    const payments = await this.rows<Payment>('payments');
    for (const entry of due) {
      const found = invoices.filter(({ euros }) => euros === entry.euros);
      const paid = payments.filter(({ invoiceId }) => invoiceId === found[0]?.id);
      const charges = [...(this.charges.get(entry.euros) ?? [])];
      const flaw = flawOf(entry, found, paid, charges);
      if (flaw !== null) this.report.problem('data', `${flaw}: ${JSON.stringify({ entry, found, paid, charges })}`);
      this.report.count('audited invoice');
      this.unaudited.delete(entry);
      this.deletable.push(...found.map(({ id }) => id));
    }
    if (this.deletable.length === 0) return;
    while ((await this.tenant.table('payments').deleteWhere({ invoiceId: { in: this.deletable } })).more);
    while ((await this.tenant.table('invoices').deleteWhere({ id: { in: this.deletable } })).more);
    this.deletable.length = 0;
  }

  /** Whether every invoice's timer or charge has run. */
  async isSettled(): Promise<boolean> {
    return (await this.rows<Invoice>('invoices')).every(({ state }) => state === 'paid' || state === 'overdue');
  }

  /** Audits the remaining invoices. A row that is left shows a lost delete, or a write that was applied again. */
  async close(): Promise<void> {
    await this.audit(0);
    const left = [...this.unaudited, ...(await this.rows('invoices')), ...(await this.rows('payments'))];
    for (const row of left) this.report.problem('data', `left after the last audit: ${JSON.stringify(row)}`);
  }

  private async rows<Row>(table: string): Promise<Row[]> {
    const rows: Row[] = [];
    for await (const row of this.tenant.table(table).scan()) rows.push(row as Row);
    return rows;
  }
}

function flawOf(entry: Entry, invoices: Invoice[], payments: Payment[], charges: string[]): string | null {
  const [[invoice], [payment]] = [invoices, payments];
  if (invoices.length > 1) return 'an invoice is stored twice';
  if (entry.id !== undefined && invoice?.id !== entry.id) return 'an acknowledged invoice is lost';
  if (payments.length > (entry.payment === 'none' ? 0 : 1)) return 'an invoice has too many payments';
  if (entry.payment === 'acknowledged' && payment === undefined) return 'an acknowledged payment is lost';
  if (payment?.chargeId !== charges[0]) return "a payment differs from the provider's charge";
  if (invoice && invoice.state !== (payment ? 'paid' : 'overdue')) return "an invoice's timer or action has not run";
  return null;
}
