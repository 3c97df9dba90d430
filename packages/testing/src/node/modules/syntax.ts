/** Helpers that read syntax trees, and edit source code while preserving line numbers. */

/** An ESTree node. Its other fields depend on its type. */
export interface SyntaxNode {
  readonly type: string;
  readonly start: number;
  readonly end: number;
  readonly [field: string]: unknown;
}

export interface Edit {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

/** The name that replaces `import` in `import()`. It has the same length, to preserve column numbers. */
export const IMPORT_ALIAS = '__load';
const DYNAMIC_IMPORT = /\bimport(?=\s*\()/g;

export function child(node: SyntaxNode, field: string): SyntaxNode | null {
  return (node[field] ?? null) as SyntaxNode | null;
}

export function children(node: SyntaxNode, field: string): readonly SyntaxNode[] {
  return (node[field] ?? []) as SyntaxNode[];
}

/** Returns the name of an identifier, or the value of a string literal. */
export function getName(node: SyntaxNode | null): string {
  return String(node?.['name'] ?? node?.['value']);
}

/** Visits each node before its children. */
export function walk(root: SyntaxNode, visit: (node: SyntaxNode, isInFunction: boolean) => void): void {
  const [topLevelStack, functionStack]: [unknown[], unknown[]] = [[root], []];
  for (const stack of [topLevelStack, functionStack]) {
    while (stack.length > 0) {
      const value = stack.pop();
      if (typeof value !== 'object' || value === null) continue;
      const { type = '' } = value as Partial<SyntaxNode>;
      if (type !== '') visit(value as SyntaxNode, stack === functionStack);
      const target = type.includes('Function') ? functionStack : stack;
      for (const field of Object.values(value)) if (typeof field === 'object') target.push(field);
    }
  }
}

export function insert(position: number, text: string): Edit {
  return { start: position, end: position, text };
}

/** Overwrites a range with `text` and spaces, and keeps its line breaks. */
export function overwrite(code: string, start: number, end: number, text = ''): Edit {
  const blank = code.slice(start, end).replace(/[^\r\n]/g, ' ');
  return { start, end, text: text + blank.replace(new RegExp(`^ {0,${text.length}}`), '') };
}

/** Applies edits that do not overlap. Insertions at one position keep their order. */
export function applyEdits(code: string, edits: readonly Edit[]): string {
  let [result, position] = ['', 0];
  for (const { start, end, text } of edits.toSorted((a, b) => a.start - b.start || a.end - b.end)) {
    result += code.slice(position, start) + text;
    position = end;
  }
  return result + code.slice(position);
}

/**
 * Finds `import()` calls. Collects their literal specifiers, and the edits that redirect the calls to the simulator's
 * loader.
 */
export class DynamicImportScanner {
  readonly edits: Edit[] = [];
  readonly specifiers: string[] = [];
  readonly #code: string;

  constructor(code: string) {
    this.#code = code;
  }

  visit(node: SyntaxNode): void {
    if (node.type === 'ImportExpression') {
      this.#replaceImportKeyword(node.start);
      const { value, quasis } = Object(node['source']);
      const specifier = quasis?.length === 1 ? quasis[0].value.cooked : value;
      if (typeof specifier === 'string') this.specifiers.push(specifier);
    }
    if (node.type === 'CallExpression' || node.type === 'NewExpression') this.#visitCall(node);
  }

  /**
   * Rewrites `import()` inside a string passed to `Function` or `eval`. TypeORM and pino use this trick to hide the
   * call from compilers.
   */
  #visitCall(call: SyntaxNode): void {
    const callee = child(call, 'callee');
    const source = children(call, 'arguments').at(-1);
    if (callee === null || !['Function', 'eval'].includes(getName(callee)) || !source?.type.endsWith('Literal')) return;
    const matches = [...this.#code.slice(source.start, source.end).matchAll(DYNAMIC_IMPORT)];
    for (const { index } of matches) this.#replaceImportKeyword(source.start + index);
    if (matches.length > 0 && getName(callee) === 'Function') this.edits.push(insert(callee.start, `${IMPORT_ALIAS}.`));
  }

  #replaceImportKeyword(start: number): void {
    this.edits.push({ start, end: start + IMPORT_ALIAS.length, text: IMPORT_ALIAS });
  }
}
