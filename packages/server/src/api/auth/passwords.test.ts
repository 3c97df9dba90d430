import { describe, expect, test } from 'vitest';
import { PasswordHasher } from './passwords.ts';

const NEVER_ABORTED = new AbortController().signal;

describe('a password', () => {
  test('matches its hash, which is salted and does not contain the plaintext', async () => {
    const hashes = [
      await new PasswordHasher().hash('secret', NEVER_ABORTED),
      await new PasswordHasher().hash('secret', NEVER_ABORTED),
    ];
    expect(Buffer.from(hashes[0] ?? []).includes('secret')).toBe(false);
    expect(hashes[0]).not.toEqual(hashes[1]);
    const passwords = new PasswordHasher(0);
    for (const hash of hashes) expect(await passwords.matches(hash, 'secret', NEVER_ABORTED)).toBe(true);
    expect(await passwords.matches(hashes[0] ?? null, 'Secret', NEVER_ABORTED)).toBe(false);
  });

  test('is rejected if it is too long', async () => {
    await expect(new PasswordHasher().hash('x'.repeat(1_025), NEVER_ABORTED)).rejects.toThrow('at most 1024 bytes');
  });

  test('never matches for a passwordless user, not even the empty password', async () => {
    expect(await new PasswordHasher(0).matches(null, '', NEVER_ABORTED)).toBe(false);
  });

  test('does not wait behind queued wrong guesses if it has been verified before', async () => {
    const passwords = new PasswordHasher(0);
    const hash = await passwords.hash('secret', NEVER_ABORTED);
    expect(await passwords.matches(hash, 'secret', NEVER_ABORTED)).toBe(true);
    const controller = new AbortController();
    const guessOutcomes = Promise.allSettled(
      [1, 2, 3].map((n) => passwords.matches(hash, String(n), controller.signal)),
    );
    const first = await Promise.race([
      passwords.matches(hash, 'secret', NEVER_ABORTED),
      guessOutcomes.then(() => 'the guesses'),
    ]);
    expect(first).toBe(true);
    controller.abort();
    expect((await guessOutcomes).map(({ status }) => status)).toEqual(['rejected', 'rejected', 'rejected']);
  });

  test('is checked once for a hundred simultaneous clients', async () => {
    const passwords = new PasswordHasher(0);
    const hash = await passwords.hash('secret', NEVER_ABORTED);
    const clientChecks = Array.from({ length: 100 }, (_, n) =>
      passwords.matches(hash, 'secret', NEVER_ABORTED, String(n)),
    );
    // The hundred clients share one check, so they all finish before a check that was queued after it.
    const laterCheck = passwords.matches(hash, 'guess', NEVER_ABORTED, 'later').then(() => 'later');
    expect(await Promise.race([Promise.all(clientChecks).then((all) => all.every(Boolean)), laterCheck])).toBe(true);
    await laterCheck;
  });
});
