import type { PbftRules } from '../../../../consensus/pbft/index.ts';
import type { Recording } from '../../zoo/recording.ts';
import { PbftCluster } from '../manual-cluster.ts';
import { describeMessage } from '../protocol.ts';
import { decodeOperation } from '../register-store.ts';

/** Returns a cluster of four with a Byzantine primary. The steps of the correct members are added to `recording`. */
export function clusterWithByzantinePrimary(rules: Partial<PbftRules>, recording: Recording | undefined): PbftCluster {
  const cluster = new PbftCluster(4, { rules, byzantine: [1] });
  if (recording === undefined) return cluster;
  const recordState = (member: number, causeStepId: number): void => {
    const { view, active, executed } = cluster.status(member);
    recording.addState(cluster.nowUs, member, { view, active, executed }, causeStepId);
  };
  for (const member of cluster.members.keys()) recordState(member, -1);
  recording.add(cluster.nowUs, 1, { type: 'leads', leads: true });
  cluster.onHandled = (member, input) => {
    const { nowUs } = cluster;
    if (input === null) return recordState(member, -1);
    const { from, message } = input;
    if (message.type === 'request' && from === 0) {
      const operation = decodeOperation(message.operation) ?? { f: 'request', key: '', value: null };
      return recordState(member, recording.add(nowUs, member, { type: 'asked', client: message.client, operation }));
    }
    const messageSummary = { kind: message.type, content: describeMessage(message) };
    // A message without a sender was injected by the test, which plays the Byzantine primary.
    recordState(
      member,
      recording.add(nowUs, member, { type: 'received', from: from || 1, message: messageSummary, sentUs: nowUs }),
    );
  };
  return cluster;
}
