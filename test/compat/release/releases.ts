import { releaseOfVersion } from '@kimberlite/base';

/** A release whose data and public surface are frozen. */
export interface Release {
  readonly name: string;
  readonly commit: string;
  /** The abbreviated commit, which names the fixture directory. */
  readonly id: string;
  /** The newest protocol version that it supports. */
  readonly protocol: number;
  /** The start of the SHA-256 of that version's files in `test/compat/golden`, concatenated in name order. */
  readonly goldenHash: string;
}

const release = (protocol: number, commit: string, goldenHash: string): Release => ({
  name: String(releaseOfVersion[protocol]),
  commit,
  id: commit.slice(0, 7),
  protocol,
  goldenHash,
});

/** Oldest first. */
export const releases = [
  release(1, '729117888ab7703437707a201983450337ff87d7', '268ceeea6abad1e9f5a4da138b02627a'),
  release(2, '6afc87dad66a5c54ad9e0a62835e2dc6ad9fc2e6', '9ded3b642d0d000debb482507c492d98'),
  release(3, '461aba2338846e00d17fc845bdbbba5a9e48823f', '78992be5c17de8d79f0b7387e0f9e743'),
  release(4, '99a879952038ec84b1231c390c1118c1d14e22da', '3ad8f7a491f7180299634b1eeb66cc3f'),
  release(5, 'dc611202dea08c7ab040ce4c5920ef2b8d2c0fd1', 'b69c9f7b76ddf93b20cd5dba95a16556'),
  release(6, 'fda5609755822f7428731c98e2967e2ec7b09ba1', '5b9722cb5e0836e8ee4b8710163909a6'),
] as const;
