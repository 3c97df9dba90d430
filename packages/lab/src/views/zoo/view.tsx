/** The bug zoo: injects a bug, searches for a run that exposes it, and asks the user which rule was broken. */
import './zoo.css';
import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { markLost } from '../../comparison/named-writes.ts';
import { RunComparison } from '../../comparison/run-comparison.tsx';
import { ActionButton } from '../../page/action-button.tsx';
import { useSize } from '../../page/size.ts';
import type { ShownRun, View, ViewProps } from '../../page/views.ts';
import { Sentence } from '../../ring/names.tsx';
import { Ring } from '../../ring/ring.tsx';
import { sceneAt } from '../../run/scene.ts';
import { PROTOCOLS } from '../../run/setup.ts';
import { displaySceneAt, type RunStore } from '../../run/store.ts';
import { MembersTable } from '../cluster/members-table.tsx';
import { bugsOfProtocol, findPaper, formatCitation, ZOO_PROTOCOLS, type ZooProtocol } from './bugs.ts';
import {
  describeOutcome,
  type FailingRun,
  formatHeadline,
  getHunt,
  type Hunt,
  parseFailingRun,
  parseMissingBug,
  quizOptions,
} from './hunt.ts';
import { buildThumbnail, layOutSeedStrip, THUMBNAIL, type Thumbnail } from './pictures.ts';
import { decorateRunPair, decorateScene } from './scenes.ts';
import type { Search } from './search.ts';
import type { RunStep } from './steps.ts';

export const view: View = { Sidebar, Stage, describeRun, canReadState };

function canReadState(viewState: string): boolean {
  return (
    ZOO_PROTOCOLS.some((id) => id === viewState) || (parseFailingRun(viewState) ?? parseMissingBug(viewState)) !== null
  );
}

/** The ID of the form to which the list of bugs belongs. */
const BUG_FORM_ID = 'mistakes';

function describeRun(run: RunStore): ShownRun | null {
  const failingRun = getHunt(run).failingRun.value;
  if (failingRun === null) return null;
  return failingRun.isSecret && failingRun.guess === '' ? { bug: 'a secret one' } : { bug: failingRun.bug.name };
}

function Sidebar({ run }: ViewProps): JSX.Element {
  const hunt = getHunt(run);
  useEffect(() => hunt.start(), []);
  const failingRun = hunt.failingRun.value;
  const scene = run.scene.value;
  if (failingRun === null) return <BugPicker hunt={hunt} />;
  const keyEvent = hunt.keyEvents.value[hunt.keyEventIndex.value];
  if (keyEvent === undefined || scene === null) return <div class="caption" />;
  if (failingRun.guess !== '') return <AnswerReveal hunt={hunt} found={failingRun} />;
  return (
    <>
      <div class="caption" aria-live="polite">
        <p class="number">
          {hunt.keyEventIndex.value + 1} of {hunt.keyEvents.value.length}
        </p>
        <h1>
          <Sentence parts={preventLineBreaks(keyEvent.headline)} scene={scene} />
        </h1>
        <p class="more">
          <Sentence parts={preventLineBreaks(keyEvent.detail)} scene={scene} />
        </p>
      </div>
      {hunt.isOver.value ? (
        <Quiz hunt={hunt} found={failingRun} />
      ) : (
        <div class="acts">
          <ActionButton
            icon="right"
            label="What happens next"
            shortcut="Enter"
            onClick={() => hunt.playToNextKeyEvent()}
          />
        </div>
      )}
      <MembersTable scene={scene} />
    </>
  );
}

/** Keeps writes such as x = 1 on one line. */
function preventLineBreaks(parts: RunStep['headline']): RunStep['headline'] {
  return parts.map((part) => (typeof part === 'number' ? part : part.replaceAll(' = ', '\u00a0=\u00a0')));
}

const INTRODUCTIONS: { readonly [protocol in ZooProtocol]: string } = {
  raft: 'Up to five replicas keep the same data, and make one classic mistake.',
  registers: 'Up to five replicas without a leader keep one value, and make one classic mistake.',
  paxos: 'Up to five replicas run Paxos, and make one classic mistake.',
  pbft: 'One of four replicas may lie. The others make one classic mistake.',
};

/** `hunt` holds the view's state: the search for a failing run, that run's playback and the quiz. */
function BugPicker({ hunt }: { readonly hunt: Hunt }): JSX.Element {
  const submit = (event: Event): void => {
    event.preventDefault();
    const selectedBugId = new FormData(event.currentTarget as HTMLFormElement).get('mistake');
    hunt.searchForBug(typeof selectedBugId === 'string' ? selectedBugId : '');
  };
  if (hunt.search.isWaiting.value) {
    const shrinkingSeed = hunt.search.shrinkingSeed.value;
    return (
      <>
        <div class="caption" aria-live="polite">
          <h1>{shrinkingSeed === null ? 'Looking for a run that goes wrong.' : `Run ${shrinkingSeed} goes wrong.`}</h1>
          <p class="more">
            {shrinkingSeed === null
              ? 'Each line is one run, with other faults and requests. The page skips a failure that it cannot draw.'
              : 'The page now replays it many times, to leave out all that does not matter. That can take a minute.'}
          </p>
        </div>
        <div class="acts">
          <ActionButton
            icon="back"
            label="Choose another bug"
            shortcut="Escape"
            onClick={() => hunt.returnToBugList()}
          />
        </div>
      </>
    );
  }
  return (
    <form id={BUG_FORM_ID} onSubmit={submit}>
      <div class="caption">
        <h1>Find the bug.</h1>
        <p class="more">
          {INTRODUCTIONS[hunt.protocol.value]} The page finds a run in which it does harm. Can you see which rule they
          break?
        </p>
      </div>
      <fieldset class="protocols">
        <legend class="unseen">Protocol</legend>
        {ZOO_PROTOCOLS.map((id) => (
          <label key={id}>
            <input
              type="radio"
              name="protocol"
              checked={id === hunt.protocol.value}
              onChange={() => hunt.selectProtocol(id)}
            />
            <span>{PROTOCOLS[id].name}</span>
          </label>
        ))}
      </fieldset>
      <div class="acts">
        <button type="submit" class="act main" aria-keyshortcuts="Enter">
          <span>Find it</span>
          <kbd aria-hidden="true">Enter</kbd>
        </button>
      </div>
    </form>
  );
}

function Quiz({ hunt, found: failingRun }: { readonly hunt: Hunt; readonly found: FailingRun }): JSX.Element {
  return (
    <div class="question" role="group" aria-labelledby="question">
      <h2 id="question">Which rule did they break?</h2>
      {quizOptions(failingRun).map(({ id, rule }, i) => (
        <button key={id} type="button" class="act" aria-keyshortcuts={String(i + 1)} onClick={() => hunt.guess(id)}>
          <span>{rule}</span>
          <kbd aria-hidden="true">{i + 1}</kbd>
        </button>
      ))}
    </div>
  );
}

function AnswerReveal({ hunt, found: failingRun }: { readonly hunt: Hunt; readonly found: FailingRun }): JSX.Element {
  const { bug, guess } = failingRun;
  const isRight = guess === bug.id;
  const paper = findPaper(bug);
  const isOver = hunt.isOver.value;
  // The runs may first differ only at the violation itself, as is common with a stale read.
  const endUs = hunt.keyEvents.value.at(-1)?.atUs ?? 0;
  const divergesBeforeEnd = (hunt.comparison.value?.difference?.atUs ?? endUs) < endUs;
  // On a phone the user has scrolled down to reach the answers, and the two runs need the whole height.
  const verdict = useRef<HTMLParagraphElement>(null);
  const areRunsShown = hunt.comparison.value !== null;
  useEffect(() => scrollTo({ top: scrollY + (verdict.current?.getBoundingClientRect().top ?? 0) }), [areRunsShown]);
  const playRuns = (): void => {
    // On a phone this button lies below both runs.
    document.querySelector('.comparison')?.scrollIntoView({ block: 'nearest' });
    if (isOver) hunt.playToDifference();
    else hunt.playToEnd();
  };
  return (
    <>
      <div class="caption" aria-live="polite">
        <p ref={verdict} class={isRight ? 'verdict right' : 'verdict'}>
          {isRight ? 'Yes, they broke this rule:' : 'That rule held. They broke this one:'}
        </p>
        <h1>{bug.rule}</h1>
        <p class="more">{bug.rationale}</p>
        <p class="source">
          <a href={paper.url} target="_blank" rel="noreferrer">
            Read it in {paper.name}, {bug.section}
          </a>
        </p>
      </div>
      <div class="acts">
        {divergesBeforeEnd && (
          <ActionButton
            icon={isOver ? 'leftMost' : 'rightMost'}
            label={isOver ? 'See the first difference' : 'See how both worlds end'}
            shortcut="Enter"
            onClick={playRuns}
          />
        )}
        <ActionButton
          icon="right"
          label={describeNextFailure(hunt.search)}
          shortcut="N"
          onClick={() => hunt.findNext()}
        />
        <ActionButton icon="repeat" label="Watch it again" shortcut="W" onClick={() => hunt.rewind()} />
        <ActionButton icon="back" label="Another bug" shortcut="B" onClick={() => hunt.returnToBugList()} />
      </div>
    </>
  );
}

function describeNextFailure({ isWaiting, shrinkingSeed }: Search): string {
  if (shrinkingSeed.value !== null) return `Shortening run ${shrinkingSeed.value}…`;
  return isWaiting.value ? 'Looking for the next failure…' : 'Next failure';
}

function Stage({ run }: ViewProps): JSX.Element {
  const hunt = getHunt(run);
  const failingRun = hunt.failingRun.value;
  if (failingRun === null)
    return hunt.search.isWaiting.value ? <SeedStripView hunt={hunt} found={null} /> : <BugList hunt={hunt} />;
  // The comparison is shown only after the user has guessed, because the bug-free run would give the answer away.
  if (failingRun.guess !== '') return <Comparison run={run} found={failingRun} />;
  const { recording } = run;
  const scene = run.scene.value;
  return (
    <div class="telling">
      <SeedStripView hunt={hunt} found={failingRun} />
      <div class="now-picture">
        <Ring scene={recording && scene && decorateScene(recording, scene, hunt.keyEvents.value)} />
      </div>
      <KeyEventList run={run} />
    </div>
  );
}

function Comparison({ run, found: failingRun }: ViewProps & { readonly found: FailingRun }): JSX.Element {
  const hunt = getHunt(run);
  const comparison = hunt.comparison.value;
  const scene = run.scene.value;
  if (comparison === null || scene === null) return <RunComparison scenes={null} difference={null} />;
  const { recordings, difference } = comparison;
  const outcome = hunt.isOver.value && scene.atUs !== difference?.atUs ? describeOutcome(failingRun, recordings) : null;
  return (
    <RunComparison
      scenes={decorateRunPair(
        { withRule: displaySceneAt(recordings.withRule, scene.atUs), withoutRule: scene },
        hunt.keyEvents.value,
        comparison,
      )}
      difference={difference}
      outcome={outcome === null ? null : [outcome]}
    />
  );
}

function BugList({ hunt }: { readonly hunt: Hunt }): JSX.Element {
  const protocol = hunt.protocol.value;
  return (
    <fieldset class="mistakes" key={protocol}>
      <legend class="unseen">What do they do wrong?</legend>
      <label class="secret">
        <input type="radio" name="mistake" value="" form={BUG_FORM_ID} defaultChecked />
        <span>
          Surprise me
          <small>The page chooses one, and does not say which.</small>
        </span>
      </label>
      {bugsOfProtocol(protocol).map((bug) => (
        <label key={bug.id}>
          <input type="radio" name="mistake" value={bug.id} form={BUG_FORM_ID} />
          <span>
            {bug.name}
            <small>{formatCitation(bug)}</small>
          </span>
        </label>
      ))}
    </fieldset>
  );
}

/**
 * The seed strip is a chart with one vertical line per run (seed). It is shorter when it shares the stage with the
 * cluster diagram.
 */
const SEED_STRIP_HEIGHT = { searching: 150, withDiagram: 40 } as const;

function SeedStripView({
  hunt,
  found: failingRun,
}: {
  readonly hunt: Hunt;
  readonly found: FailingRun | null;
}): JSX.Element {
  const { elementRef, size } = useSize();
  const { width } = size.value;
  const trials = hunt.search.trials.value;
  const height = failingRun === null ? SEED_STRIP_HEIGHT.searching : SEED_STRIP_HEIGHT.withDiagram;
  const shownSeed = failingRun?.seed ?? 0;
  const { lines, lineWidth, passedCount, failedCount } = layOutSeedStrip({ trials, shownSeed, width, height });
  const isSearchingNext = failingRun !== null && hunt.search.isWaiting.value;
  return (
    <div class={failingRun === null ? 'seeds alone' : 'seeds'} ref={elementRef}>
      <p>
        <b>
          {isSearchingNext ? describeNextFailure(hunt.search) : failingRun === null ? '' : formatHeadline(failingRun)}
        </b>
        {passedCount + failedCount > 0 && (
          <span class="count">
            {formatRunCount(passedCount)} went well{failedCount > 0 && <b>, {failedCount} did not</b>}
          </span>
        )}
      </p>
      <svg
        width={width}
        height={height + 12}
        role="img"
        aria-label={`${formatRunCount(passedCount + failedCount)}, of which ${failedCount} violated a guarantee`}
      >
        <path class="ground" d={`M0 ${height}H${width}`} />
        {lines.map(({ seed, x, length, isFailure, isShown }) => (
          <path
            key={seed}
            class={`seed${isFailure ? ' failed' : ''}${isShown ? ' shown' : ''}`}
            stroke-width={isShown ? lineWidth + 1.5 : lineWidth}
            d={`M${x.toFixed(1)} ${height}v${(-length).toFixed(1)}`}
          />
        ))}
        {lines
          .filter(({ isShown }) => isShown)
          .map(({ x }) => (
            <path key="shown" class="seed-mark" d={`M${x - 5} ${height + 11}l5 -7l5 7z`} />
          ))}
      </svg>
    </div>
  );
}

function formatRunCount(count: number): string {
  return count === 1 ? '1 run' : `${count} runs`;
}

function KeyEventList({ run }: ViewProps): JSX.Element {
  const hunt = getHunt(run);
  const { recording } = run;
  const keyEventIndex = hunt.keyEventIndex.value;
  const list = useRef<HTMLOListElement>(null);
  useEffect(() => {
    // Scrolls to the current thumbnail, because not all thumbnails fit on a narrow screen.
    const current = list.current?.children[keyEventIndex] as HTMLElement | undefined;
    if (current !== undefined) list.current?.scrollTo({ left: current.offsetLeft - list.current.offsetLeft });
  }, [keyEventIndex]);
  return (
    <ol class="run-steps" aria-label="What happened" ref={list}>
      {hunt.keyEvents.value.map(({ atUs, title, isEnd, lostWrite, lostAt }, i) => (
        <li key={atUs}>
          <button
            type="button"
            class={isEnd ? 'run-step end' : 'run-step'}
            aria-current={i === keyEventIndex ? 'step' : undefined}
            onClick={() => hunt.jumpToKeyEvent(i)}
          >
            {recording !== null && (
              <ThumbnailView picture={buildThumbnail(markLost(sceneAt(recording, atUs, 0), lostWrite, lostAt))} />
            )}
            <span>{title}</span>
          </button>
        </li>
      ))}
    </ol>
  );
}

function ThumbnailView({ picture }: { readonly picture: Thumbnail }): JSX.Element {
  const { width, height, discRadius, partitionWidth } = THUMBNAIL;
  return (
    <svg class="cluster picture" viewBox={`0 0 ${width} ${height}`} width={width} height={height} aria-hidden="true">
      {picture.partitionPath !== null && (
        <g class="partition">
          <path class="partition-edge" stroke-width={partitionWidth + 2} d={picture.partitionPath} />
          <path class="bed" stroke-width={partitionWidth} d={picture.partitionPath} />
        </g>
      )}
      {picture.members.map(({ id, name, style, x, y, cell }) => (
        <g key={id} class={`replica ${style}`}>
          <circle class="disc" cx={x} cy={y} r={discRadius} />
          <text class="name" x={x} y={y + 4.3} text-anchor="middle">
            {name}
          </text>
          {cell !== null && (
            <g class={`cell ${cell.style}`}>
              <rect x={cell.x - 9} y={cell.y - 8.5} width={18} height={17} rx={3} />
              <text x={cell.x} y={cell.y + 4.3} text-anchor="middle">
                {cell.text}
              </text>
            </g>
          )}
        </g>
      ))}
    </svg>
  );
}
