/**
 * The entry point of each member process in `polder chaos`. It works like `polder serve`, but can inject disk and clock
 * faults.
 */
import { once } from 'node:events';
import { CommandError, ExitCode, messageOf } from '../../exit-code.ts';
import { serve } from '../../serve/serve.ts';
import { resolveServeConfig } from '../../serve/serve-config.ts';
import { FaultyDisk } from './faulty-disk.ts';
import type { MessageFromMember, MessageToMember } from './messages.ts';
import { ShiftedClock } from './shifted-clock.ts';
import { UnsyncedData } from './unsynced-data.ts';

const [configPath = '', syncRecordPath = ''] = process.argv.slice(2);
const config = resolveServeConfig({ config: configPath }, {});
const disk = new FaultyDisk(new UnsyncedData(config.dataDirectory, syncRecordPath));
const clock = new ShiftedClock();
clock.install();

const applyConditions = ({ failNext, ...conditions }: MessageToMember): void => {
  disk.conditions = conditions.disk;
  clock.conditions = conditions.clock;
  if (failNext !== undefined) disk.failNext(failNext);
};
const send = (message: MessageFromMember): void => void process.send?.(message, undefined, undefined, () => undefined);

const [firstMessage] = (await once(process, 'message')) as [MessageToMember];
applyConditions(firstMessage);
process.on('message', applyConditions);

let exitCode: ExitCode = ExitCode.ok;
try {
  await serve(config, true, {
    environment: {
      fileSystem: disk.fileSystem,
      createStorage: (options) => disk.newStorage(options),
      space: { spaceOf: () => disk.getDiskSpace() },
      // A member with a wiped disk rejoins under a new ID. That is normally rate-limited, but a run wipes each member
      // many times.
      replacementIntervalMs: 0,
    },
    onStarted: (member) => {
      send({ type: 'started' });
      member.events.on('role', ({ role, term }) => {
        if (role === 'leader') send({ type: 'becameLeader', term });
      });
    },
  });
} catch (error) {
  process.stderr.write(`error: ${messageOf(error)}\n`);
  exitCode = error instanceof CommandError ? error.exitCode : ExitCode.failure;
}
process.exit(exitCode);
