import { EventLog, type EventRanges, EventRecorder, inCausalOrder, type LoggedEvent } from '@polder/core/clocks';

const events: LoggedEvent[] = [];
const sink = (event: LoggedEvent) => events.push(event);
const shop = new EventRecorder({ process: 'shop', sink });
const stock = new EventRecorder({ process: 'stock', sink });

shop.local('take order', { data: { order: 17 } });
const request = shop.send('ask for item', { data: { item: 'clogs' } });
stock.local('count shelves');
const reservation = stock.receive(request.clock, 'reserve item');
shop.local('email customer');
const response = stock.send('confirm');
shop.receive(response.clock, 'ship order');

const log = EventLog.from(events);

function print(title: string, found: EventRanges) {
  console.log(title);
  for (const id of inCausalOrder(log, found)) {
    const { process, text, data } = log.event(id);
    console.log(`  ${process}: ${text}`);
    if (data !== undefined) console.log(`    ${JSON.stringify(data)}`);
  }
}

print('before the reservation', log.past(reservation));
print('concurrent with it', log.concurrent(reservation));
print('after it', log.future(reservation));
