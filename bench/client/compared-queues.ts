/** A queue under test: either Polder's on three members, or BullMQ on one Redis server. */
import { Cluster } from '../kv/cluster.ts';
import type { QueueCommands, QueueSubject } from './commands.ts';
import { Redis } from './redis.ts';
import { SubjectProcess } from './subject.ts';

export interface QueueUnderTest {
  readonly subject: QueueSubject;
  readonly servers: Cluster | Redis;
  readonly client: SubjectProcess<QueueCommands>;
}

export async function startPolderQueue(checkout?: string): Promise<QueueUnderTest> {
  const servers = await Cluster.start({ name: 'polder', members: 3, checkout });
  const endpoints = servers.members.map(({ address }) => address).join();
  return { subject: 'polder', servers, client: await SubjectProcess.startQueue('polder', endpoints, checkout) };
}

/** Starts the queues under test. Polder's queue comes first in the result. */
export async function startComparedQueues(hasRedis: boolean): Promise<QueueUnderTest[]> {
  const queues = [await startPolderQueue()];
  if (hasRedis) {
    const servers = await Redis.start();
    queues.push({
      subject: 'bullmq',
      servers,
      client: await SubjectProcess.startQueue('bullmq', servers.endpoint),
    });
  }
  return queues;
}

export async function stopComparedQueues(queues: readonly QueueUnderTest[]): Promise<void> {
  for (const { client, servers } of queues) await client.stop().then(() => servers.stop());
}
