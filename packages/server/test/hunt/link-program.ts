/** A user's service that embeds a member, and so has no other to ask. It tells the oracle whenever it is served. */
import { inProcess } from '@polder/client';
import { startMember } from '../../src/embed/member/member.ts';
import { Relay } from '../../src/transport/tunnels/relay.ts';
import { oracle } from './current-oracle.ts';
import { installProbes, probed } from './guarantee-probes.ts';
import { PEER_PORT } from './hosts.ts';
import { serveOperations } from './operation-server.ts';
import { wrapMethod } from './wrap-method.ts';

const LIMIT = { timeout: 3_000 };
const STRONG = { level: 'strong', ...LIMIT };

const machine = Number(process.env.MEMBER);
installProbes(machine);
wrapMethod(Relay.prototype, 'open', (open) => {
  const stream = open();
  if (stream !== null && oracle.shouldResetTunnel()) setImmediate(() => stream.destroy());
  return stream;
});
const member = await startMember({
  ...oracle.config,
  name: `m${machine}`,
  members: [1, 2, 3, 4, 5].map((id) => ({ id, name: `m${id}`, peerHost: `member-${id}`, peerPort: PEER_PORT })),
  dataDirectory: '/data/member',
  storage: 'memory',
  logTo: { write: (line) => oracle.log(machine, line) },
});
oracle.members[machine] = member;
oracle.links[machine] = probed.host.links;
const store = inProcess(member);

const probes = {
  write: () => store.put(`probe/${machine}`, '', LIMIT),
  read: () => store.get(`probe/${machine}`, LIMIT),
  strong: () => store.registers.write(`probe/${machine}`, '', STRONG),
};
setInterval(() => {
  const startedUs = oracle.nowUs;
  for (const [kind, probe] of Object.entries(probes))
    if (oracle.wantsProbe(machine, kind))
      probe().then(
        () => oracle.onServed(machine, kind, startedUs),
        () => {},
      );
}, 250);

/** Keys that begin with `s` are strong registers, and the others belong to the store. */
serveOperations({
  async read({ key }) {
    const { entry } = await (key.startsWith('s') ? store.registers.read(key, STRONG) : store.get(key, LIMIT));
    return entry ? Number(entry.text) : null;
  },
  async write({ key, value }) {
    await (key.startsWith('s')
      ? store.registers.write(key, String(value), STRONG)
      : store.put(key, String(value), LIMIT));
    return value;
  },
});
polder.exposeRole(() => ({ leads: member.status().role === 'leader', ready: oracle.isFormed }));
