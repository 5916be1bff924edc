/** Collects the failed assertions of the peers in this process, and those that child processes log to a pipe. */
import { subscribe } from 'node:diagnostics_channel'

const failures: Error[] = []
const marker = 'broken invariant '

subscribe('grapevine:assertion', (error) => failures.push(error as Error))

subscribe('child_process', ({ process: child }) =>
  child.once('spawn', () => {
    const { stderr } = child
    if (!stderr) return
    // A listener for `data` would start the flow, and take the output from a test that reads it later.
    const push = stderr.push.bind(stderr)
    stderr.push = (piece, encoding) => {
      if (piece?.includes(marker)) failures.push(new Error(`process ${child.pid} logged: ${piece}`))
      return push(piece, encoding)
    }
  }),
)

/** Returns the failures since the last call. A test that expects a failure must take it. */
export function takeFailedAssertions(): Error[] {
  return failures.splice(0)
}
