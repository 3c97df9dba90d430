/** Publishes messages, and briefly subscribes to them on request. The process must not crash. */
import { setTimeout as sleep } from 'node:timers/promises';
import { randomBelow, serve, subject } from './service.mjs';

const connect = async () => {
  const client = subject.createClient({ url: 'redis://redis' }).on('error', (error) => console.error(error.message));
  await client.connect();
  return client;
};
const publisher = await connect();

serve({
  publish: (id) => publisher.publish('news', String(id)),
  async listen() {
    const subscriber = await connect();
    await subscriber.subscribe('news', () => {});
    await sleep(randomBelow(50));
    await subscriber.unsubscribe('news');
    await subscriber.disconnect();
  },
});
