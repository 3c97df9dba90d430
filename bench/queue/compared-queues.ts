/** A queue under test: either Polder's, or BullMQ on one Redis server. */
import { Cluster } from '../kv/cluster.ts';
import { Redis } from './redis.ts';
import { SubjectProcess } from './subject.ts';

export interface QueueUnderTest {
  readonly servers: Cluster | Redis;
  readonly client: SubjectProcess;
}

async function startPolderQueue(members: number, checkout?: string): Promise<QueueUnderTest> {
  const servers = await Cluster.start({ name: 'polder', members, checkout });
  const endpoints = servers.members.map(({ address }) => address).join();
  return { servers, client: await SubjectProcess.startQueue('polder', endpoints, checkout) };
}

/** Starts the queues under test. This checkout's queue comes first, and then the checkout `against`, or else BullMQ. */
export async function startComparedQueues(
  against: string | null,
  hasRedis: boolean,
  members = 3,
): Promise<QueueUnderTest[]> {
  const queues = [await startPolderQueue(members)];
  if (against !== null) {
    queues.push(await startPolderQueue(members, against));
  } else if (hasRedis) {
    const servers = await Redis.start();
    queues.push({
      servers,
      client: await SubjectProcess.startQueue('bullmq', servers.endpoint),
    });
  }
  return queues;
}

export async function stopComparedQueues(queues: readonly QueueUnderTest[]): Promise<void> {
  for (const { client, servers } of queues) await client.stop().then(() => servers.stop());
}
