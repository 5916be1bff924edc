/** Runs the command of `grapevine dev -- COMMAND`. */
import { once } from 'node:events'
import { constants } from 'node:os'
import { isatty } from 'node:tty'
import { spawn } from 'cross-spawn'
import { tell } from '../output.ts'
import { isWindows, signalTree } from '../process/signal-tree.ts'
import { onOwnInterrupt } from './interrupt.ts'

/** Resolves with the exit code, as a shell would report it. */
export async function runChild([program = '', ...args]: readonly string[], env: NodeJS.ProcessEnv): Promise<number> {
  // A process group of its own lets us end everything that the command has started. It could not use a terminal.
  const detached = !isWindows && ![0, 1, 2].some(isatty)
  // The command may announce itself, and the user answer with a signal, before `spawn` has returned.
  for (const signal of ['SIGTERM', 'SIGHUP', 'SIGQUIT'] as const) process.on(signal, () => send(signal))
  if (detached) process.on('SIGINT', () => send('SIGINT'))
  else onOwnInterrupt(() => send('SIGINT'))
  // On Windows, this library finds scripts such as `npm.cmd`, and quotes their arguments.
  const child = spawn(program, args, { env, detached, stdio: 'inherit' })
  const send = (signal: NodeJS.Signals) => {
    const isTree = detached || (isWindows && child.exitCode === null)
    if (isTree && child.pid !== undefined) signalTree(child.pid, signal)
    else child.kill(signal)
  }
  try {
    const [code, signal] = (await once(child, 'exit')) as [number | null, NodeJS.Signals]
    return code ?? 128 + constants.signals[signal]
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code === 'ENOENT'
    tell(`grapevine: cannot run ${program}: ${isMissing ? 'there is no such command' : (error as Error).message}`)
    return isMissing ? 127 : 126
  } finally {
    send('SIGKILL')
  }
}

/** Amazon's SDKs refuse to work without credentials and a region. The user's own stay in effect. */
export function environmentWith(variables: Readonly<Record<string, string>>): NodeJS.ProcessEnv {
  const { AWS_ACCESS_KEY_ID: key, AWS_PROFILE: profile, AWS_REGION, AWS_DEFAULT_REGION } = process.env
  const region = AWS_REGION || AWS_DEFAULT_REGION || 'us-east-1'
  const credentials = !key && !profile && { AWS_ACCESS_KEY_ID: 'test', AWS_SECRET_ACCESS_KEY: 'test' }
  const amazon = variables.AWS_ENDPOINT_URL_SQS && { ...credentials, AWS_REGION: region, AWS_DEFAULT_REGION: region }
  return { ...process.env, ...amazon, ...variables }
}
