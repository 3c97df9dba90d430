#!/usr/bin/env node
/** Challenge 2: unique IDs without messages between nodes. An ID is the node's name followed by a counter. */
import { type Node, serve } from '@polder/testing/maelstrom';

export default function uniqueIds(node: Node): void {
  let count = 0;
  node.on('generate', () => ({ id: `${node.id}-${++count}` }));
}

serve(uniqueIds, import.meta);
