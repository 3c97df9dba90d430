/** Bugs that a test injects into the simulated members, to show that the search finds them. */
import { SelfReplacement } from '../../src/host/membership/self-replacement.ts';
import { Requests } from '../../src/host/requests.ts';
import { SessionSequencer } from '../../src/host/session.ts';
import { Drain } from '../../src/registers/drain.ts';
import { MembershipSynchronizer } from '../../src/registers/membership-synchronizer.ts';
import { FileDisk } from '../../src/storage/disk/file-disk.ts';
import { HashExchange } from '../../src/store/integrity/hash-exchange.ts';
import { FailureDetector } from '../../src/transport/keep-alive.ts';
import { wrapMethod } from './wrap-method.ts';

export const BUGS = {
  'takes any notice for its admission'() {
    const { onNotice } = SelfReplacement.prototype;
    SelfReplacement.prototype.onNotice = function (notice) {
      onNotice.call(this, this.isAwaitingId ? { ...notice, directory: this.newDirectoryId } : notice);
    };
  },
  'keeps its damaged files'() {
    SelfReplacement.prototype.onFailure = (error) => error;
  },
  'takes a missing hash for 0': () => fillMissingHashes(() => 0),
  'takes silence for agreement': () => fillMissingHashes(([hash]) => hash),
  'removes a voter before the new one has the registers'() {
    MembershipSynchronizer.prototype.findChangeBlocker = () => null;
  },
  'acknowledges before its sync'() {
    const { submit } = FileDisk.prototype;
    FileDisk.prototype.submit = function (token, operation) {
      if (operation.type !== 'sync' || !operation.file.endsWith('.wal')) return submit.call(this, token, operation);
      // The token completes with the write. The sync follows at once, under a token that nobody awaits.
      submit.call(this, token, { type: 'size', file: operation.file });
      submit.call(this, -token, operation);
    };
    const { onComplete } = FileDisk.prototype;
    FileDisk.prototype.onComplete = function (deliver) {
      onComplete.call(this, (token, result) => token > 0 && deliver(token, result));
    };
  },
  'renews a lease without a quorum'() {
    wrapMethod(Requests.prototype, 'read', async function (read, query) {
      const local = query.type === 'leaseGet' ? this.readLocally(query) : null;
      return local?.value.type === 'ok' ? local : read();
    });
  },
  'reports a resent command as not applied'() {
    wrapMethod(SessionSequencer.prototype, 'run', (run, _, { retry }) =>
      run().catch((error) => Promise.reject(!retry && error.cause?.outcome === 'notApplied' ? error.cause : error)),
    );
  },
  'trusts its log after a failed sync'() {
    const { submit } = FileDisk.prototype;
    FileDisk.prototype.submit = function (token, operation) {
      submit.call(this, token, { ...operation, rewrite: undefined });
    };
  },
  'is removed before it has drained'() {
    Drain.prototype.findChangeBlocker = () => null;
  },
  'never times out a silent peer'() {
    FailureDetector.prototype.checkForTimeout = () => false;
  },
};

function fillMissingHashes(choose) {
  const { collect } = HashExchange.prototype;
  HashExchange.prototype.collect = async function (peers) {
    const round = await collect.call(this, peers);
    for (const id of [1, 2, 3]) round?.hashes.set(id, round.hashes.get(id) ?? choose([...round.hashes.values()]));
    return round;
  };
}
