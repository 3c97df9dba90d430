import { afterEach, expect, test, vi } from 'vitest';
import { paxos } from './lessons/paxos.ts';

let visitCount = 0;

/** Imports a fresh instance of the module, as a newly opened page would. */
function openPage(): Promise<typeof import('./finished.ts')> {
  return import(new URL(`finished.ts?visit=${++visitCount}`, import.meta.url).href);
}

afterEach(() => vi.unstubAllGlobals());

test('a lesson is finished when all its answers were seen, even across tabs and visits', async () => {
  const stored = new Map<string, string>();
  vi.stubGlobal('localStorage', { getItem: stored.get.bind(stored), setItem: stored.set.bind(stored) });
  const [firstTab, secondTab] = [await openPage(), await openPage()];
  firstTab.markStepSeen(paxos, 2);
  secondTab.markStepSeen(paxos, 0);
  expect(firstTab.isFinished(paxos)).toBe(false);
  firstTab.markStepSeen(paxos, 1);
  expect((await openPage()).isFinished(paxos)).toBe(true);
});

test('without storage, a lesson stays finished until the page is closed', async () => {
  vi.stubGlobal('localStorage', undefined);
  const page = await openPage();
  for (const index of paxos.steps.keys()) page.markStepSeen(paxos, index);
  expect(page.isFinished(paxos)).toBe(true);
  expect((await openPage()).isFinished(paxos)).toBe(false);
});
