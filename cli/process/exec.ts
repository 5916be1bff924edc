import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process'
import { once } from 'node:events'
import { fstatSync } from 'node:fs'
import { constants } from 'node:os'
import type { Readable } from 'node:stream'
import { setImmediate as turn } from 'node:timers/promises'
import { assertRunnable } from './runnable.ts'
import { isWindows, signalTree } from './signal-tree.ts'

export interface ExecResult {
  output: Buffer
  /** 128 plus the signal's number if a signal ended the command, as in a shell. */
  exitCode: number
  /** True if SIGPIPE ended the command and our stdout is a pipe. The reader of that pipe has most likely exited. */
  isUnread: boolean
  ms: number
}

export interface ExecOptions {
  value: Uint8Array
  /**
   * Variables to add to the environment; undefined removes a variable. A NUL character is replaced with `␀`, because
   * variables cannot hold NUL.
   */
  env: Record<string, string | undefined>
  /**
   * Where the command's stdout goes. `stderr` keeps our stdout free for JSON, and `output` collects it in the result.
   */
  stdout: 'stdout' | 'stderr' | 'output'
}

/** If the environment is too large, variables longer than this are dropped. Ids and times are always shorter. */
const longVariableMin = 256
const stdoutTargets = { stdout: 1, stderr: 2, output: 'pipe' } as const

/**
 * The commands to kill when this process exits. Each has its own process group, so that Ctrl-C reaches only this
 * process. On Windows, a detached command would open a window of its own instead.
 */
const running = new Set<number>()
process.once('exit', () => {
  for (const pid of running) signalTree(pid, 'SIGKILL')
})

/** Resolves when the command ends, even if it leaves background processes. */
export async function exec(command: string, { value, env, stdout }: ExecOptions): Promise<ExecResult> {
  const began = performance.now()
  const child = start(command, variablesOf(env), stdoutTargets[stdout])
  const { pid = 0 } = child
  if (pid > 0) running.add(pid)
  child.stdin?.on('error', () => {})
  child.stdin?.end(value)
  const output = child.stdout === null ? undefined : gather(child.stdout)
  try {
    const [code, signal] = (await once(child, 'exit')) as [number | null, NodeJS.Signals | null]
    const exitCode = code ?? 128 + (signal === null ? 0 : constants.signals[signal])
    if (exitCode === 126 || exitCode === 127) await assertRunnable(command, true)
    const isUnread = stdout === 'stdout' && exitCode === 128 + constants.signals.SIGPIPE && fstatSync(1).isFIFO()
    const ms = Math.round(performance.now() - began)
    return { exitCode, isUnread, ms, output: (await output?.()) ?? Buffer.alloc(0) }
  } finally {
    running.delete(pid)
  }
}

function start(command: string, env: ExecOptions['env'], stdout: number | 'pipe'): ChildProcess {
  const stdio: StdioOptions = ['pipe', stdout, 2]
  const startWith = (more: ExecOptions['env']) =>
    spawn(command, { shell: true, detached: !isWindows, env: { ...process.env, ...more }, stdio })
  try {
    return startWith(env)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'E2BIG') throw error
    // The kernel limits the total size of the environment. Run the command without a long key instead of failing the
    // record.
    const short = Object.entries(env).map(([name, text = '']) => [
      name,
      text.length > longVariableMin ? undefined : text,
    ])
    return startWith(Object.fromEntries(short))
  }
}

function variablesOf(env: ExecOptions['env']): ExecOptions['env'] {
  return Object.fromEntries(Object.entries(env).map(([name, text]) => [name, text?.replaceAll('\0', '␀')]))
}

/**
 * Collects a command's output. Background processes may keep the pipe open, so it is drained afterwards to keep them
 * from blocking.
 */
function gather(stream: Readable): () => Promise<Buffer> {
  const pieces: Buffer[] = []
  const onData = (piece: Buffer) => pieces.push(piece)
  stream.on('data', onData)
  return async () => {
    for (let count = -1; count < pieces.length; ) {
      count = pieces.length
      // One turn of the event loop reads the available data. Two turns are awaited, because the current turn may be
      // half over.
      await turn()
      await turn()
    }
    stream.off('data', onData)
    stream.resume()
    return Buffer.concat(pieces)
  }
}
