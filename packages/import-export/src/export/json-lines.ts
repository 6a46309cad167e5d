import { escapeControls } from '@kimberlite/base';

export const jsonLines = (commands: readonly object[]): string =>
  commands.map((each) => `${escapeControls(JSON.stringify(each))}\n`).join('');
