/**
 * Runs a command that must not outlive a lock. The command gets its own process group, so that signals also reach its
 * child processes.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { getSystemProgram, wrapBatchFile } from '../batch-file.ts';
import type { Terminal } from '../terminal.ts';
import { escapeControls } from '../visible-text.ts';

/** The exit codes of a POSIX shell. */
const NOT_EXECUTABLE = 126;
const NOT_FOUND = 127;
const SIGNAL_BASE = 128;
const POLL_MS = 20;
const HAS_PROCESS_GROUPS = process.platform !== 'win32';

/**
 * A script that kills the command's process group when the watchdog's stdin closes. That happens whenever the `polder`
 * process dies, even from SIGKILL.
 */
const WATCHDOG = "process.stdin.resume().on('close', () => process.kill(-process.argv[1], 'SIGKILL'))";

export interface GuardOptions {
  readonly env: NodeJS.ProcessEnv;
  /** Aborted to stop the command. The abort reason names the OS signal to forward. SIGKILL follows after `graceMs`. */
  readonly stopSignal: AbortSignal;
  readonly graceMs: number;
  /** Aborted when the lock is lost. The command gets SIGTERM, and SIGKILL after `lossGraceMs`. */
  readonly lossSignal: AbortSignal;
  readonly lossGraceMs: number;
  readonly terminal: Terminal;
}

/**
 * Returns the command's exit code, as a shell reports it. If `stopSignal` or `lossSignal` was aborted, also waits for
 * the rest of the process group to exit.
 */
export async function runGuarded(file: string, args: readonly string[], options: GuardOptions): Promise<number> {
  // Ctrl-Z may arrive after the command has started, but before `supervise` installs its handler. This empty listener
  // makes Node defer the signal. Without it, Node would be suspended while the command kept running.
  const deferSuspend = (): void => {};
  if (HAS_PROCESS_GROUPS) process.on('SIGTSTP', deferSuspend);
  try {
    return await startAndSupervise(file, args, options);
  } finally {
    process.off('SIGTSTP', deferSuspend);
  }
}

async function startAndSupervise(file: string, args: readonly string[], options: GuardOptions): Promise<number> {
  let child: ChildProcess;
  try {
    const invocation = wrapBatchFile(file, args);
    child = spawn(invocation.file, invocation.args, {
      env: options.env,
      stdio: 'inherit',
      detached: HAS_PROCESS_GROUPS,
      ...invocation.options,
    });
    if (child.pid === undefined) await once(child, 'spawn');
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException;
    const reason = { ENOENT: 'command not found', EACCES: 'permission denied', UnsafeArgument: message }[code] ?? code;
    options.terminal.progress(
      `${options.terminal.style('red', 'error:')} Cannot run "${escapeControls(file)}": ${escapeControls(reason)}.`,
    );
    return code === 'ENOENT' ? NOT_FOUND : NOT_EXECUTABLE;
  }
  const watchdog = HAS_PROCESS_GROUPS ? startWatchdog(child) : null;
  try {
    return await supervise(child, options);
  } finally {
    watchdog?.kill('SIGKILL');
  }
}

function startWatchdog({ pid }: ChildProcess): ChildProcess {
  const watchdog = spawn(process.execPath, ['-e', WATCHDOG, String(pid)], {
    env: { ...process.env, NODE_OPTIONS: '' },
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  });
  // Ignore a failed spawn, because the watchdog is needed only if this process gets SIGKILL.
  return watchdog.on('error', () => {});
}

async function supervise(child: ChildProcess, options: GuardOptions): Promise<number> {
  const { stopSignal, lossSignal, terminal } = options;
  const timers: NodeJS.Timeout[] = [];
  let isKilled = false;
  const terminate = (signal: NodeJS.Signals, graceMs: number): void => {
    signalGroup(child, signal);
    const kill = (): void => {
      isKilled = true;
      signalGroup(child, 'SIGKILL');
    };
    timers.push(setTimeout(kill, graceMs));
  };
  const onStop = (): void => terminate(stopSignal.reason, options.graceMs);
  const onLost = (): void => {
    terminate('SIGTERM', options.lossGraceMs);
    terminal.progress('The lock is lost. Stopping the command.');
  };
  // Ctrl-Z suspends this process, which then stops renewing the lock's lease. The signal does not reach the command's
  // process group, so suspend that group explicitly.
  const onSuspend = (): void => {
    signalGroup(child, 'SIGSTOP');
    process.kill(process.pid, 'SIGSTOP');
    // Execution continues here after SIGCONT. The lease may have expired meanwhile. `aborted` detects that, because its
    // getter compares the lease's deadline with the clock.
    if (!lossSignal.aborted) signalGroup(child, 'SIGCONT');
  };
  stopSignal.addEventListener('abort', onStop);
  lossSignal.addEventListener('abort', onLost);
  if (HAS_PROCESS_GROUPS) process.on('SIGTSTP', onSuspend);
  try {
    const [code, signal] = (await once(child, 'exit')) as [number, null] | [null, NodeJS.Signals];
    const isShuttingDown = (): boolean => timers.length > 0 && !isKilled && isGroupAlive(child);
    while (isShuttingDown()) await sleep(POLL_MS);
    return signal === null ? code : SIGNAL_BASE + constants.signals[signal];
  } finally {
    for (const timer of timers) clearTimeout(timer);
    stopSignal.removeEventListener('abort', onStop);
    lossSignal.removeEventListener('abort', onLost);
    process.off('SIGTSTP', onSuspend);
  }
}

/**
 * Whether the group has a live process. On Linux, zombies do not count: they accept signals, and a container's init
 * process may never reap them.
 */
function isGroupAlive(child: ChildProcess): boolean {
  if (!signalGroup(child, 0)) return false;
  if (process.platform !== 'linux' || !existsSync('/proc/self/stat')) return true;
  return readdirSync('/proc').some((pid) => /^\d+$/.test(pid) && readProcessGroup(pid) === child.pid);
}

/** Returns the process group of a process, or null if it has exited. See proc_pid_stat(5). */
function readProcessGroup(pid: string): number | null {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    const [state, , group] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return state === 'Z' ? null : Number(group);
  } catch {
    return null;
  }
}

/** Returns whether the group still has a process that may be signalled. */
function signalGroup(child: ChildProcess, signal: NodeJS.Signals | 0): boolean {
  if (!HAS_PROCESS_GROUPS && signal !== 0) killProcessTree(child);
  if (!HAS_PROCESS_GROUPS || child.pid === undefined) return child.kill(signal === 0 ? 0 : 'SIGKILL');
  try {
    return process.kill(-child.pid, signal);
  } catch {
    return false;
  }
}

/** Kills a command and its descendants on Windows. Killing only the cmd.exe of a batch file would leave the work running. */
function killProcessTree({ pid, exitCode, signalCode }: ChildProcess): void {
  // After the exit, the ID may belong to another process.
  if (exitCode !== null || signalCode !== null) return;
  spawnSync(getSystemProgram('taskkill.exe'), ['/pid', String(pid), '/t', '/f'], { stdio: 'ignore' });
}
