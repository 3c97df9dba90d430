import { readFileSync } from 'node:fs';
import type { SpanRecord } from './tracing.ts';

/** Returns the spans of an order's last attempt as a tree, with one line for each span. */
export function formatTrace(spanFile: string, order: string | undefined): string {
  const lines = readFileSync(spanFile, 'utf8').split('\n').slice(0, -1);
  const spans = lines.map((line) => JSON.parse(line) as SpanRecord).toSorted((a, b) => a.startMs - b.startMs);
  const format = ({ id, label, durationMs }: SpanRecord, indent: string): string[] => [
    `${indent}${label} (${durationMs.toFixed(1)} ms)`,
    ...spans.filter(({ parent }) => parent === id).flatMap((child) => format(child, `${indent}  `)),
  ];
  const root = spans.findLast((span) => span.order === order && span.parent === undefined);
  return root === undefined ? '  none was recorded' : format(root, '  ').join('\n');
}
