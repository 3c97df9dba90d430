/** Sliders for N, R and W, and a grid of all combinations of R and W. */
import { Fragment, type JSX } from 'preact';
import type { ViewProps } from '../../page/views.ts';
import { Slider } from '../controls/controls.tsx';
import { CLUSTER_SIZE_RANGE, type Plan } from './actions.ts';
import { getPlan, setPlan } from './client.ts';
import { latencies } from './playback.ts';
import { describeQuorums, type QuorumCell, quorumCells } from './quorums.ts';

export function QuorumView({ run }: ViewProps): JSX.Element {
  const plan = getPlan(run);
  const { members, reads, writes } = plan;
  const updatePlan = (changes: Partial<Plan>): void => setPlan(run, { ...plan, ...changes });
  const resize = (count: number): void => {
    // A different number of replicas starts a new cluster, so the earlier actions are dropped.
    updatePlan({ members: count, reads: Math.min(reads, count), writes: Math.min(writes, count), actions: [] });
  };
  const { headline, detail } = describeQuorums(members, reads, writes);
  return (
    <section class="quorums" aria-label="How many replicas answer">
      <div class="sliders">
        <Slider
          label="N replicas"
          {...CLUSTER_SIZE_RANGE}
          value={members}
          valueText={String(members)}
          onChange={resize}
        />
        <Slider
          label="R for a read"
          min={1}
          max={members}
          value={reads}
          valueText={String(reads)}
          onChange={(value) => updatePlan({ reads: value })}
        />
        <Slider
          label="W for a write"
          min={1}
          max={members}
          value={writes}
          valueText={String(writes)}
          onChange={(value) => updatePlan({ writes: value })}
        />
      </div>
      <QuorumGrid cells={quorumCells(members)} plan={plan} onPick={updatePlan} />
      <div class="quorum-caption" aria-live="polite">
        <h2>{headline}</h2>
        <p>{detail}</p>
        <QuorumLatencies plan={plan} />
      </div>
    </section>
  );
}

function QuorumLatencies({ plan: { members, reads, writes } }: { readonly plan: Plan }): JSX.Element | null {
  if (latencies.value?.members !== members) return null;
  const { readUs, writeUs } = latencies.value;
  const formatLatency = (us = 0): string => (us < 500 ? 'no time' : `${Math.round(us / 1_000)} ms`);
  return (
    <p>
      On this network a read then waits {formatLatency(readUs[reads - 1])}, a write {formatLatency(writeUs[writes - 1])}
      . Strong requests wait for {Math.ceil(members / 2)} replicas, the others for one.
    </p>
  );
}

interface QuorumGridProps {
  readonly cells: readonly (readonly QuorumCell[])[];
  readonly plan: Plan;
  readonly onPick: (sizes: Pick<Plan, 'reads' | 'writes'>) => void;
}

/** The cell size in pixels. Grids with many replicas use `SMALL_CELL_SIZE`. */
const CELL_SIZE = 34;
const SMALL_CELL_SIZE = 28;
const MAX_REPLICAS_WITH_LARGE_CELLS = 6;
const GAP = 3;
const AXIS_SIZE = 34;
const TITLE_HEIGHT = 22;

/** A clickable grid of all quorum sizes. Keyboard users set the same values with the sliders. */
function QuorumGrid({ cells, plan, onPick }: QuorumGridProps): JSX.Element {
  const cellSize = cells.length > MAX_REPLICAS_WITH_LARGE_CELLS ? SMALL_CELL_SIZE : CELL_SIZE;
  const gridSize = cells.length * cellSize;
  return (
    <svg
      class="quorum-map"
      width={gridSize + AXIS_SIZE}
      height={TITLE_HEIGHT + gridSize + AXIS_SIZE}
      aria-hidden="true"
    >
      <text x={AXIS_SIZE} y="12">
        % stale reads
      </text>
      {cells.flat().map(({ reads, writes, alwaysOverlaps, missPercent }) => {
        const isChosen = reads === plan.reads && writes === plan.writes;
        const [x, y] = [AXIS_SIZE + (writes - 1) * cellSize, TITLE_HEIGHT + gridSize - reads * cellSize];
        return (
          <g
            key={`${reads} ${writes}`}
            class={`${alwaysOverlaps ? 'sure' : 'unsure'}${isChosen ? ' chosen' : ''}`}
            onClick={() => onPick({ reads, writes })}
          >
            <rect x={x + GAP / 2} y={y + GAP / 2} width={cellSize - GAP} height={cellSize - GAP} rx="5" />
            <text x={x + cellSize / 2} y={y + cellSize / 2 + 4.5} text-anchor="middle">
              {alwaysOverlaps ? '✓' : missPercent}
            </text>
          </g>
        );
      })}
      {cells.map((_, index) => {
        const middle = (index + 0.5) * cellSize;
        return (
          <Fragment key={middle}>
            <text class="tick" x={AXIS_SIZE + middle} y={TITLE_HEIGHT + gridSize + 14} text-anchor="middle">
              {index + 1}
            </text>
            <text class="tick" x={AXIS_SIZE - 9} y={TITLE_HEIGHT + gridSize - middle + 4} text-anchor="middle">
              {index + 1}
            </text>
          </Fragment>
        );
      })}
      <text class="tick" x={AXIS_SIZE + gridSize / 2} y={TITLE_HEIGHT + gridSize + 31} text-anchor="middle">
        W
      </text>
      <text class="tick" x={8} y={TITLE_HEIGHT + gridSize / 2 + 4} text-anchor="middle">
        R
      </text>
    </svg>
  );
}
