import { defineRejection } from '@kimberlite/language/commands';
import { invalidCommand } from '@kimberlite/language/rejections';

// Rejections of messages and timers. None occurs in protocol version 1.

export const messageTooLarge = defineRejection('messageTooLarge', (bytes: number, bytesMax: number) =>
  invalidCommand(
    'message',
    `is ${bytes} bytes as JSON, over the limit of ${bytesMax}; store the data in rows and send their keys`,
  ),
);

export const scheduledTooLarge = defineRejection('scheduledTooLarge', (bytes: number, bytesMax: number) =>
  invalidCommand(
    'commands',
    `take ${bytes} bytes when stored, over the limit of ${bytesMax}; split them among several timers`,
  ),
);
