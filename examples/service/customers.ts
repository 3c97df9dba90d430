/** Three sample customers, for `run.ts` and the long test. Two of them let their reservations expire. */
import { setTimeout as sleep } from 'node:timers/promises';

/** Resolves with a transcript, once the unconfirmed reservations have expired. */
export async function runCustomers(serviceUrl: string, signal: AbortSignal): Promise<string[]> {
  async function retryUntilAnswered(method: string, path: string): Promise<string> {
    for (;;) {
      try {
        const response = await fetch(`${serviceUrl}/tickets/${path}`, { method, signal });
        const text = await response.text();
        if (response.status !== 503) return text;
      } catch {
        // The process is starting or was killed, and every request is safe to repeat.
      }
      await sleep(200, undefined, { signal });
    }
  }

  async function waitForOutcome(id: string): Promise<string> {
    for (;;) {
      const state = await retryUntilAnswered('GET', id);
      if (state !== 'accepted' && state !== 'reserved') return state;
      await sleep(200, undefined, { signal });
    }
  }

  const confirm = (id: string) => retryUntilAnswered('POST', `${id}/confirm`);
  for (const id of ['bea', 'cal', 'dan']) await retryUntilAnswered('POST', id);
  return [
    `bea confirms: ${await confirm('bea')}. Her ticket is ${await waitForOutcome('bea')}.`,
    `bea confirms again: ${await confirm('bea')}.`,
    `cal never confirms. His ticket is ${await waitForOutcome('cal')}.`,
    `dan waits until his ticket is ${await waitForOutcome('dan')}, and confirms: ${await confirm('dan')}.`,
  ];
}
