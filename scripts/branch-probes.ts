/**
 * Adds coverage probes to TypeScript source. V8's own coverage does not serve the searches: the simulator rewrites each
 * module before it runs it, and keeps no source map for that step.
 */
import { type ESTree, parseSync, Visitor } from 'rolldown/utils';

/** The global array in which a probe sets its element to 1. Simulated programs can read it by its bare name. */
export const HITS_GLOBAL = '__probeHits';

export interface Probe {
  readonly file: string;
  readonly line: number;
  /** The file, function and condition. It is unique, and stays the same when other functions change. */
  readonly id: string;
  readonly label: string;
  /** False for the entry of a function. */
  readonly isBranch: boolean;
  /** The innermost probe whose code contains this one. */
  readonly parent: Probe | undefined;
}

/** A range of code that runs conditionally. `wrap` returns the text to insert before and after it. */
interface Region extends ESTree.Span {
  readonly label: string;
  readonly wrap: (hit: string) => readonly [string, string];
}

const FUNCTION_ENTRY = 'called';
const wrapStatement: Region['wrap'] = (hit) => [`{${hit};`, '}'];
const wrapExpression: Region['wrap'] = (hit) => [`(${hit},`, ')'];

/** Returns the regions and the named functions of a file, each before those that it contains. */
function findRegions(file: string, source: string) {
  const regions: Region[] = [];
  const functions: (ESTree.Span & { name: string })[] = [];
  const quote = ({ start, end }: ESTree.Span) => source.slice(start, end).replace(/\s+/g, ' ');
  const add = ({ start, end }: ESTree.Span, label: string, wrap: Region['wrap']) =>
    void regions.push({ start, end, label, wrap });
  const addFunction = ({ body }: ESTree.Function | ESTree.ArrowFunctionExpression) => {
    if (body) add(body, FUNCTION_ENTRY, body.type === 'BlockStatement' ? wrapStatement : wrapExpression);
  };
  new Visitor({
    IfStatement({ test, consequent, alternate }) {
      const negation = `unless ${quote(test)}`;
      if (alternate) add(alternate, negation, wrapStatement);
      else add(test, negation, (hit) => ['(', `) || (${hit}, false)`]);
      add(consequent, `if ${quote(test)}`, wrapStatement);
    },
    ConditionalExpression({ test, consequent, alternate }) {
      add(consequent, `if ${quote(test)}`, wrapExpression);
      add(alternate, `unless ${quote(test)}`, wrapExpression);
    },
    LogicalExpression: ({ operator, right }) => add(right, `${operator} ${quote(right)}`, wrapExpression),
    SwitchCase({ test, consequent: [first], end }) {
      if (first) add({ start: first.start, end }, test ? `case ${quote(test)}` : 'default', (hit) => [`${hit};`, '']);
    },
    CatchClause: ({ body }) => add(body, 'catch', wrapStatement),
    ArrowFunctionExpression: addFunction,
    FunctionExpression: addFunction,
    FunctionDeclaration(node) {
      if (node.id) functions.push({ start: node.start, end: node.end, name: node.id.name });
      addFunction(node);
    },
    MethodDefinition: ({ start, end, key }) => void functions.push({ start, end, name: quote(key) }),
  }).visit(parseSync(file, source, { preserveParens: true }).program);
  return { regions: regions.sort((a, b) => a.start - b.start || b.end - a.end), functions };
}

/** Returns the source with probes, and appends them to `probes`. A probe's index there is its index in the hits. */
export function instrument(file: string, source: string, probes: Probe[]): string {
  const { regions, functions } = findRegions(file, source);
  const enclosing: { end: number; suffix: string; probe: Probe }[] = [];
  const countByLabel = new Map<string, number>();
  let output = '';
  let position = 0;
  const insert = (offset: number, text: string) => {
    output += source.slice(position, offset) + text;
    position = offset;
  };
  const closeRegions = (offset: number) => {
    for (let last = enclosing.at(-1); last && last.end <= offset; last = enclosing.at(-1)) {
      insert(last.end, last.suffix);
      enclosing.pop();
    }
  };
  for (const region of regions) {
    const { start, end } = region;
    closeRegions(start);
    const owner = functions.findLast((candidate) => candidate.start <= start && end <= candidate.end);
    const label = `${owner?.name ?? '(anonymous)'}: ${region.label}`;
    countByLabel.set(label, (countByLabel.get(label) ?? 0) + 1);
    const probe = {
      file,
      line: source.slice(0, start).split('\n').length,
      id: `${file} ${label} (${countByLabel.get(label)})`,
      label,
      isBranch: region.label !== FUNCTION_ENTRY,
      parent: enclosing.at(-1)?.probe,
    };
    const [prefix, suffix] = region.wrap(`${HITS_GLOBAL}[${probes.length}]=1`);
    probes.push(probe);
    insert(start, prefix);
    enclosing.push({ end, suffix, probe });
  }
  closeRegions(source.length);
  return output + source.slice(position);
}
