/** Sliders for N, R and W, and the map of all their combinations. */
import type { JSX } from 'preact';
import type { ViewProps } from '../../page/views.ts';
import { Slider } from '../controls/controls.tsx';
import { MEMBERS, type Plan } from './acts.ts';
import { client, getPlan, setPlan } from './client.ts';
import { describeQuorums, type QuorumCell, quorumCells } from './quorums.ts';
import { waits } from './show.ts';

export function QuorumView({ run }: ViewProps): JSX.Element {
  const plan = getPlan(run);
  const { members, reads, writes } = plan;
  const change = (part: Partial<Plan>): void => setPlan(run, { ...plan, ...part });
  const resize = (count: number): void => {
    client.value = { ...client.value, member: Math.min(client.value.member, count) };
    // A different number of replicas needs a new store.
    change({ members: count, reads: Math.min(reads, count), writes: Math.min(writes, count), acts: [] });
  };
  const { main, more } = describeQuorums(members, reads, writes);
  return (
    <section class="quorums" aria-label="How many replicas answer">
      <div class="sliders">
        <Slider label="N replicas" {...MEMBERS} value={members} text={String(members)} onChange={resize} />
        <Slider
          label="R for a read"
          min={1}
          max={members}
          value={reads}
          text={String(reads)}
          onChange={(value) => change({ reads: value })}
        />
        <Slider
          label="W for a write"
          min={1}
          max={members}
          value={writes}
          text={String(writes)}
          onChange={(value) => change({ writes: value })}
        />
      </div>
      <QuorumMap cells={quorumCells(members)} plan={plan} onPick={change} />
      <div class="quorum-words" aria-live="polite">
        <h2>{main}</h2>
        <p>{more}</p>
        <Costs plan={plan} />
      </div>
    </section>
  );
}

function Costs({ plan: { members, reads, writes } }: { readonly plan: Plan }): JSX.Element | null {
  if (waits.value?.members !== members) return null;
  const { readUs, writeUs } = waits.value;
  const text = (us = 0): string => (us < 500 ? 'no time' : `${Math.round(us / 1_000)} ms`);
  return (
    <p>
      On this network a read then waits {text(readUs[reads - 1])}, a write {text(writeUs[writes - 1])}. Strong requests
      wait for {Math.ceil(members / 2)} replicas, the others for one.
    </p>
  );
}

interface MapProps {
  readonly cells: readonly (readonly QuorumCell[])[];
  readonly plan: Plan;
  readonly onPick: (sizes: Pick<Plan, 'reads' | 'writes'>) => void;
}

/** The cell size in pixels: by default, and with many replicas. */
const CELL = 34;
const SMALL_CELL = 28;
const MANY = 6;
const GAP = 3;
const AXIS = 22;
const TITLE = 22;

/** A clickable grid of all quorum sizes. Keyboard users set the same values with the sliders. */
function QuorumMap({ cells, plan, onPick }: MapProps): JSX.Element {
  const cell = cells.length > MANY ? SMALL_CELL : CELL;
  const side = cells.length * cell;
  return (
    <svg class="quorum-map" width={side + AXIS} height={TITLE + side + AXIS} aria-hidden="true">
      <text x={AXIS} y="12">
        missed, of 100 reads
      </text>
      {cells.flat().map(({ reads, writes, isSure, missed }) => {
        const isChosen = reads === plan.reads && writes === plan.writes;
        const [x, y] = [AXIS + (writes - 1) * cell, TITLE + side - reads * cell];
        return (
          <g
            key={`${reads} ${writes}`}
            class={`${isSure ? 'sure' : 'unsure'}${isChosen ? ' chosen' : ''}`}
            onClick={() => onPick({ reads, writes })}
          >
            <rect x={x + GAP / 2} y={y + GAP / 2} width={cell - GAP} height={cell - GAP} rx="5" />
            <text x={x + cell / 2} y={y + cell / 2 + 4.5} text-anchor="middle">
              {isSure ? '✓' : missed}
            </text>
          </g>
        );
      })}
      <text class="tick" x={AXIS + side / 2} y={TITLE + side + 17} text-anchor="middle">
        W
      </text>
      <text class="tick" x={8} y={TITLE + side / 2 + 4} text-anchor="middle">
        R
      </text>
    </svg>
  );
}
