import { EventLog, type EventRanges, EventRecorder, type LoggedEvent } from '@polder/core/clocks';

const events: LoggedEvent[] = [];
const sink = (event: LoggedEvent) => events.push(event);
const shop = new EventRecorder({ process: 'shop', sink });
const stock = new EventRecorder({ process: 'stock', sink });

shop.local('take order');
const request = shop.send('ask for item');
stock.local('count shelves');
const reservation = stock.receive(request.clock, 'reserve item');
shop.local('email customer');
const response = stock.send('confirm');
shop.receive(response.clock, 'ship order');

const log = EventLog.from(events);
const describe = (ranges: EventRanges) => [...ranges.events()].map((id) => log.event(id).text).join(', ');
console.log(`event:      ${reservation.text} ${reservation.clock}`);
console.log(`past:       ${describe(log.past(reservation))}`);
console.log(`concurrent: ${describe(log.concurrent(reservation))}`);
console.log(`future:     ${describe(log.future(reservation))}`);
