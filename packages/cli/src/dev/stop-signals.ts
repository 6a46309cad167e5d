import { isatty } from 'node:tty';

/**
 * A second signal within this time is ignored as a duplicate, because npm forwards a Ctrl-C that the terminal has
 * already sent.
 */
const graceMs = 2000;

export interface StopSignals {
  /** Called on the first signal. */
  readonly onStop: () => void;
  /** Called on each later signal, except a second one within `graceMs` of the first. */
  readonly onKill: () => void;
}

/**
 * Returns a signal handler. The first signal calls `onStop`. A second one within `graceMs` is ignored, and any other
 * calls `onKill`.
 */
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

/**
 * How long after a SIGHUP to check again whether the terminal has closed. An exiting shell sends the signal a moment
 * before its terminal closes.
 */
const terminalCloseMs = 1000;

/**
 * Installs handlers that stop the command on Ctrl-C, SIGTERM or a closed terminal. Any other SIGHUP calls `onReload`,
 * or also stops the command if `onReload` is not given. Returns a function that removes the handlers.
 */
export function onSignals(options: StopSignals, onReload?: () => void): () => void {
  const handle = countSignals(options, () => performance.now());
  const terminals = [0, 1, 2].filter(isatty);
  let isClosed = false;
  let timer: NodeJS.Timeout | undefined;
  const stopIfClosed = (): void => {
    // On Windows, skip checking the terminals, because SIGHUP there always means that the console has closed.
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
