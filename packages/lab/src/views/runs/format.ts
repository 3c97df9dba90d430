/** Short labels for operations. Non-printable characters from files are never shown raw. */
import type { Operation } from '@polder/core/checkers';
import { printableText } from '@polder/core/clocks/internal';

export { printableText };

export type OperationSummary = Pick<Operation, 'f' | 'key' | 'value' | 'outcome'>;

const MAX_LENGTH = 60;

/** Formats an operation, such as `write x = 1`, `read x → 1` or `swap x 1 → 2`. */
export function formatOperation({ f, key, value, outcome }: OperationSummary): string {
  if (f === 'txn') return formatValue(value);
  const keySuffix = key === '' ? '' : ` ${printableText(key)}`;
  const name = printableText(f);
  if (f === 'cas' && Array.isArray(value))
    return `swap${keySuffix} ${formatValue(value[0])} → ${formatValue(value[1])}`;
  if (f === 'read' || f === 'dequeue')
    return outcome === 'ok' ? `${name}${keySuffix} → ${formatValue(value)}` : name + keySuffix;
  if (value === null || value === undefined) return name + keySuffix;
  return key === '' ? `${name} ${formatValue(value)}` : `${name}${keySuffix} = ${formatValue(value)}`;
}

export function formatValue(value: unknown): string {
  if (value === null || value === undefined) return 'nothing';
  const text = typeof value === 'string' && /^[\w.-]+$/.test(value) ? value : (JSON.stringify(value) ?? '');
  return truncate(printableText(text));
}

export function truncate(text: string, maxLength = MAX_LENGTH): string {
  return text.length <= maxLength ? text : `${text.slice(0, maxLength - 1)}…`;
}
