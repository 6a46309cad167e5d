import { err, ok, randomFloat, seedRandom, sha256Hasher } from '@kimberlite/base';
import { createCodec, encodeOutcomes, encodeQueryAnswer } from '@kimberlite/wire';
import { pack, unpack } from '@kimberlite/wire/client';
import { createRouter } from '../src/session/router.ts';
import { createWatchRouter } from '../src/session/watch-router.ts';

const codec = createCodec();
const answer = (position) => encodeQueryAnswer(ok({ rows: [], position, timestamp: 0 }));

/** A client's two routers, and the one-node clusters a, b and c, on a seeded network. Every tenant starts at a. */
export class ScriptedFleet {
  nowMs = 0;
  position = 1;
  /** The chance that a connection breaks instead of delivering a frame. */
  lossRate = 0;
  clusters = {};
  /** The writes that took effect. */
  applied = [];
  results = new Map();
  dialled = [];
  links = new Set();
  /** Notices, and what the watch router reports. */
  events = [];
  private calls = 0;

  constructor({ seed = 1, scheme = 'ws', follows = true } = {}) {
    this.random = seedRandom(seed);
    for (const name of 'abc') {
      // `pointers` says where a tenant went. A `forged` error answers calls but no probes, and a cluster that `lags`
      // ends watches.
      const endpoint = `${scheme}://${name}:1`;
      this.clusters[name] = { name, id: name.repeat(32), endpoint, pointers: {}, replies: new Map() };
    }
    const endpoints = [this.clusters.a.endpoint];
    const options = { endpoints, client: '1'.repeat(32), codec, hasher: sha256Hasher, random: seedRandom(seed) };
    this.router = createRouter(options, follows);
    this.run(50);
    this.watches = createWatchRouter(options, this.router);
  }

  chance = (share) => randomFloat(this.random) < share;
  /** Leaves the two clusters pointing at each other. */
  release(tenantId, from, to) {
    this.clusters[from].pointers[tenantId] = to;
    this.clusters[to].pointers[tenantId] = from;
  }
  serve = (tenantId, at) => delete this.clusters[at].pointers[tenantId];
  move(tenantId, from, to) {
    this.release(tenantId, from, to);
    this.serve(tenantId, to);
  }

  call(tenantId, more = {}) {
    const call = ++this.calls;
    const packed = pack({ tenantId, call });
    this.step({ type: 'command', call, tenantId, packed, level: { type: 'linearizable' }, ...more });
    return call;
  }

  live(watch, tenantId) {
    this.step({ type: 'live', watch, tenantId, body: pack(tenantId) }, this.watches);
    this.step({ type: 'live-start', watch, after: 0 }, this.watches);
  }

  step(input, owner = this.router) {
    for (const output of owner.step(input, this.nowMs)) {
      const { type, connection, endpoint } = output;
      const link = [...this.links].find((each) => each.owner === owner && each.connection === connection);
      if (type === 'connect') {
        const cluster = this.clusters[new URL(endpoint).hostname];
        this.dialled.push(endpoint);
        this.links.add({ owner, connection, cluster, up: [], down: [{ type: 'connected' }], watches: new Map() });
      } else if (type === 'disconnect') this.links.delete(link);
      else if (type === 'send') link?.up.push(output.frame);
      else if (type === 'reroute') this.step(output, this.watches);
      else if (type === 'locate') this.step(output);
      else if (type === 'settled') {
        if (this.results.has(output.call)) throw new Error(`call ${output.call} was settled twice`);
        this.results.set(output.call, output.result);
      } else if (type !== 'welcomed') this.events.push(output);
    }
  }

  run(durationMs) {
    for (const untilMs = this.nowMs + durationMs; this.nowMs < untilMs; this.nowMs += 2) {
      for (const owner of [this.router, this.watches]) if (owner) this.step({ type: 'tick' }, owner);
      for (const link of Array.from(this.links)) if (this.links.has(link)) this.carry(link);
    }
  }

  private carry(link) {
    const { owner, connection, cluster, up, down } = link;
    if (!cluster || cluster.isDown || (down.length > 0 && this.chance(this.lossRate))) {
      this.links.delete(link);
      return this.step({ type: 'disconnected', connection, reason: 'reset' }, owner);
    }
    const sent = [];
    while (up.length > 0 && this.chance(0.7))
      sent.push(...codec.decodeClientFrame(up.shift()).value.flatMap((message) => this.answer(link, message)));
    for (const [watch, tenantId] of link.watches) {
      if (!(cluster.pointers[tenantId] || cluster.lags) || !link.watches.delete(watch)) continue;
      sent.push({ type: 'watch-ended', watch, reason: 'moved', oldest: null, message: 'moved' });
    }
    const kept = sent.filter(({ reply }) => reply?.type !== 'outcome' || !cluster.losesOutcomes);
    if (kept.length > 0) down.push({ type: 'frame', frame: codec.encodeServerFrame(kept) });
    while (down.length > 0 && this.chance(0.7)) this.step({ connection, ...down.shift() }, owner);
  }

  errorFor(name) {
    if (name === undefined) return undefined;
    const endpoints = [this.clusters[name].endpoint];
    return { code: 'TenantMoved', message: 'moved', retryable: false, cluster: name.repeat(32), endpoints };
  }

  private answer({ cluster, watches }, message) {
    const { type, query, request, watch, set } = message;
    const { position } = this;
    const reply = (fields) => ({ type: 'reply', reply: { op: 1, timestamp: 1, ...fields } });
    if (type === 'hello')
      return { type: 'welcome', protocolVersion: 4, cluster: cluster.id, replica: 0, view: 0, primary: 0, members: [] };
    if (type === 'query') {
      const asked = unpack(query.body).value;
      const error = this.errorFor(cluster.pointers[asked[0] ?? asked.tenantId]);
      return reply({
        type: 'answer',
        query: query.query,
        body: error ? encodeQueryAnswer(err(error)) : answer(position),
      });
    }
    if (type === 'unwatch') watches.delete(watch);
    if (type === 'watch') {
      const tenantId = unpack(message.body).value;
      watches.set(watch, tenantId);
      if (cluster.pointers[tenantId] || cluster.lags) return [];
      cluster.watchedAfter = message.after;
      if (set === undefined) return { type: 'progress', through: position, watches: [watch], altered: [] };
      return [
        { type: 'live-result', watch, body: answer(position) },
        { type: 'live-round', set, position },
      ];
    }
    if (type === 'live-next' && !cluster.pointers[set]) return { type: 'live-round', set, position };
    if (type !== 'request') return [];
    const { number } = request;
    if (number === 0) return { type: 'reply', reply: { type: 'registered', session: 1 } };
    if (!cluster.replies.has(number))
      cluster.replies.set(number, encodeOutcomes(unpack(request.body).value.map((each) => this.apply(cluster, each))));
    return reply({ type: 'outcome', session: 1, number, body: cluster.replies.get(number) });
  }

  private apply(cluster, command) {
    const position = ++this.position;
    const error = cluster.forged ?? this.errorFor(cluster.pointers[command.tenantId]);
    if (error) return { ok: false, position, error };
    this.applied.push({ ...command, at: cluster.name });
    return { ok: true, position, op: 1, timestamp: 1, isReplay: false };
  }
}
