#!/usr/bin/env node
/** Forwards requests to `lin-kv`. With `-- seq-kv` it uses that weaker service, and the checker finds violations. */
import { type Node, serve } from '@polder/testing/maelstrom';

export default function linearizableKeyValue(node: Node): void {
  const service = process.argv[2] ?? 'lin-kv';

  for (const type of ['read', 'write', 'cas']) node.on(type, (body) => node.rpc(service, body));
}

serve(linearizableKeyValue, import.meta);
