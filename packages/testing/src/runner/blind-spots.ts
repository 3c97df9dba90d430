/** Adds source lines to the notes on what a campaign could not try. */
import { relative } from 'node:path';
import { type ProtocolTypes, Run, type Spec } from '@polder/core/simulation/internal';
import { drive, getRunState } from '../runtime/drive.ts';

/** Generated SQL can yield new notes in every seed, and a traced run is slow. */
const MAX_TRACED_RUNS = 10;

/** Lines are known only in a traced run, so a seed with a new note is run again. One locator serves one scenario. */
export class BlindSpotLocator {
  readonly #locatedNotes = new Map<string, string>();
  #tracedRuns = 0;

  /** Returns the notes with their source lines. `seedsByNote` names a seed that produces each note. */
  async locate<Types extends ProtocolTypes>(
    spec: Spec<Types>,
    seedsByNote: ReadonlyMap<string, number>,
  ): Promise<string[]> {
    for (const [note, seed] of seedsByNote) {
      if (!this.#locatedNotes.has(note) && this.#tracedRuns < MAX_TRACED_RUNS) await this.#trace(spec, seed);
    }
    return [...seedsByNote.keys()].map((note) => this.#locatedNotes.get(note) ?? note);
  }

  async #trace<Types extends ProtocolTypes>(spec: Spec<Types>, seed: number): Promise<void> {
    this.#tracedRuns++;
    const begin = (): Run<Types> => {
      const run = new Run(spec, seed);
      // Any observer enables the tracer.
      run.simulation.observe({ onEvent: () => {}, onSent: () => {}, onCopy: () => {}, onActivity: () => {} });
      return run;
    };
    const { blindSpots, tracer } = getRunState(await drive({ begin }));
    for (const [note, statement] of blindSpots) {
      if (this.#locatedNotes.has(note)) continue;
      const lines = tracer?.findStatementLines(statement) ?? [];
      const locations = [...new Set(lines.map(({ file, line }) => `${relative('', file)}:${line}`))].sort();
      this.#locatedNotes.set(note, locations.length === 0 ? note : `${note} (${locations.join(', ')})`);
    }
  }
}
