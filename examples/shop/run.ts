/**
 * `npm run example:shop` grows and breaks a shop while customers use it (docs/concepts/principles.md). It exits with 1 if
 * an accepted order was lost or shipped twice.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@polder/client';
import { balancer } from '@polder/client/balancer';
import { Customers, TITLES } from './customer.ts';
import { Processes } from './processes.ts';
import { formatTrace } from './trace-tree.ts';

const INITIAL_STOCK = 1_000;

console.log(`A book shop grows and breaks for about a minute. docs/concepts/principles.md explains each scene.
Each customer views a page and orders a book. A reduced page has the price, but not the stock.
The line "front ends" counts the pages that each one served.
`);
await using processes = new Processes();
await processes.startCluster();
await using store = await connect(await processes.listAddresses(), { prefix: 'shop/' });
for (const title of TITLES) {
  await store.put(`stock/${title}`, String(INITIAL_STOCK));
  await store.registers.write(`prices/${title}`, '12 EUR');
}
const [front1, , stock1, stock2, shipping1] = await Promise.all([
  processes.startService('front', 1),
  processes.startService('front', 2),
  processes.startService('stock', 1),
  processes.startService('stock', 2),
  processes.startService('shipping', 1),
]);
using frontEnds = balancer(store.follow({ prefix: 'services/front/' }));
const customers = new Customers();

await customers.shop('One member becomes three', frontEnds, async () => {
  await processes.polder('member', 'add');
  await processes.polder('member', 'add');
});
const tracedOrder = [...customers.acceptedOrders].at(-1);

await customers.shop('front-1 is killed, and front-3 is added', frontEnds, async () => {
  front1.process.kill('SIGKILL');
  await processes.startService('front', 3);
  await sleep(3_000);
});

stock1.process.kill('SIGKILL');
stock2.process.kill('SIGKILL');
await customers.shop('Both stock services are down', frontEnds);
console.log('stock-3 and shipping-2 start');
await Promise.all([processes.startService('stock', 3), processes.startService('shipping', 2)]);

await customers.shop('The leader and shipping-1 are killed', frontEnds, async () => {
  const leader = (await processes.listMembers()).find(({ role }) => role === 'leader')?.name ?? 'm1';
  await processes.polder('fail', leader);
  shipping1.process.kill('SIGKILL');
  await sleep(2_000);
  await processes.polder('recover', leader);
});

await processes.polder('partition', 'm1,m2', 'm3');
await customers.shop('On the larger side of a partition', frontEnds);
// This front end knows only m3. It cannot learn the other addresses, because m3 has no leader.
const isolated = await processes.startService('front', 4, (await processes.listAddresses()).slice(2));
using isolatedFrontEnd = balancer([isolated.url]);
await customers.shop('On the smaller side', isolatedFrontEnd);
await processes.polder('heal');

const { isCorrect, report } = await verifyShipments(customers.acceptedOrders);
console.log(`\nThe trace of ${tracedOrder}:\n${formatTrace(processes.spanFile, tracedOrder)}\n\n${report}`);
process.exitCode = isCorrect ? 0 : 1;

/** Waits for pending shipments, and compares all shipments with the accepted orders. */
async function verifyShipments(accepted: ReadonlySet<string>): Promise<{ isCorrect: boolean; report: string }> {
  let shipped: (string | undefined)[] = [];
  for await (const entries of store.follow({ prefix: 'shipped/' }, { signal: AbortSignal.timeout(30_000) })) {
    shipped = [...entries.keys()].map((key) => key.split('/')[1]);
    if ([...accepted].every((order) => shipped.includes(order))) break;
  }
  const lostCount = [...accepted].filter((order) => !shipped.includes(order)).length;
  const duplicateCount = shipped.length - new Set(shipped).size;
  const stock = await store.range({ prefix: 'stock/' });
  const soldCount = stock.entries.reduce((sum, { text }) => sum + INITIAL_STOCK - Number(text), 0);
  const reservedCount = (await store.range({ prefix: 'reserved/' })).entries.length;
  const report = `${accepted.size} orders were accepted: ${lostCount} never shipped, ${duplicateCount} shipped twice.
Stock fell by ${soldCount} books, and ${reservedCount} orders have a reservation.`;
  return { isCorrect: lostCount === 0 && duplicateCount === 0 && soldCount === reservedCount, report };
}
