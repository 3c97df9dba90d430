import type { JSX } from 'preact';
import type { LiveMember, LiveState } from '../../../live-api.d.ts';
import { Sentence } from '../../ring/names.tsx';
import type { Scene } from '../../run/scene.ts';
import { formatCount, formatDuration } from '../format-numbers.ts';
import { computeLag } from './live-scene.ts';

export function Members({ state, scene }: { readonly state: LiveState; readonly scene: Scene }): JSX.Element {
  const { load, past } = state;
  const reachableIds = scene.members.find(({ hasQuorum }) => hasQuorum)?.reachableIds ?? [];
  const slowRequestCount = past.slowness.reduce((sum, bucket) => sum + bucket.slow, 0);
  return (
    <>
      <table class="members">
        <thead>
          <tr>
            <th scope="col">Member</th>
            <th scope="col">Behind</th>
            <th scope="col">Round trip</th>
          </tr>
        </thead>
        <tbody>
          {state.members.map((member, i) => (
            <tr key={`${member.name} ${member.address}`}>
              <th scope="row">
                <Sentence parts={[i + 1]} scene={scene} />
                {member.name !== member.address && <small class="address">{member.address}</small>}
              </th>
              <ReplicationCells state={state} member={member} isReachable={reachableIds.includes(i + 1)} />
            </tr>
          ))}
        </tbody>
      </table>
      <dl class="load">
        <Statistic name="Writes" value={load === null ? '–' : formatRate(load.writesPerSecond)} unit="/s" />
        <Statistic name="Reads" value={load === null ? '–' : formatRate(load.readsPerSecond)} unit="/s" />
        <Statistic name="Slowest 1 %" value={load?.slowestMs == null ? '–' : formatDuration(load.slowestMs)} unit="" />
        <Statistic name="Over ¼ s" value={formatCount(slowRequestCount)} unit="" />
      </dl>
    </>
  );
}

interface ReplicationCellsProps {
  readonly state: LiveState;
  readonly member: LiveMember;
  /** Whether the leader can reach this member. If not, the last measured round trip is stale. */
  readonly isReachable: boolean;
}

function ReplicationCells({ state, member, isReachable }: ReplicationCellsProps): JSX.Element {
  const { role, isRunning, roundTripMs } = member;
  if (role === null) {
    return (
      <td colSpan={2} class="silent">
        {isRunning === false ? 'stopped' : 'no answer'}
      </td>
    );
  }
  if (role === 'leader') {
    return (
      <td colSpan={2} class="leads">
        leader
      </td>
    );
  }
  const lag = computeLag(state, member);
  return (
    <>
      <td>{lag === null ? '–' : formatCount(lag)}</td>
      <td>{roundTripMs === null || !isReachable ? '–' : formatDuration(roundTripMs)}</td>
    </>
  );
}

function formatRate(perSecond: number): string {
  return perSecond > 0 && perSecond < 10 ? perSecond.toFixed(1) : formatCount(Math.round(perSecond));
}

function Statistic({ name, value, unit }: { readonly name: string; readonly value: string; readonly unit: string }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>
        {value}
        {unit !== '' && <small>{unit}</small>}
      </dd>
    </div>
  );
}
