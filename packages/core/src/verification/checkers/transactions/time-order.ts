import type { DigraphBuilder } from '../graph/digraph.ts';
import { LABELS } from './dependencies.ts';
import type { Transaction } from './model.ts';

/**
 * Adds real-time edges, from each transaction to those that began after it ended. The edges go through a chain of
 * auxiliary nodes (junctions), so their number is linear in the number of events. A transaction of unknown outcome
 * never ends, so nothing comes after it (rule D6 in zoo/README.md).
 */
export function addRealtimeOrder(builder: DigraphBuilder, transactions: readonly Transaction[]): void {
  const events: { time: number; node: number; isCompletion: boolean }[] = [];
  for (const { id, outcome, operation } of transactions) {
    if (outcome === 'fail') continue;
    events.push({ time: operation.invokedAt, node: id, isCompletion: false });
    if (outcome === 'ok') events.push({ time: operation.completedAt, node: id, isCompletion: true });
  }
  // On equal times, invocations sort before completions. A transaction that begins exactly when another ends is treated
  // as concurrent with it.
  events.sort((a, b) => a.time - b.time || Number(a.isCompletion) - Number(b.isCompletion));
  let junction = -1;
  let needsNewJunction = true;
  for (const { node, isCompletion } of events) {
    if (!isCompletion) {
      if (junction >= 0) builder.addEdge(junction, node, LABELS.realtime);
      needsNewJunction = true;
      continue;
    }
    if (needsNewJunction) {
      const next = builder.addJunction();
      if (junction >= 0) builder.addEdge(junction, next, LABELS.realtime);
      junction = next;
      needsNewJunction = false;
    }
    builder.addEdge(node, junction, LABELS.realtime);
  }
}

/** Adds the order in which each process ran its own transactions. */
export function addProcessOrder(builder: DigraphBuilder, transactions: readonly Transaction[]): void {
  const lastByProcess = new Map<number, Transaction>();
  for (const transaction of transactions) {
    if (transaction.outcome === 'fail') continue;
    const { process } = transaction.operation;
    const previous = lastByProcess.get(process);
    if (previous !== undefined) builder.addEdge(previous.id, transaction.id, LABELS.process);
    if (transaction.outcome === 'ok') lastByProcess.set(process, transaction);
  }
}
