/** Bugs that a test injects into the simulated members, to show that the search finds them. */
import { SelfReplacement } from '../../host/membership/self-replacement.ts';
import { HashExchange } from '../../store/integrity/hash-exchange.ts';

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
};

function fillMissingHashes(choose) {
  const { collect } = HashExchange.prototype;
  HashExchange.prototype.collect = async function (peers) {
    const round = await collect.call(this, peers);
    for (const id of [1, 2, 3]) round?.hashes.set(id, round.hashes.get(id) ?? choose([...round.hashes.values()]));
    return round;
  };
}
