import { describe, expect, test } from 'vitest';
import { Passwords } from './passwords.ts';

const ALWAYS = new AbortController().signal;

describe('a password', () => {
  test('matches its hash, which does not contain it and differs each time', async () => {
    const hashes = [await new Passwords().hash('secret', ALWAYS), await new Passwords().hash('secret', ALWAYS)];
    expect(Buffer.from(hashes[0] ?? []).includes('secret')).toBe(false);
    expect(hashes[0]).not.toEqual(hashes[1]);
    const passwords = new Passwords(0);
    for (const hash of hashes) expect(await passwords.matches(hash, 'secret', ALWAYS)).toBe(true);
    expect(await passwords.matches(hashes[0] ?? null, 'Secret', ALWAYS)).toBe(false);
  });

  test('is rejected if it is too long', async () => {
    await expect(new Passwords().hash('x'.repeat(1_025), ALWAYS)).rejects.toThrow('at most 1024 bytes');
  });

  test('is never right for a user without one, even if it is empty', async () => {
    expect(await new Passwords(0).matches(null, '', ALWAYS)).toBe(false);
  });

  test('is accepted without waiting for other guesses if it was right before', async () => {
    const passwords = new Passwords(0);
    const hash = await passwords.hash('secret', ALWAYS);
    expect(await passwords.matches(hash, 'secret', ALWAYS)).toBe(true);
    const gone = new AbortController();
    const ended = Promise.allSettled([1, 2, 3].map((n) => passwords.matches(hash, String(n), gone.signal)));
    const first = await Promise.race([passwords.matches(hash, 'secret', ALWAYS), ended.then(() => 'the guesses')]);
    expect(first).toBe(true);
    gone.abort();
    expect((await ended).map(({ status }) => status)).toEqual(['rejected', 'rejected', 'rejected']);
  });

  test('is checked once for a hundred simultaneous clients', async () => {
    const passwords = new Passwords(0);
    const hash = await passwords.hash('secret', ALWAYS);
    const clients = Array.from({ length: 100 }, (_, n) => passwords.matches(hash, 'secret', ALWAYS, String(n)));
    // A later check waits for one other check, not for a hundred.
    const later = passwords.matches(hash, 'guess', ALWAYS, 'later').then(() => 'later');
    expect(await Promise.race([Promise.all(clients).then((all) => all.every(Boolean)), later])).toBe(true);
    await later;
  });
});
