import { isatty } from 'node:tty';

/** npm forwards a Ctrl-C that the terminal has already sent. A second signal within this time counts as that echo. */
const graceMs = 2000;

export interface StopSignals {
  /** Called on the first signal. */
  readonly onStop: () => void;
  /** Called on each later signal that cannot be the first one's echo. */
  readonly onKill: () => void;
}

/** The first signal stops, a second within the grace is ignored, a third (or a later second) kills. */
export function countSignals(options: StopSignals, nowMs: () => number): () => void {
  let count = 0;
  let firstMs = 0;
  return () => {
    count += 1;
    if (count === 1) {
      firstMs = nowMs();
      options.onStop();
    } else if (count > 2 || nowMs() - firstMs > graceMs) options.onKill();
  };
}

/** A shell that exits sends SIGHUP a moment before its terminal closes. */
const terminalCloseMs = 1000;

/**
 * Ctrl-C, SIGTERM and a closed terminal stop. Any other SIGHUP calls `onReload`, or stops without one. Returns a
 * function that removes the handlers.
 */
export function onSignals(options: StopSignals, onReload?: () => void): () => void {
  const handle = countSignals(options, () => performance.now());
  const terminals = [0, 1, 2].filter(isatty);
  let isClosed = false;
  let timer: NodeJS.Timeout | undefined;
  const stopIfClosed = (): void => {
    // Windows sends the signal only for a closed console.
    if (isClosed || (process.platform !== 'win32' && terminals.every(isatty))) return;
    isClosed = true;
    handle();
  };
  const onHangup = (): void => {
    if (onReload === undefined) return handle();
    stopIfClosed();
    if (isClosed) return;
    clearTimeout(timer);
    timer = setTimeout(stopIfClosed, terminalCloseMs).unref();
    onReload();
  };
  process.on('SIGINT', handle).on('SIGTERM', handle).on('SIGHUP', onHangup);
  return () => {
    clearTimeout(timer);
    process.off('SIGINT', handle).off('SIGTERM', handle).off('SIGHUP', onHangup);
  };
}
