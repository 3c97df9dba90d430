import { checkArgument, listOf, WELL_FORMED_STRING } from '../base/arguments.ts';
import { OperationError } from '../base/errors.ts';

/**
 * Joins the `metrics()` of several members into one page. Prometheus' text format wants each metric declared once, with
 * all its series. Throws `InvalidRequest` if two series are the same, because their members have no distinct `labels`.
 *
 * @param pages The results of `metrics({ labels })`.
 */
export function joinMetrics(pages: readonly string[]): string {
  const usage = "joinMetrics([a.metrics({ labels: { cluster: 'a' } }), b.metrics({ labels: { cluster: 'b' } })])";
  checkArgument(listOf(WELL_FORMED_STRING), pages, 'pages', usage);
  /** By metric, its lines by what precedes their values. */
  const families = new Map<string, Map<string, string>>();
  let family = new Map<string, string>();
  for (const line of pages.flatMap((page) => page.split('\n')).filter(Boolean)) {
    const [declaration, name = ''] = /^# (?:HELP|TYPE) (\S+)/.exec(line) ?? [];
    if (declaration !== undefined) family = families.getOrInsert(name, new Map());
    const key = declaration ?? line.slice(0, line.lastIndexOf(' '));
    if (!family.has(key)) family.set(key, line);
    else if (declaration === undefined)
      throw new OperationError('InvalidRequest', 'notApplied', `Two pages have the series ${key}. Usage: ${usage}`);
  }
  return [...families.values()].flatMap((lines) => [...lines.values()].map((line) => `${line}\n`)).join('');
}
