import type { StatusRow } from '@kimberlite/wire';
import { z } from 'zod';
import type { PeerQuestions } from '../peers/peer-questions.ts';
import type { Report } from './findings.ts';
import { type Ledger, ledgerSchema } from './ledger.ts';

const topic = 'warnings';
export const exchangeMsMax = 3000;
/**
 * How long a connected peer's last report stays valid. It is generous, so that one late answer does not make a second
 * node start posting to the webhook.
 */
const reportMsMax = 30_000;

const reportSchema = z.object({
  // The row is not validated, because replicas trust each other and a later release may add fields to it.
  row: z.custom<StatusRow>((row) => typeof row === 'object' && row !== null),
  upMs: z.number(),
  canSend: z.boolean(),
});

/**
 * What one node sends another. It includes its peers' reports, so that two nodes whose own link is broken still agree
 * on which of them posts to the webhook.
 */
const newsSchema = z.object({ own: reportSchema, peers: z.array(reportSchema), ledger: ledgerSchema });

type News = z.output<typeof newsSchema>;

export interface GossipOptions {
  readonly questions: Pick<PeerQuestions, 'ask' | 'serve'>;
  readonly connectedPeers: () => readonly number[];
  readonly report: () => Report;
  readonly ledger: Ledger;
  readonly ledgerChanged: () => void;
}

/** Exchanges status rows and the ledger with the connected replicas. */
export class Gossip {
  private readonly options: GossipOptions;
  private readonly received = new Map<number, { readonly news: News; readonly atMs: number }>();

  constructor(options: GossipOptions) {
    this.options = options;
    options.questions.serve(topic, (news) => {
      this.receive(news);
      return this.news();
    });
  }

  async exchange(): Promise<void> {
    const { questions, connectedPeers } = this.options;
    const news = this.news();
    const ask = async (peer: number): Promise<void> => {
      const answer = await questions.ask(peer, topic, news, exchangeMsMax);
      if (answer.ok) this.receive(answer.value);
    };
    await Promise.all(connectedPeers().map(ask));
  }

  /**
   * All current reports: this node's, then its peers' own, then those that they have passed on. The first report of
   * each replica is thus the most direct one.
   */
  reports(): readonly [Report, ...Report[]] {
    const current = this.current();
    return [this.options.report(), ...current.map(({ own }) => own), ...current.flatMap(({ peers }) => peers)];
  }

  private current(): readonly News[] {
    const connected = this.options.connectedPeers();
    for (const [peer, { atMs }] of this.received) {
      if (!connected.includes(peer) || performance.now() - atMs > reportMsMax) this.received.delete(peer);
    }
    return [...this.received.values()].map(({ news }) => news);
  }

  private news(): News {
    const { report, ledger } = this.options;
    return { own: report(), peers: this.current().map(({ own }) => own), ledger: ledger.entries };
  }

  private receive(value: unknown): void {
    const news = newsSchema.safeParse(value).data;
    if (news === undefined) return;
    this.received.set(news.own.row.replica, { news, atMs: performance.now() });
    if (this.options.ledger.merge(news.ledger)) this.options.ledgerChanged();
  }
}
