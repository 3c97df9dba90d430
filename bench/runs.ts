/** Combines the Markdown output of several runs of one benchmark. */

/** Returns the first output, with each figure of its tables replaced by the median and the range of all outputs. */
export function combineRuns(outputs: readonly string[]): string {
  const runs = outputs.map((output) => output.split('\n').filter((line) => line.startsWith('|')));
  let rowIndex = 0;
  return (outputs[0] ?? '').replace(/^\|.*$/gm, (line) => {
    const rows = runs.map((lines) => lines[rowIndex]?.split('|') ?? []);
    rowIndex++;
    return line
      .split('|')
      .map((_, column) => combineCells(rows.map((cells) => cells[column] ?? '')))
      .join('|');
  });
}

function combineCells(cells: readonly string[]): string {
  if (new Set(cells).size === 1) return cells[0] as string;
  // A cell may have the range of its own rounds, which the range of the runs replaces.
  const figures = cells.map((cell) => cell.replace(/\(.*\)/, '').trim());
  const parse = (figure: string): number => Number.parseFloat(figure.replaceAll(',', ''));
  if (figures.map(parse).some(Number.isNaN)) return cells.join('/');
  figures.sort((a, b) => parse(a) - parse(b));
  return ` ${figures[Math.floor(figures.length / 2)]} (${figures[0]}–${figures.at(-1)}) `;
}
