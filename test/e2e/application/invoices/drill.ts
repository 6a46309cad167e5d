import { defineWorkload } from 'kimberlite/drill';
import type app from './server/app.js';
import { tables } from './server/app.js';

/** The last link that each address was sent. */
const links = new Map<string, string>();
/** What the payment provider has charged. A charge's id is its index. */
const charges: { key: string | null; paymentId: number; invoiceId: number }[] = [];

async function providers(request: Request): Promise<Response> {
  if (request.url.endsWith('/mail')) {
    const { to, text } = (await request.json()) as { to: string; text: string };
    links.set(to, text);
    return new Response();
  }
  const payment = (await request.json()) as { paymentId: number; invoiceId: number };
  const key = request.headers.get('idempotency-key');
  const earlier = charges.findIndex((charge) => key !== null && charge.key === key);
  return Response.json({ id: earlier >= 0 ? earlier : charges.push({ key, ...payment }) - 1 });
}

export default defineWorkload<typeof app>({
  users: 4,

  // A running cluster keeps its own variables, so its mocks need a fixed address.
  async setup({ serve }) {
    const { MOCK_HOST = '127.0.0.1', MOCK_PORT = '0' } = process.env;
    const url = await serve(providers, { host: MOCK_HOST, port: Number(MOCK_PORT) });
    return {
      env: { MAIL_URL: `${url}/mail`, PAY_URL: `${url}/pay`, OAUTH_URL: `${url}/oauth`, OAUTH_SECRET: 'unused' },
    };
  },

  async start({ signUp, fetch, index }) {
    await signUp({ link: (email) => links.get(email) });
    const created = await fetch('/api/auth/organization/create', {
      json: { name: `Firm ${index}`, slug: `firm-${index}` },
    });
    if (!created.ok) throw new Error(await created.text());
  },

  async step({ api, live, fetch, random }) {
    const unpaid = (await live.books())?.invoices.filter(({ state }) => state === 'open' || state === 'overdue') ?? [];
    if (unpaid.length > 0 && random.chance(0.1)) {
      const { id } = random.pick(unpaid);
      // A double click.
      await Promise.all([api.payInvoice({ id }), api.payInvoice({ id })]);
    } else if (random.chance(0.3)) {
      await api.addInvoice({ customer: random.pick(['Ada', 'Grace', 'Edsger']), euros: random.int(1, 500) });
    } else if (random.chance(0.03)) {
      await fetch('/api/invoices.pdf');
    }
  },

  invariants: {
    async 'no invoice is paid twice'({ rows }) {
      const counts = await rows(tables.payments, { groupBy: ['invoiceId'], aggregates: { payments: 'count' } });
      return counts.filter(({ payments }) => payments > 1);
    },
    async 'invoice numbers are unique'({ rows }) {
      const counts = await rows(tables.invoices, {
        groupBy: ['organizationId', 'number'],
        aggregates: { invoices: 'count' },
      });
      return counts.filter(({ invoices }) => invoices > 1);
    },
  },

  finalInvariants: {
    async 'each payment is charged once'({ rows }) {
      const counts = (await rows(tables.payments)).map(({ id, invoiceId }) => ({
        paymentId: id,
        invoiceId,
        charges: charges.filter(({ paymentId }) => paymentId === id).length,
      }));
      return counts.filter((payment) => payment.charges !== 1);
    },
    'no invoice is still being paid': ({ rows }) => rows(tables.invoices, { where: { state: 'paying' } }),
  },
});
