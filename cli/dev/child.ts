/** Runs the command of `grapevine dev -- COMMAND`. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { constants } from 'node:os'
import { isatty } from 'node:tty'
import { tell } from '../output.ts'

const passedSignals = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const

/** Resolves with the exit code, as a shell would report it. */
export async function runChild([program = '', ...args]: readonly string[], env: NodeJS.ProcessEnv): Promise<number> {
  // A process group of its own lets us end everything that the command has started. It could not use a terminal.
  const isWindows = process.platform === 'win32'
  const detached = !isWindows && ![0, 1, 2].some(isatty)
  // The command may announce itself, and the user answer with a signal, before `spawn` has returned.
  for (const signal of passedSignals) process.on(signal, () => send(signal))
  const child = spawn(program, args, { env, detached, stdio: 'inherit', shell: isWindows })
  const send = (signal: NodeJS.Signals) => {
    if (!detached || child.pid === undefined) return void child.kill(signal)
    try {
      process.kill(-child.pid, signal)
    } catch (error) {
      // The group has ended. macOS answers EPERM if only zombies are left.
      if (!['ESRCH', 'EPERM'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
    }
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
