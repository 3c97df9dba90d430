import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { operation, sequentialOperations } from '../../../../test/verification/checkers/drawing/operations.ts';
import type { HistoryDrawing } from './history-drawing.ts';
import { drawHtml } from './html.ts';

// The arguments of `operation` are: process, function, value, and the history positions of invocation and completion.
const staleRead = operation(0, 'read', 1, 4, 5);

const DRAWING: HistoryDrawing = {
  operations: [operation(0, 'write', 1, 0, 1), operation(1, 'write', 2, 2, 3), staleRead, operation(1, 'write', 3, 6)],
  timesUs: [0, 10, 20, 30, 40, 50, 60, 70],
  faults: [
    { label: 'partition {1}|{2,3}', fromUs: 5, toUs: 45, members: [1, 2, 3], kind: 'partitioned' },
    { label: 'torn write', fromUs: 25, toUs: 25, members: [2], kind: 'disk' },
  ],
  leaders: [{ member: 1, term: 4, fromUs: 0, toUs: null }],
  violation: {
    operation: staleRead,
    sentence: 'Process 0 read 1 too late.',
    longestOrder: [operation(0, 'write', 1, 0, 1)],
  },
};

const countMatches = (text: string, part: string): number => text.split(part).length - 1;

/** Returns the element and attribute names in a page. Malicious input must not add any. */
function collectMarkupNames(html: string): { elements: string[]; attributes: string[] } {
  const elements = new Set<string>();
  const attributes = new Set<string>();
  for (const [, name, rest] of html.matchAll(/<([a-z!][a-z0-9]*)((?:\s+[a-zA-Z-]+(?:="[^"]*")?)*)\s*\/?>/gi)) {
    elements.add(name ?? '');
    for (const [, attribute] of (rest ?? '').matchAll(/\s([a-zA-Z-]+)(?:="[^"]*")?/g)) attributes.add(attribute ?? '');
  }
  return { elements: [...elements].sort(), attributes: [...attributes].sort() };
}

describe('drawHtml', () => {
  it('has a lane for each process and each member, and a labelled marker for each operation and fault', () => {
    const html = drawHtml(DRAWING);
    for (const lane of ['m1', 'm2', 'm3', 'p0', 'p1']) expect(html).toContain(`>${lane}<`);
    expect(countMatches(html, 'class="operation ')).toBe(4);
    expect(countMatches(html, 'class="span cut"')).toBe(3);
    expect(html).toContain(
      '<title>Process 1: write x 2. Invoked at 20 µs (event 2), returned at 30 µs (event 3).</title>',
    );
    expect(html).toContain('<title>member 2: torn write, at 25 µs.</title>');
    expect(html).toContain('<title>member 1: leads, term 4, from 0 to the end.</title>');
    expect(html).toContain('outcome unknown');
  });

  it('marks the violation, links to it, and lists the longest legal order', () => {
    const html = drawHtml(DRAWING);
    expect(html).toContain('id="operation-4" class="mark bad"');
    expect(countMatches(html, 'class="operation ok bad"')).toBe(1);
    expect(html).toContain('href="#operation-4">Jump to the first error</a>');
    expect(html).toContain('<li><a href="#operation-0">write x 1 ');
    expect(drawHtml({ operations: DRAWING.operations })).not.toContain('Jump to the first error');
  });

  it('gives each label its own row, in time order, even where faults overlap', () => {
    const rows = [...drawHtml(DRAWING).matchAll(/<text class="label" x="\S+" y="(\S+)">([^<]*)</g)];
    expect(rows.map(([, , label]) => label)).toEqual([
      'm1 leads, term 4',
      'p0 write x 1 (number 1 in the legal order)',
      'partition {1}|{2,3}',
      'p1 write x 2',
      'torn write',
      'p0 read x → 1',
      'end of partition {1}|{2,3}',
      'p1 write x 3 ? unknown',
    ]);
    const ys = rows.map(([, y]) => Number(y));
    for (const [i, y] of ys.entries()) expect(y - (ys[i - 1] ?? 0)).toBeGreaterThan(16);
  });

  it('renders the failure report (`story`) and its message diagram', () => {
    const messages = [{ from: 1, to: 2, sentUs: 0, receivedUs: 9, label: 'vote?' }];
    const diagram = { members: [1, 2], messages, changes: [] };
    const story = {
      title: 'Two leaders',
      sentence: 'Both lead.',
      moments: [{ atUs: 1_500, text: 'm1 leads.' }],
      diagram,
    };
    const html = drawHtml({ operations: [], story });
    for (const part of ['<h1>Two leaders<', '>Both lead.<', '<th>1.5 ms</th><td>m1 leads.<', '>vote? (9 µs)<'])
      expect(html).toContain(part);
  });

  it('is a single file that loads nothing else', () => {
    const html = drawHtml(DRAWING);
    expect(html).not.toMatch(/<script|src=|href="(?!#)|@import|url\((?!#)/);
    expect(html).toContain(`content="default-src 'none'; style-src 'unsafe-inline'"`);
  });

  it('shows malicious keys, values, labels and sentences as text', () => {
    const maliciousText = `</title><script>alert(1)</script>"'><img src=x onerror='alert(2)'>&amp;`;
    const operations = ['__proto__', 'constructor', maliciousText].map((key, i) =>
      operation(i, i === 0 ? maliciousText : 'write', maliciousText, 2 * i, 2 * i + 1, { key }),
    );
    const html = drawHtml({
      operations,
      timesUs: [0, 1, 2, 3, 4, 5],
      faults: [{ label: maliciousText, fromUs: 1, toUs: null, members: [1], kind: 'other' }],
      violation: { operation: operations[0] ?? staleRead, sentence: maliciousText, longestOrder: operations },
      notes: [maliciousText],
    });
    expect(html).not.toContain('<img');
    expect(html).not.toContain('<script');
    expect(html).toContain('&lt;script&gt;');
    expect(html).toContain('__proto__');
    const attributeInjection = operation(0, 'write', 1, 0, 1, { key: `" onfocus="alert(3)` });
    expect(drawHtml({ operations: [attributeInjection] })).not.toContain('" onfocus=');
    const { elements, attributes } = collectMarkupNames(html);
    expect(elements.filter((name) => !collectMarkupNames(drawHtml(DRAWING)).elements.includes(name))).toEqual([]);
    expect(attributes.filter((name) => !collectMarkupNames(drawHtml(DRAWING)).attributes.includes(name))).toEqual([]);
  });

  it('stays well formed whatever the keys and values are', async () => {
    const allowedMarkup = collectMarkupNames(drawHtml({ ...DRAWING, notes: ['a note'] }));
    const specialCharacters = fc.string({
      unit: fc.constantFrom('<', '>', '"', "'", '&', '/', ' ', 'g', '=', '\u202e', '`', '\n'),
    });
    await fc.assert(
      fc.property(fc.array(fc.tuple(specialCharacters, specialCharacters), { minLength: 1, maxLength: 6 }), (pairs) => {
        const operations = sequentialOperations(pairs.length, (i) => ({
          key: pairs[i]?.[0] ?? '',
          value: pairs[i]?.[1],
        }));
        const html = drawHtml({ operations, notes: [pairs[0]?.[0] ?? ''] });
        const { elements, attributes } = collectMarkupNames(html);
        for (const name of elements) expect(allowedMarkup.elements).toContain(name);
        for (const name of attributes) expect(allowedMarkup.attributes).toContain(name);
        for (const name of ['g', 'title', 'text', 'svg', 'p', 'span']) {
          expect(countMatches(html, `</${name}>`), name).toBe(
            (html.match(new RegExp(`<${name}[ >]`, 'g')) ?? []).length,
          );
        }
      }),
      { numRuns: 60 },
    );
  });

  it('omits the least relevant operations of a long history, and says how many it drew', () => {
    const operations = [...sequentialOperations(1_000, () => ({})), operation(0, 'read', 3, 2_000, 2_001)];
    const violation = { operation: operation(0, 'read', 3, 2_000, 2_001), sentence: 'Too late.' };
    const html = drawHtml({ operations, violation });
    expect(html).toContain('1001 operations');
    expect(html).toContain('The 300 most relevant are drawn.');
    expect(countMatches(html, 'class="operation ')).toBe(300);
    expect(html).toContain('id="operation-2000"');
  });

  it('produces identical output for the same drawing', () => {
    expect(drawHtml(structuredClone(DRAWING))).toBe(drawHtml(DRAWING));
  });

  it('draws a history without operations', () => {
    expect(drawHtml({ operations: [] })).toContain('0 operations');
  });
});
