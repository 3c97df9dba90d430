import { runProgram } from '../src/program.ts';

/** Runs a command without the cost of a new process, for steps that need no signals, pipes or child processes. */
export async function runInProcess(...args: string[]) {
  let stdout = '';
  let stderr = '';
  const code = await runProgram(args, {
    data: (text) => void (stdout += `${text}\n`),
    bytes: (bytes) => void (stdout += Buffer.from(bytes).toString()),
    progress: (text) => void (stderr += `${text}\n`),
    style: (_, text) => text,
  });
  return { code, stdout, stderr };
}
