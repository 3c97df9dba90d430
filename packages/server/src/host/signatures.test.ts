import { beforeEach, expect, it } from 'vitest';
import { withSignatureCache } from './signatures.ts';

const VOTE = Buffer.from('vote');
const SIGNATURE = Buffer.alloc(64, 1);

let verifyCount: number;
let isValid: boolean;
const countingVerify = (): boolean => {
  verifyCount++;
  return isValid;
};

const signer = { sign: () => SIGNATURE, verify: countingVerify };

beforeEach(() => {
  [verifyCount, isValid] = [0, true];
});

it('a valid signature is verified only once, although view changes resend it', () => {
  const { verify } = withSignatureCache(1, signer);
  expect([verify(1, VOTE, SIGNATURE), verify(1, VOTE, SIGNATURE), verifyCount]).toEqual([true, true, 1]);
});

it('a cached signature does not match another member, message or signature', () => {
  const { verify } = withSignatureCache(1, signer);
  verify(1, VOTE, SIGNATURE);
  isValid = false;
  expect(verify(2, VOTE, SIGNATURE)).toBe(false);
  expect(verify(1, Buffer.from('veto'), SIGNATURE)).toBe(false);
  expect(verify(1, VOTE, Buffer.alloc(64, 2))).toBe(false);
  const concatenated = Buffer.concat([SIGNATURE, VOTE]);
  expect(
    verify(1, concatenated.subarray(63), concatenated.subarray(0, 63)),
    'the same bytes, split at a different offset',
  ).toBe(false);
});

it('an invalid signature is verified each time, and old valid ones are evicted', () => {
  const { verify } = withSignatureCache(1, signer, 1);
  isValid = false;
  for (let i = 0; i < 2; i++) expect(verify(1, VOTE, SIGNATURE)).toBe(false);
  isValid = true;
  for (const member of [1, 2, 1]) verify(member, VOTE, SIGNATURE);
  expect(verifyCount).toBe(5);
});

it('a member trusts its own signatures without verifying, unless they are attributed to a peer', () => {
  const { sign, verify } = withSignatureCache(1, signer);
  isValid = false;
  const signature = sign(VOTE);
  expect([verify(1, VOTE, signature), verifyCount]).toEqual([true, 0]);
  expect(verify(2, VOTE, signature)).toBe(false);
});
