import { clusterId, protocolVersion, replicaId } from '@kimberlite/base';
import { createCodec, type PeerHello } from '@kimberlite/wire';
import { describe, expect, it } from 'vitest';
import { type HandshakeSide, type HandshakeStep, PeerHandshake } from '../src/peers/peer-handshake.ts';

const codec = createCodec();
const hello = (replica: number): PeerHello => ({
  cluster: clusterId('a'.repeat(32)),
  replica: replicaId(replica),
  incarnation: 0,
  view: 3,
  epoch: 0,
  voters: [0, 1, 2],
  protocolVersion,
  protocolVersionOldest: 1,
  versionInForce: 1,
  pipelineMax: 8,
  slots: 0,
  checkpointInterval: 0,
  endpoint: null,
  adminUrl: null,
});

const side = (
  which: HandshakeSide,
  secret: string | null,
  historyProblem: (their: PeerHello) => string | null = () => null,
): PeerHandshake =>
  new PeerHandshake({
    side: which,
    historyProblem,
    own: hello(which === 'dialer' ? 2 : 0),
    expected: which === 'dialer' ? replicaId(0) : null,
    secret,
    codec,
  });

const frameOf = (step: HandshakeStep): Uint8Array => {
  if (step.type !== 'introduce') throw new Error(`not an introduction but ${JSON.stringify(step)}`);
  return step.frame;
};
const outcome = (step: HandshakeStep): string => (step.type === 'refused' ? step.refusal.code : step.type);

describe('the handshake of replicas', () => {
  it.each([null, 'a shared secret of some length'])('succeeds in two frames each way (secret: %s)', (secret) => {
    const [dialer, acceptor] = [side('dialer', secret), side('acceptor', secret)];
    const [fromDialer, fromAcceptor] = [dialer.challenge(), acceptor.challenge()];
    const one = frameOf(acceptor.receive(fromDialer));
    const two = frameOf(dialer.receive(fromAcceptor));
    expect(dialer.receive(one)).toMatchObject({ type: 'accepted', hello: { replica: 0 } });
    expect(acceptor.receive(two)).toMatchObject({ type: 'accepted', hello: { replica: 2 } });
  });

  it('refuses a peer whose hello contradicts the peer history', () => {
    const acceptor = side('acceptor', null, ({ view }) => `was in another view than ${view}`);
    acceptor.receive(side('dialer', null).challenge());
    const dialer = side('dialer', null);
    const step = acceptor.receive(frameOf(dialer.receive(acceptor.challenge())));
    expect(step).toMatchObject({
      type: 'refused',
      refusal: { code: 'forgotten', message: 'was in another view than 3' },
    });
  });

  it('finds every flipped bit of an introduction under a secret', () => {
    const secret = 'a shared secret of some length';
    const acceptor = side('acceptor', secret);
    const dialer = side('dialer', secret);
    const frame = frameOf(dialer.receive(acceptor.challenge()));
    acceptor.receive(dialer.challenge());
    for (let bit = 0; bit < frame.length * 8; bit++) {
      const bent = frame.slice();
      bent[bit >> 3] = (bent[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      expect(outcome(acceptor.receive(bent))).toBe('wrong-secret');
    }
    expect(outcome(acceptor.receive(frame))).toBe('accepted');
  });

  it('refuses a proof that is replayed on another connection', () => {
    const secret = 'a shared secret of some length';
    const captured = frameOf(side('dialer', secret).receive(side('acceptor', secret).challenge()));
    const another = side('acceptor', secret);
    another.receive(side('dialer', secret).challenge());
    expect(outcome(another.receive(captured))).toBe('wrong-secret');
  });

  it('refuses a proof that is reflected to its sender', () => {
    const secret = 'a shared secret of some length';
    const acceptor = side('acceptor', secret);
    // A caller without the secret dials, and obtains the acceptor's proof.
    const mallory = side('dialer', 'x'.repeat(16));
    const proof = frameOf(acceptor.receive(mallory.challenge()));
    expect(outcome(acceptor.receive(proof))).toBe('wrong-secret');
  });

  /** The handshake results of the dialer (replica 2) and the acceptor (replica 0). */
  const handshakeOf = (dialer: Partial<PeerHello>, acceptor: Partial<PeerHello>): readonly HandshakeStep[] => {
    const known = { secret: null, codec, historyProblem: () => null } as const;
    const two = new PeerHandshake({
      side: 'dialer',
      own: { ...hello(2), ...dialer },
      expected: replicaId(0),
      ...known,
    });
    const none = new PeerHandshake({ side: 'acceptor', own: { ...hello(0), ...acceptor }, expected: null, ...known });
    const [fromTwo, fromNone] = [two.challenge(), none.challenge()];
    const [introduction, answer] = [frameOf(two.receive(fromNone)), frameOf(none.receive(fromTwo))];
    return [two.receive(answer), none.receive(introduction)];
  };
  const release = (protocolVersionOldest: number, protocolVersion: number, versionInForce: number) => ({
    protocolVersionOldest,
    protocolVersion,
    versionInForce,
  });

  it.each([
    ['an older one', release(1, 1, 1), release(1, 2, 1), 1],
    ['a newer one', release(2, 4, 3), release(1, 3, 3), 3],
    ['one that has not read its log yet', release(1, 2, 0), release(2, 3, 2), 2],
  ])('two releases speak the newest version they have in common: %s', (_, theirs, ours, version) => {
    for (const step of handshakeOf(theirs, ours)) expect(step).toMatchObject({ type: 'accepted', version });
  });

  it.each([
    [
      'versions were skipped',
      release(3, 4, 0),
      release(1, 2, 2),
      /^no common protocol .*install a newer or intermediate release on replica 0$/,
    ],
    [
      'it went back',
      release(1, 1, 0),
      release(1, 2, 2),
      /^protocol 2 is in force.*install a newer release on replica 2$/,
    ],
    [
      'the other one has gone on',
      release(1, 2, 2),
      release(1, 1, 1),
      /^protocol 2 is in force.*install a newer release on replica 0$/,
    ],
    [
      'too new for what is in force',
      release(2, 3, 0),
      release(1, 2, 1),
      /^protocol 1 is in force.*install an intermediate release on replica 2$/,
    ],
  ])('both sides refuse incompatible releases, and name the fix: %s', (_, theirs, ours, text) => {
    for (const step of handshakeOf(theirs, ours)) {
      expect(step).toMatchObject({ type: 'refused', refusal: { code: 'wrong-version' } });
      if (step.type === 'refused') expect(step.refusal.message).toMatch(text);
      // A longer message would be truncated in the close frame.
      if (step.type === 'refused') expect(step.refusal.message.length).toBeLessThanOrEqual(123);
    }
  });

  it.each([
    [{ cluster: clusterId('b'.repeat(32)) }, {}],
    [{ began: `op 999999999999 (${'a'.repeat(16)})` }, { began: `op 999999999999 (${'b'.repeat(16)})` }],
    [{ voters: [0, 1, 2, 3, 4, 5] }, { voters: [0, 1, 2, 3, 4] }],
    [{ checkpointInterval: 1_048_576 }, { checkpointInterval: 1_048_575 }],
  ])('fits the refusal of %j into a close reason', (theirs, ours) => {
    for (const step of handshakeOf(theirs, ours)) {
      expect(step.type).toBe('refused');
      if (step.type === 'refused') expect(Buffer.byteLength(step.refusal.message)).toBeLessThanOrEqual(123);
    }
  });

  it.each([0, 1, 37, 39, 4096])('does not throw on %i arbitrary bytes, at either step', (length) => {
    const anything = Uint8Array.from({ length }, (_, i) => (i * 73) & 255);
    expect(outcome(side('acceptor', null).receive(anything))).toBe('bad-frame');
    const acceptor = side('acceptor', null);
    acceptor.receive(side('dialer', null).challenge());
    expect(['bad-frame', 'wrong-secret']).toContain(outcome(acceptor.receive(anything)));
  });
});
