import { costOfText } from '../../output/handler-output.ts';

/** Output that the child copies to its node between two heartbeats, so that a loop of writes cannot flood the node. */
const costMax = 1_048_576;

/** A write of the child to its stdout or stderr. */
export interface Printed {
  readonly type: 'printed';
  readonly stream: 'stdout' | 'stderr';
  readonly text: string;
}

export class PrintedSender {
  private readonly send: (message: Printed) => void;
  private cost = 0;
  private omitted = 0;

  constructor(send: (message: Printed) => void) {
    this.send = send;
  }

  readonly print = (stream: Printed['stream'], text: string): void => {
    this.cost += costOfText(text);
    if (this.cost > costMax) this.omitted += 1;
    else this.send({ type: 'printed', stream, text });
  };

  heartbeat(): void {
    const { omitted } = this;
    this.cost = this.omitted = 0;
    if (omitted > 0) this.print('stderr', `[${omitted} lines came too fast, and are only in the node's own output]`);
  }
}
