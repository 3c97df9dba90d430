/**
 * A simulated member that can rejoin the cluster under a new member ID after losing its data. It uses the real server's
 * decision logic (consensus/replacement.ts).
 *
 * A *host* is a simulated machine, and keeps its number when its member ID changes. A *founder* is an initial member,
 * and an *applicant* is waiting for a new ID. The leader sends each host a *notice* with the member ID and the data
 * directory ID (`directory`) that the committed configuration lists for that host.
 */
import { ByteReader, type ByteWriter } from '../../../base/bytes.ts';
import { LOG_DAMAGE } from '../../../base/damage-codes.ts';
import { PolderError } from '../../../base/error.ts';
import { createFieldReader, createFieldWriter } from '../../../consensus/codecs.ts';
import type { LogView } from '../../../consensus/log-view.ts';
import { interpretNotice, type ReplacementRules, Replacements } from '../../../consensus/replacement.ts';
import type { MembershipChange } from '../../../consensus/replica.ts';
import type { DiskResult, World } from '../../../world/world.ts';
import type { Control, Environment, Process } from '../../simulation/protocol.ts';
import { getHost, type Identities, type Identity } from './identities.ts';
import type { StoreOutcome, StoreStatus } from './types.ts';

/** Member IDs stay below this limit, because the Paxos invariants use one bit per member. */
export const MEMBER_ID_LIMIT = 30;
/**
 * Minimum interval between two replacements of a member (one hour in production). It is long enough that member IDs
 * cannot reach `MEMBER_ID_LIMIT` within a run.
 */
const REPLACEMENT_INTERVAL_US = 500_000;
const CHECK_INTERVAL_US = 25_000;

/**
 * Errors that make a data directory permanently unusable. They include `Removed`: a host with an empty directory starts
 * under its original member ID, and that ID may have been removed.
 */
const WIPE_ERRORS = [...LOG_DAMAGE, 'DirectoryReplaced', 'Removed'];
/** Errors after which the host, or its service manager, restarts the member with the same directory. */
const RESTART_ERRORS = ['Admitted', 'CorruptSnapshot', 'ReusedBoot'];

/** Returns how a host recovers after its member has stopped with this error, or null if the member stays down. */
export function chooseRecovery(error: Error): 'restart' | 'wipe' | null {
  if (!(error instanceof PolderError)) return null;
  if (RESTART_ERRORS.includes(error.code)) return 'restart';
  return WIPE_ERRORS.includes(error.code) ? 'wipe' : null;
}

/** The wrapped process, which runs the consensus driver and serves clients under one member ID. */
export interface ReplaceableMember extends Process<StoreStatus> {
  changeMembership(changes: readonly MembershipChange[]): void;
  viewLog(): LogView;
  stateBytes(): Uint8Array | null;
}

export interface ReplacingOptions {
  readonly environment: Environment<StoreOutcome>;
  readonly identities: Identities;
  readonly rules: Partial<ReplacementRules>;
  /**
   * Creates the member. The `environment` passed in identifies peers by member ID, whereas the simulation identifies
   * them by host.
   */
  readonly createMember: (environment: Environment<StoreOutcome>, isJoining: boolean) => ReplaceableMember;
}

export class ReplacingProcess implements Process<StoreStatus> {
  readonly #environment: Environment<StoreOutcome>;
  readonly #identities: Identities;
  readonly #createMember: ReplacingOptions['createMember'];
  readonly #replacements: Replacements;
  #identity: Identity;
  #member: ReplaceableMember;
  #nextCheckUs = 0;

  constructor({ environment, identities, rules, createMember }: ReplacingOptions) {
    this.#environment = environment;
    this.#identities = identities;
    this.#identity = identities.onStart(environment.member, environment.directory);
    this.#replacements = new Replacements({ intervalUs: REPLACEMENT_INTERVAL_US, rules });
    this.#createMember = createMember;
    this.#member = this.#newMember();
  }

  start(): void {
    this.#member.start();
  }

  onFrame(host: number, frame: Uint8Array): void {
    if (this.#isAwaitingId) return;
    // A frame begins with the ID of the sender's data directory.
    this.#member.onFrame(this.#identities.findSender(new ByteReader(frame).varint()) ?? host, frame);
  }

  onDisk(token: number, result: DiskResult): void {
    this.#member.onDisk(token, result);
  }

  onWake(): void {
    this.#member.onWake();
  }

  onRequest(id: number, request: Uint8Array): void {
    this.#member.onRequest(id, request);
  }

  onControl(command: Control): void {
    const memberFields = ['to', 'peer'].filter((field) => field in command);
    const members = memberFields.map((field) => [field, this.#identities.get(Number(command[field])).member]);
    this.#member.onControl({ ...command, ...Object.fromEntries(members) });
  }

  /** Runs one iteration of the event loop. */
  turn(): void {
    const nowUs = this.#environment.world.clock.monotonicUs();
    if (nowUs >= this.#nextCheckUs) this.#checkReplacements(nowUs);
    this.#member.turn();
  }

  status(): StoreStatus {
    const status = this.#member.status();
    return this.#isAwaitingId ? { ...status, ready: false } : status;
  }

  viewLog(): LogView {
    return this.#member.viewLog();
  }

  stateBytes(): Uint8Array | null {
    return this.#member.stateBytes();
  }

  save(writer: ByteWriter): void {
    writer.string(JSON.stringify(this.#identity));
    writer.varint(this.#nextCheckUs);
    this.#replacements.serializeFields(createFieldWriter(writer));
    this.#member.save(writer);
  }

  load(reader: ByteReader): void {
    // Recreate the member from its saved identity. The constructor could not look that identity up, because a
    // checkpoint restores `Identities` only after the members.
    this.#identity = JSON.parse(reader.string());
    this.#member = this.#newMember();
    this.#nextCheckUs = reader.varint();
    this.#replacements.serializeFields(createFieldReader(reader));
    this.#member.load(reader);
  }

  get #isAwaitingId(): boolean {
    return this.#identity.role === 'applicant';
  }

  #newMember(): ReplaceableMember {
    const { member, role } = this.#identity;
    return this.#createMember({ ...this.#environment, member, world: this.#newWorld() }, role !== 'founder');
  }

  #newWorld(): World {
    const { clock, disk, network, random } = this.#environment.world;
    const send = (member: number, frame: Uint8Array): void => {
      const host = this.#isAwaitingId ? 0 : this.#identities.findHost(member);
      if (host !== 0 && host !== this.#environment.member) network.send(host, frame);
    };
    // A member that is waiting for a new ID receives no frames, so it needs a timer to poll for the leader's
    // replacement notice.
    const wakeAt = (atUs: number): void => clock.wakeAt(this.#isAwaitingId ? Math.min(atUs, this.#nextCheckUs) : atUs);
    return { clock: { ...clock, wakeAt }, disk, network: { send }, random };
  }

  #checkReplacements(nowUs: number): void {
    this.#nextCheckUs = nowUs + CHECK_INTERVAL_US;
    const status = this.#member.status();
    if (status.phase !== 'running') return;
    this.#replacements.observe(nowUs, status);
    if (status.role === 'leader') this.#checkAsLeader(nowUs, status);
    else this.#readNotice(status);
  }

  /**
   * Handles replacements as the leader. Makes at most one change, because each change is derived from the current
   * configuration.
   */
  #checkAsLeader(nowUs: number, status: StoreStatus): void {
    let changes = this.#replacements.nextChanges(nowUs, status).slice(0, 1);
    for (const formerMember of status.configuration.members) {
      const host = getHost(formerMember);
      const notice = this.#replacements.noticeFor(status, formerMember.id);
      if (notice === null || formerMember.id === status.member) continue;
      this.#identities.deliverNotice(host, notice);
      const { role, directory } = this.#identities.get(host);
      if (role !== 'applicant') continue;
      const applicant = { former: formerMember.id, directory, context: Uint8Array.of(host), isSameVersion: true };
      const admission = this.#replacements.admit(nowUs, status, applicant);
      if (typeof admission !== 'string') changes = admission;
    }
    if (changes.length > 0) this.#member.changeMembership(changes);
  }

  #readNotice({ cluster = 0, registered }: StoreStatus): void {
    const { member: host, stop } = this.#environment;
    const notice = this.#identities.takeNotice(host);
    if (notice === undefined) return;
    const { member, directory, role } = this.#identity;
    const isFounding = role === 'founder' && !registered;
    const verdict = interpretNotice(notice, {
      member: this.#isAwaitingId ? null : member,
      directory,
      cluster,
      isFounding,
    });
    if (verdict === 'superseded')
      stop(new PolderError('DirectoryReplaced', `member ${notice.member} has replaced this member`));
    if (verdict !== 'admitted') return;
    this.#identities.onAdmitted(host, notice.member);
    stop(new PolderError('Admitted', `this host is now member ${notice.member}`));
  }
}
