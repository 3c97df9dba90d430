import type { PbftRules } from '../../../../consensus/pbft/index.ts';
import type { Recording } from '../../zoo/recording.ts';
import { PbftCluster } from '../manual-cluster.ts';
import { contentOf } from '../protocol.ts';
import { intentOf } from '../register-store.ts';

/**
 * Returns four members, of which the primary is Byzantine. With a recording, all that the others do is added to that.
 */
export function withByzantinePrimary(rules: Partial<PbftRules>, recording: Recording | undefined): PbftCluster {
  const cluster = new PbftCluster(4, { rules, byzantine: [1] });
  if (recording === undefined) return cluster;
  const noteState = (member: number, cause: number): void => {
    const { view, active, executed } = cluster.status(member);
    recording.addState(cluster.nowUs, member, { view, active, executed }, cause);
  };
  for (const member of cluster.members.keys()) noteState(member, -1);
  recording.add(cluster.nowUs, 1, { type: 'leads', leads: true });
  cluster.onHandled = (member, input) => {
    const { nowUs } = cluster;
    if (input === null) return noteState(member, -1);
    const { from, message } = input;
    if (message.type === 'request' && from === 0) {
      const operation = intentOf(message.operation) ?? { f: 'request', key: '', value: null };
      return noteState(member, recording.add(nowUs, member, { type: 'asked', client: message.client, operation }));
    }
    const readable = { kind: message.type, content: contentOf(message) };
    // A message without a sender comes from the schedule, which speaks for the primary.
    noteState(
      member,
      recording.add(nowUs, member, { type: 'received', from: from || 1, message: readable, sentUs: nowUs }),
    );
  };
  return cluster;
}
