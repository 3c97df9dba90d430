import { canonicalJson } from '../protocol.ts';
import { type Findings, isPresent, type Operation, readField, toFindings, type Workload } from './workload.ts';

export function uniqueIdsWorkload(): Workload {
  return {
    createSession: (call) => ({
      perform: async () => readField(await call({ type: 'generate' }), 'id', isPresent, 'any value'),
    }),
    nextInvocation: () => ({ f: 'generate', value: null }),
    check: checkUniqueIds,
  };
}

export function checkUniqueIds(history: readonly Operation[]): Findings {
  const acknowledged = history.filter((operation) => operation.outcome === 'ok');
  const nodesById = new Map<string, string[]>();
  for (const { result, node } of acknowledged) {
    const id = canonicalJson(result);
    const nodes = nodesById.get(id);
    if (nodes === undefined) nodesById.set(id, [node]);
    else nodes.push(node);
  }
  const duplicated = [...nodesById].filter(([, nodes]) => nodes.length > 1);
  const violations = duplicated
    .slice(0, 3)
    .map(([id, nodes]) => `the id ${id} was generated ${nodes.length} times, by ${[...new Set(nodes)].join(', ')}`);
  const stats = {
    attempted: history.length,
    acknowledged: acknowledged.length,
    duplicated: duplicated.length,
  };
  return toFindings(violations, [], stats);
}
