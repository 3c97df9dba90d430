import { expect, test } from 'vitest';
import { decodeGreeting, encodeGreeting } from './greeting.ts';

const GREETING = {
  requestsReply: true,
  state: 'store',
  supportedVersion: 5,
  skipEntries: [],
  clusterId: 7,
  incarnation: 9,
  newDirectoryId: 0,
  replacement: null,
  backupId: 0,
  isOperatorRequest: false,
  isReplaying: true,
};

test('the greeting of 0.10.0, which has one flag less, is read, and that of 0.9.0, which has two less, is not', () => {
  const frame = encodeGreeting(GREETING);
  expect(decodeGreeting(frame)).toMatchObject({ ...GREETING, readsClusterId: true });
  expect(decodeGreeting(frame.subarray(0, -1))).toMatchObject({ ...GREETING, readsClusterId: false });
  expect(decodeGreeting(frame.subarray(0, -2))).toBeNull();
});
