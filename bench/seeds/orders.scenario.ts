/**
 * Runs the order service with crashes and partitions. The environment variable `BUG` plants a mistake; see bugs.ts.
 * These files also run with the packages of 0.9.0, so they use no newer API.
 */
import { aimAt, check, crash, directWorkload, partition, program, scenario, seconds } from '@polder/testing';

type Books = Readonly<Record<string, string>>;

interface HostState {
  /** The partner's calls that took effect, such as `charges/o1`. */
  readonly effects?: readonly string[];
  /** The auditor's last reading of the store, or null before the first. */
  readonly books?: Books | null;
}

/** The positions of the hosts in the states, after the three members. */
const PARTNER = 3;
const AUDITOR = 4;

const { BUG = '', REMIND_AFTER_MS = '15000' } = process.env;

function listOrders(books: Books, ...stages: string[]): string[] {
  return Object.keys(books).filter((key) => key.startsWith('shop/orders/') && stages.includes(books[key] as string));
}

function findDuplicate<T>(values: readonly T[]): T | undefined {
  return values.find((value, index) => values.indexOf(value) < index);
}

const replicas = await program<HostState>(new URL('service.ts', import.meta.url), {
  name: 'orders',
  members: 3,
  env: () => ({ BUG, REMIND_AFTER_MS }),
  hosts: {
    partner: { file: new URL('partner.ts', import.meta.url), reliable: true },
    auditor: { file: new URL('auditor.ts', import.meta.url), reliable: true, quiet: true },
  },
  operation: async ({ key, value }, { fetch }) => {
    const id = value as string;
    const response = await fetch(`http://localhost:8080/orders/${id}/${key}`, { method: 'POST' });
    if (!response.ok) throw new Error(await response.text());
    return `${id} ${await response.text()}`;
  },
  always: [
    {
      name: 'Once',
      holds: (states) => {
        const duplicate = findDuplicate(states[PARTNER]?.effects ?? []);
        return duplicate === undefined || `${duplicate} happened twice`;
      },
    },
    {
      name: 'Stock',
      holds: (states) => {
        const books = states[AUDITOR]?.books ?? {};
        const reserved = Number(books['shop/reserved'] ?? 0);
        const orderCount = listOrders(books, 'reserved', 'shipped', 'reminded').length;
        return reserved === orderCount || `shop/reserved is ${reserved} for ${orderCount} orders`;
      },
    },
  ],
  settled: (states) => {
    const books = states[AUDITOR]?.books;
    return books ? (listOrders(books, 'accepted', 'reserved', 'shipped')[0] ?? null) : 'the books cannot be read';
  },
});

/** Three orders in a row name the same coupon. */
const customers = directWorkload('customers', 'none', ({ fresh }) => {
  const number = fresh();
  return { f: 'order', key: `coupon-${Math.floor(number / 3)}`, value: `o${number}` };
});

const coupons = check('Coupons', (history) => {
  const accepted = history.filter(({ type, value }) => type === 'ok' && (value as string).endsWith('accepted'));
  const duplicate = findDuplicate(accepted.map(({ key }) => key));
  return { result: duplicate === undefined ? 'valid' : 'invalid', sentence: `${duplicate} was used twice` };
});

const timing = { timeScaleUs: seconds(1), faultPhaseUs: seconds(20), thinkUs: seconds(1), timeoutUs: seconds(12) };

export default scenario({ replicas, clients: 3, ...timing })
  .workload(customers)
  .faults(aimAt('members', crash()), partition())
  .eventually('every order is finished', { withinUs: seconds(300) })
  .check(coupons);
