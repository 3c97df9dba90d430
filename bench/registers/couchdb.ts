/** Runs CouchDB as the program of a `Cluster`. */
import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, realpathSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import type { ProcessCluster, ProcessMember, ServerProgram } from '@polder/test-support/process-cluster';
import { waitFor } from '@polder/test-support/waiting';

/** The administrator's password, and the cookie of Erlang's distribution. */
const SECRET = randomUUID();

/** Returns the root of the installation whose `couchdb` is on the PATH, or null. */
export function findCouchDb(): string | null {
  const commands = (process.env['PATH'] ?? '').split(delimiter).map((directory) => join(directory, 'couchdb'));
  const command = commands.find(existsSync);
  return command === undefined ? null : join(realpathSync(command), '../..');
}

/** Erlang's port mapper would outlive the run. Without it, all nodes use one port, so each gets its own address. */
export function couchDbProgram(): ServerProgram {
  return {
    name: 'couchdb',
    command: (member, { members: [first] }) => {
      const { id, host, clientPort, directory } = member;
      const args = [
        `-name ${formatNodeName(member)} -setcookie ${SECRET} -start_epmd false -erl_epmd_port ${first?.peerPort}`,
        `-kernel inet_dist_use_interface {127,0,0,${id}} -kernel prevent_overlapping_partitions false`,
        // Idle schedulers must not spin, because the nodes share the cores.
        '+SDio 16 +Bd -noinput +sbwt none +sbwtdcpu none +sbwtdio none',
      ];
      const settings = [
        `[couchdb]\ndatabase_dir = ${directory}\nview_index_dir = ${directory}`,
        `[chttpd]\nbind_address = ${host}\nport = ${clientPort}`,
        `[admins]\nadmin = ${SECRET}`,
        '[log]\nlevel = error',
      ];
      mkdirSync(directory, { recursive: true });
      writeFileSync(join(directory, 'vm.args'), `${args.join('\n')}\n`);
      writeFileSync(join(directory, 'local.ini'), `${settings.join('\n')}\n`);
      const iniFiles = `${findCouchDb()}/etc/default.ini ${directory}/local.ini`;
      return ['env', `COUCHDB_ARGS_FILE=${directory}/vm.args`, `COUCHDB_INI_FILES=${iniFiles}`, 'couchdb'];
    },
  };
}

/** Joins the nodes, and creates a database that each of them stores and that needs no password. */
export async function createDatabase({ members }: ProcessCluster, name: string): Promise<void> {
  const call = async (member: ProcessMember, method: 'GET' | 'PUT', path: string): Promise<unknown> => {
    const headers = { authorization: `Basic ${btoa(`admin:${SECRET}`)}` };
    const response = await fetch(member.clientUrl + path, { method, headers, ...(method === 'PUT' && { body: '{}' }) });
    if (!response.ok) throw new Error(`CouchDB failed ${method} ${path}: ${await response.text()}`);
    return response.json();
  };
  const [first, ...others] = members as [ProcessMember, ...ProcessMember[]];
  for (const member of members) await waitFor('CouchDB to start', () => call(member, 'GET', '/_up').catch(() => null));
  for (const other of others) await call(first, 'PUT', `/_node/_local/_nodes/${formatNodeName(other)}`);
  for (const member of members) {
    await waitFor('the nodes of CouchDB to connect', async () => {
      const lists = (await call(member, 'GET', '/_membership')) as Record<string, string[]>;
      return Object.values(lists).every((nodes) => nodes.length === members.length);
    });
  }
  await call(first, 'PUT', `/${name}?n=${members.length}`);
  await call(first, 'PUT', `/${name}/_security`);
}

function formatNodeName({ id }: ProcessMember): string {
  return `couchdb@127.0.0.${id}`;
}
