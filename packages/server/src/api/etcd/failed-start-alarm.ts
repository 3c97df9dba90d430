/** Raises the CORRUPT alarm for a member that finds corruption during startup, before its `AlarmTracker` exists. */
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { LOG_DAMAGE, PolderError, protocolOf, STATE_DAMAGE, utf8 } from '@polder/core/internal';
import { CHANNELS } from '../../base/channels.ts';
import { decodeStrictUtf8 } from '../../base/unicode.ts';
import { optionsToRejoin } from '../../host/membership/self-replacement.ts';
import { type AlarmHost, parseAlarmReport } from './alarm-tracker.ts';
import { NO_ALARMS } from './raised-alarms.ts';

const DAMAGE_CODES = [...LOG_DAMAGE, ...STATE_DAMAGE];
const RETRANSMIT_MS = 100;
/** How long to wait for connections to running peers. */
const CONNECT_TIMEOUT_MS = 1_000;
/**
 * How long to wait for acknowledgements. Peers piggyback them on their alarm broadcasts, which are sent every second.
 */
const ACK_TIMEOUT_MS = 3_000;

/**
 * Resolves when the peers list this member as damaged, or after a few seconds. The peer connections must still be open.
 */
export async function raiseFailedStartAlarm(host: AlarmHost, error: Error): Promise<void> {
  const { options } = host;
  if (!(error instanceof PolderError) || !DAMAGE_CODES.includes(error.code) || optionsToRejoin(options, error) !== null)
    return;
  const peers = options.members.filter(({ id }) => id !== options.self.id);
  // Skip the alarm under PBFT (the protocol that `signs`). Raising it means staying connected without a loaded log. A
  // new member that saw this member's handshake could conclude that no cluster exists, and bootstrap a second one.
  if (peers.length === 0 || protocolOf(options.consensus).signs) return;
  const ackedPeers = new Set<number>();
  const network = host.links.openChannel(CHANNELS.alarms, (from, _, frame) => {
    if (parseAlarmReport(decodeStrictUtf8(frame) ?? '')?.listsYou === true) ackedPeers.add(from);
  });
  const report = utf8(JSON.stringify({ ...NO_ALARMS, isDamaged: true }));
  const startMs = performance.now();
  while (!peers.every(({ id }) => ackedPeers.has(id))) {
    const unackedPeers = host.links.reachable().filter((id) => !ackedPeers.has(id));
    if (performance.now() - startMs >= (unackedPeers.length === 0 ? CONNECT_TIMEOUT_MS : ACK_TIMEOUT_MS)) return;
    for (const id of unackedPeers) network.send(id, report);
    await sleep(RETRANSMIT_MS);
  }
}
