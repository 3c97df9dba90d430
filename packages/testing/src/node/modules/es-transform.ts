/**
 * Rewrites an ES module as a generator function, which can run any number of times. The first `next()` call hoists the
 * module's declarations, and the second runs its body.
 *
 * Imports become local variables. The module reports each assignment to an exported name, and the linker (es-module.ts)
 * copies the value to the importers. An assignment to a variable that shadows an export is reported too. That is
 * harmless, so no scope analysis is needed.
 */
import {
  applyEdits,
  child,
  children,
  DynamicImportScanner,
  type Edit,
  getName,
  insert,
  overwrite,
  type SyntaxNode,
  walk,
} from './syntax.ts';

/** A reference to another module's export. A null name means its namespace object. */
export interface Reference {
  readonly specifier: string;
  readonly name: string | null;
}

/** What the linker needs to know of a module, as in ECMAScript's Source Text Module Record. */
export interface ModuleRecord {
  /** The specifiers of static imports, in the order of evaluation. */
  readonly requests: readonly string[];
  /** The imported bindings. The `write` callback of `ModuleHooks.link` takes an index into this array. */
  readonly imports: readonly Reference[];
  /**
   * Maps each exported name to a `Reference` if it is a re-export, and otherwise to an index for the `read` callback of
   * `ModuleHooks.link`.
   */
  readonly exports: ReadonlyMap<string, Reference | number>;
  readonly starExports: readonly string[];
  /** The indexes of exported function declarations, which have a value before the body runs. */
  readonly hoistedExports: ReadonlySet<number>;
  readonly hasTopLevelAwait: boolean;
}

/** The hooks that the generated code calls, through the variable `__es`. */
export interface ModuleHooks {
  readonly meta: object;
  link(read: (index: number) => unknown, write: (index: number, value: unknown) => void): void;
  /** Reports an assignment to an exported variable, and returns `result`. */
  onExportChanged<T>(index: number, result?: T): T | undefined;
}

export interface TransformResult {
  readonly record: ModuleRecord;
  /** The generated prologue that precedes the module's code. It is a single line, to preserve line numbers. */
  readonly prologue: string;
  readonly body: string;
  readonly dynamicImports: readonly string[];
}

const DEFAULT_LOCAL = '__dflt';
const FUNCTION_OR_CLASS_TYPE = /^(?:Arrow)?(?:Function|Class)(?:Declaration|Expression)$/;

export function transformModule(code: string, tree: SyntaxNode): TransformResult {
  return new ModuleTransform(code).run(tree);
}

class ModuleTransform {
  readonly #code: string;
  readonly #edits: Edit[] = [];
  readonly #requests = new Set<string>();
  /** The imports, by local name. */
  readonly #imports = new Map<string, Reference>();
  /** Maps each exported name to its local name, or to a `Reference` if it is a re-export. */
  readonly #exports = new Map<string, Reference | string>();
  readonly #starExports: string[] = [];
  readonly #exportIndexByLocal = new Map<string, number>();
  #hasTopLevelAwait = false;

  constructor(code: string) {
    this.#code = code;
  }

  run(tree: SyntaxNode): TransformResult {
    const statements = children(tree, 'body');
    for (const statement of statements) this.#readStatement(statement);
    const exports = new Map([...this.#exports].map(([name, target]) => [name, this.#resolveBinding(target)]));
    const importScanner = new DynamicImportScanner(this.#code);
    // At the same offset, an edit that closes an expression must be applied before a statement-level edit.
    const statementEdits = this.#edits.splice(0);
    walk(tree, (node, isInFunction) => {
      importScanner.visit(node);
      this.#visit(node, isInFunction);
    });
    const edits = [...this.#edits, ...importScanner.edits, ...statementEdits];
    const hoistedExports = new Set<number>();
    for (const statement of statements) {
      const declaration = child(statement, 'declaration') ?? statement;
      const isDefault = statement.type === 'ExportDefaultDeclaration' && !isNamedDeclaration(declaration);
      for (const index of this.#getExportIndexes(isDefault ? [DEFAULT_LOCAL] : declaredNames(declaration))) {
        if (declaration.type === 'FunctionDeclaration' && !isDefault) hoistedExports.add(index);
        else edits.push(insert(statement.end, `;__es.onExportChanged(${index});`));
      }
    }
    const record: ModuleRecord = {
      requests: [...this.#requests],
      imports: [...this.#imports.values()],
      exports,
      starExports: this.#starExports,
      hoistedExports,
      hasTopLevelAwait: this.#hasTopLevelAwait,
    };
    return {
      record,
      prologue: this.#buildPrologue(),
      body: applyEdits(this.#code, edits),
      dynamicImports: importScanner.specifiers,
    };
  }

  #buildPrologue(): string {
    const importedNames = [...this.#imports.keys()];
    const reads = [...this.#exportIndexByLocal].map(([local, index]) => `case ${index}: return ${local};`);
    const writes = importedNames.map((local, index) => `case ${index}: ${local} = __v; break;`);
    return [
      `${this.#hasTopLevelAwait ? 'async ' : ''}function* () { 'use strict';`,
      ...importedNames.map((local) => `var ${local};`),
      `__es.link((__i) => { switch (__i) { ${reads.join(' ')} } },`,
      `(__i, __v) => { switch (__i) { ${writes.join(' ')} } }); yield;`,
    ].join(' ');
  }

  #resolveBinding(target: Reference | string): Reference | number {
    if (typeof target !== 'string') return target;
    const binding = this.#imports.get(target) ?? this.#exportIndexByLocal.get(target) ?? this.#exportIndexByLocal.size;
    if (typeof binding === 'number') this.#exportIndexByLocal.set(target, binding);
    return binding;
  }

  #getExportIndexes(names: readonly string[]): number[] {
    return names.flatMap((name) => this.#exportIndexByLocal.get(name) ?? []);
  }

  #readStatement(statement: SyntaxNode): void {
    if (!/^(?:Import|Export\w+)Declaration$/.test(statement.type)) return;
    const declaration = child(statement, 'declaration');
    if (declaration !== null) return this.#readDeclaration(statement, declaration);
    this.#edits.push(overwrite(this.#code, statement.start, statement.end, ';'));
    const specifier = statement['source'] ? getName(child(statement, 'source')) : null;
    if (specifier !== null) this.#requests.add(specifier);
    for (const each of children(statement, 'specifiers')) {
      const local = getName(child(each, 'local'));
      if (each.type === 'ExportSpecifier') {
        this.#exports.set(getName(child(each, 'exported')), specifier === null ? local : { specifier, name: local });
      } else this.#imports.set(local, { specifier: String(specifier), name: importedName(each) });
    }
    if (statement.type !== 'ExportAllDeclaration' || specifier === null) return;
    if (statement['exported']) this.#exports.set(getName(child(statement, 'exported')), { specifier, name: null });
    else this.#starExports.push(specifier);
  }

  #readDeclaration(statement: SyntaxNode, declaration: SyntaxNode): void {
    const isDefault = statement.type === 'ExportDefaultDeclaration';
    if (!isDefault || isNamedDeclaration(declaration)) {
      for (const name of declaredNames(declaration)) this.#exports.set(isDefault ? 'default' : name, name);
      this.#edits.push(overwrite(this.#code, statement.start, declaration.start, ';'));
      return;
    }
    this.#exports.set('default', DEFAULT_LOCAL);
    // An anonymous function or class must get the name `default`, so define it as a property of that name.
    const [prefix, suffix] = FUNCTION_OR_CLASS_TYPE.test(declaration.type) ? ['{default:', '}.default'] : ['', ''];
    this.#edits.push(overwrite(this.#code, statement.start, declaration.start, `;let ${DEFAULT_LOCAL}=${prefix}`));
    this.#edits.push(insert(declaration.end, suffix));
  }

  #visit(node: SyntaxNode, isInFunction: boolean): void {
    const { type, start, end } = node;
    if (type === 'MetaProperty' && getName(child(node, 'meta')) === 'import') {
      this.#edits.push(overwrite(this.#code, start, end, '__es.meta'));
    }
    const isAwait = type === 'AwaitExpression' || node['await'] === true || node['kind'] === 'await using';
    if (isAwait && !isInFunction) this.#hasTopLevelAwait = true;
    if (type !== 'AssignmentExpression' && type !== 'UpdateExpression') return;
    for (const index of this.#getExportIndexes(boundNames(child(node, 'left') ?? child(node, 'argument')))) {
      // If the next line starts with a bracket, add a semicolon so that the line is not parsed as a continuation of the
      // inserted call.
      const needsSemicolon = /^\s*[([`]/.test(this.#code.slice(end, end + 200));
      this.#edits.push(insert(start, `__es.onExportChanged(${index}, `));
      this.#edits.unshift(insert(end, needsSemicolon ? ');' : ')'));
    }
  }
}

function importedName(specifier: SyntaxNode): string | null {
  if (specifier.type === 'ImportNamespaceSpecifier') return null;
  return specifier.type === 'ImportDefaultSpecifier' ? 'default' : getName(child(specifier, 'imported'));
}

function isNamedDeclaration(node: SyntaxNode): boolean {
  return node.type.endsWith('Declaration') && child(node, 'id') !== null;
}

function declaredNames(statement: SyntaxNode): string[] {
  if (isNamedDeclaration(statement)) return boundNames(child(statement, 'id'));
  return children(statement, 'declarations').flatMap((declarator) => boundNames(child(declarator, 'id')));
}

/** Returns the variables in a binding or assignment pattern. */
function boundNames(pattern: SyntaxNode | null): string[] {
  switch (pattern?.type) {
    case 'Identifier':
      return [getName(pattern)];
    case 'ArrayPattern':
      return children(pattern, 'elements').flatMap(boundNames);
    case 'ObjectPattern':
      return children(pattern, 'properties').flatMap((each) => boundNames(child(each, 'value') ?? each));
    case 'AssignmentPattern':
      return boundNames(child(pattern, 'left'));
    case 'RestElement':
      return boundNames(child(pattern, 'argument'));
    default:
      return [];
  }
}
