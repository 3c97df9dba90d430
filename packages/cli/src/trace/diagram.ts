import { writeFileSync } from 'node:fs';
import { spaceTimeSvg, spaceTimeText } from '@polder/core/clocks/internal';
import type { Terminal } from '../terminal.ts';
import { readLog, type TraceOptions } from './trace-file.ts';

export interface DiagramOptions extends TraceOptions {
  readonly limit: number;
  readonly text?: boolean;
  readonly output?: string;
}

/**
 * Draws a space-time diagram. With `--output`, writes SVG to that file. Otherwise prints text if `--text` is set or
 * stdout is piped. In all other cases, writes `<path>.svg`.
 */
export function traceDiagram(path: string, options: DiagramOptions, terminal: Terminal, isTty: boolean): void {
  const log = readLog(path, options);
  if (options.output === undefined && (options.text === true || !isTty)) {
    terminal.data(spaceTimeText(log, options.limit));
    return;
  }
  const output = options.output ?? `${path}.svg`;
  writeFileSync(output, spaceTimeSvg(log, options.limit));
  terminal.progress(`Wrote ${output}. To print text instead, use --text.`);
}
