import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { temporaryDirectory } from '@polder/test-support/directories';
import { readRepoFile } from '@polder/test-support/tree';
import { beforeAll, expect, it } from 'vitest';

const SHOP = fileURLToPath(new URL('run.ts', import.meta.url));

let output = '';

beforeAll(async () => {
  ({ stdout: output } = await promisify(execFile)(process.execPath, [SHOP]));
});

/** Returns the counts that the shop has printed for one subject of one phase. */
function readCounts(phase: string, subject: string): Record<string, number> {
  const [, counts = ''] = new RegExp(`^${phase}[^]*?^  ${subject}: (.*)`, 'm').exec(output) ?? [];
  return Object.fromEntries(counts.split(', ').map((each) => [each.split(' ')[0], Number(each.split(' ')[1])]));
}

it('ships every accepted order once, although the cluster grows and processes die', () => {
  expect(output).toMatch(/^[1-9]\d* orders were accepted: 0 never shipped, 0 shipped twice/m);
  expect(readCounts('One member becomes three', 'orders'), output).toHaveProperty('accepted');
});

it('shows reduced pages while the stock services are down', () => {
  expect(readCounts('Both stock services', 'pages'), output).toEqual({ reduced: expect.any(Number) });
});

it('shows pages on the smaller side of a partition, and confirms no order there', () => {
  expect(readCounts('On the smaller side', 'pages'), output).toEqual({ reduced: expect.any(Number) });
  expect(readCounts('On the smaller side', 'orders'), output).toEqual({ unknown: expect.any(Number) });
});

it('traces an order from the front end through the queue to the worker and a member', () => {
  expect(output).toMatch(
    / front-\d: POST[^]* stock-\d: send shipping[^]* shipping-\d: process shipping[^]* m\d: polder.propose/,
  );
});

it('prints the headings that the page on design principles quotes', () => {
  const quotes = [...readRepoFile('docs/concepts/principles.md').matchAll(/^```text\n([^]*?)^```/gm)];
  const headings = quotes.flatMap(([, quote = '']) => quote.match(/^\S.*/gm) ?? []);
  const withoutNumbers = (text: string): string => text.replace(/\d+/g, 'N');
  expect(headings.length).toBeGreaterThan(5);
  for (const heading of headings) expect(withoutNumbers(output)).toContain(withoutNumbers(heading));
});

it('removes its data when it is interrupted', async () => {
  const directory = temporaryDirectory();
  const listShopData = () => readdirSync(directory).filter((name) => name.startsWith('polder-shop-'));
  const shop = spawn(process.execPath, [SHOP], { env: { ...process.env, TMPDIR: directory } });
  for await (const line of createInterface(shop.stdout)) if (line === 'One member becomes three') break;
  expect(listShopData()).toHaveLength(1);
  shop.kill('SIGINT');
  expect(await once(shop, 'exit')).toEqual([130, null]);
  expect(listShopData()).toEqual([]);
});
