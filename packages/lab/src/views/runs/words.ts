/** Short texts for operations. Text from files never contains characters that do not show. */
import type { Operation } from '@polder/core/checkers';
import { printableText } from '@polder/core/clocks';

export { printableText };

export type Deed = Pick<Operation, 'f' | 'key' | 'value' | 'outcome'>;

const LONGEST = 60;

/** For example `write x = 1`, `read x → 1` or `x: 1 → 2`. */
export function deedText({ f, key, value, outcome }: Deed): string {
  if (f === 'txn') return valueText(value);
  const object = key === '' ? '' : ` ${printableText(key)}`;
  const name = printableText(f);
  if (f === 'cas' && Array.isArray(value)) return `swap${object} ${valueText(value[0])} → ${valueText(value[1])}`;
  if (f === 'read' || f === 'dequeue')
    return outcome === 'ok' ? `${name}${object} → ${valueText(value)}` : name + object;
  if (value === null || value === undefined) return name + object;
  return key === '' ? `${name} ${valueText(value)}` : `${name}${object} = ${valueText(value)}`;
}

export function valueText(value: unknown): string {
  if (value === null || value === undefined) return 'nothing';
  const text = typeof value === 'string' && /^[\w.-]+$/.test(value) ? value : (JSON.stringify(value) ?? '');
  return shortened(printableText(text));
}

export function shortened(text: string, longest = LONGEST): string {
  return text.length <= longest ? text : `${text.slice(0, longest - 1)}…`;
}

export function plural(count: number, noun: string): string {
  return `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`;
}
