/** The queues under comparison: Polder's on three members, and BullMQ on one Redis. */
import { Cluster } from '../kv/cluster.ts';
import type { QueueOrders, QueueSubject } from './orders.ts';
import { Redis } from './redis.ts';
import { SubjectProcess } from './subject.ts';

export interface Contender {
  readonly subject: QueueSubject;
  readonly servers: Cluster | Redis;
  readonly client: SubjectProcess<QueueOrders>;
}

/** Starts the queues. Polder is the first in the result. */
export async function startContenders(hasRedis: boolean): Promise<Contender[]> {
  const cluster = await Cluster.start({ name: 'polder', members: 3 });
  const endpoints = cluster.members.map(({ address }) => address).join();
  const contenders: Contender[] = [
    { subject: 'polder', servers: cluster, client: await SubjectProcess.startQueue('polder', endpoints) },
  ];
  if (hasRedis) {
    const servers = await Redis.start();
    contenders.push({
      subject: 'bullmq',
      servers,
      client: await SubjectProcess.startQueue('bullmq', servers.endpoint),
    });
  }
  return contenders;
}

export async function stopContenders(contenders: readonly Contender[]): Promise<void> {
  for (const { client, servers } of contenders) await client.stop().then(() => servers.stop());
}
