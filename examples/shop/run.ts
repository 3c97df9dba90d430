/**
 * `npm run example:shop` runs the shop on a three-member cluster, injects faults, and prints what customers saw. It
 * exits with 1 if an accepted order was lost or shipped twice.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type Store } from '@polder/client';
import { balancer } from '@polder/client/balancer';
import { Cluster, Service } from './cluster.ts';
import { Customers, TITLES } from './customer.ts';

/** The initial stock of each book title. */
const INITIAL_STOCK = 1_000;

const directory = await mkdtemp(join(tmpdir(), 'polder-shop-'));
try {
  process.exitCode = (await runShop()) ? 0 : 1;
} finally {
  await rm(directory, { recursive: true, force: true });
}

async function runShop(): Promise<boolean> {
  console.log('Starting a cluster of three members, and two processes of each service …');
  await using cluster = await Cluster.start(directory);
  await using store = await connect(cluster.addresses, { prefix: 'shop/' });
  await Promise.all(TITLES.map((title) => store.put(`stock/${title}`, String(INITIAL_STOCK))));
  await using services = new AsyncDisposableStack();
  const start = async (name: string, id: string) => services.use(await Service.start(name, id, cluster.addresses));
  const [, , stock1, stock2, shipping1] = await Promise.all([
    start('front', '1'),
    start('front', '2'),
    start('stock', '1'),
    start('stock', '2'),
    start('shipping', '1'),
    start('shipping', '2'),
  ]);
  using frontends = balancer(store.follow({ prefix: 'services/front/' }));
  const customers = new Customers(frontends);
  const orderingController = new AbortController();
  const ordering = customers.placeOrders(orderingController.signal);

  await sleep(2_000);
  customers.recordEvent('a stock service is killed');
  stock1.kill();
  await sleep(3_000);
  customers.recordEvent('a shipping service is paused');
  shipping1.pause();
  await sleep(2_000);
  customers.recordEvent('the cluster’s leader is killed');
  const leader = await cluster.killLeader();
  await sleep(4_000);
  customers.recordEvent('the other stock service is killed too');
  stock2.kill();
  await sleep(1_500);
  customers.recordEvent('both stock services start again');
  await Promise.all([stock1.restart(), stock2.restart()]);
  shipping1.resume();
  await cluster.recover(leader);

  await sleep(4_000);
  orderingController.abort();
  await ordering;
  printStats(customers);
  return await verify(store, customers.acceptedOrderIds);
}

function printStats({ statsBySecond }: Customers): void {
  console.log('\nsecond  orders  accepted  refused  slowest answer');
  for (const [second, { orders, accepted, refused, slowestMs, events }] of statsBySecond.entries()) {
    const numbers = [second, orders, accepted, refused].map((number, column) =>
      `${number}`.padStart([6, 8, 10, 9][column] ?? 0),
    );
    console.log(`${numbers.join('')}${`${slowestMs.toFixed(0)} ms`.padStart(13)}   ${events.join(', ')}`);
  }
}

/** Waits for pending shipments, and compares all shipments with the accepted orders. */
async function verify(store: Store, acceptedOrderIds: ReadonlySet<string>): Promise<boolean> {
  const shipmentCounts = new Map<string, number>();
  for await (const entries of store.follow({ prefix: 'shipped/' }, { signal: AbortSignal.timeout(30_000) })) {
    shipmentCounts.clear();
    for (const key of entries.keys()) {
      const order = key.split('/')[1] ?? '';
      shipmentCounts.set(order, (shipmentCounts.get(order) ?? 0) + 1);
    }
    if ([...acceptedOrderIds].every((order) => shipmentCounts.has(order))) break;
  }
  const missing = [...acceptedOrderIds].filter((order) => !shipmentCounts.has(order));
  const duplicates = [...shipmentCounts].filter(([, times]) => times > 1);
  const stock = await store.range({ prefix: 'stock/' });
  const soldCount = stock.entries.reduce((sum, { text }) => sum + INITIAL_STOCK - Number(text), 0);
  const reservedCount = (await store.range({ prefix: 'reserved/' })).entries.length;
  console.log(
    `\n${acceptedOrderIds.size} orders were accepted. ${missing.length} of them were never shipped, ${duplicates.length} were shipped twice.`,
  );
  console.log(`Stock fell by ${soldCount} books, and ${reservedCount} orders have a reservation.`);
  return missing.length === 0 && duplicates.length === 0 && soldCount === reservedCount;
}
