#!/usr/bin/env node
/** A grow-only set. Each node periodically sends all its elements to its peers. The order of merges does not matter. */
import { type Node, serve } from '@polder/testing/maelstrom';

const INTERVAL_MS = 200;

export default function growOnlySet(node: Node): void {
  const elements = new Set<unknown>();

  node
    .on('init', () => {
      setInterval(() => {
        for (const peer of node.peers) node.send(peer, { type: 'merge', elements: [...elements] });
      }, INTERVAL_MS);
      return {};
    })
    .on('add', ({ element }) => {
      elements.add(element);
      return {};
    })
    .on('merge', (body) => {
      for (const element of body['elements']) elements.add(element);
      return {};
    })
    .on('read', () => ({ value: [...elements] }));
}

serve(growOnlySet, import.meta);
