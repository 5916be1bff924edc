import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import type { TestTools } from '../helper/suite.ts'

export { type NetworkHost, Networks, whyNoNetworks } from '../../sim/real/hosts/network.ts'

/** Collects the output of a process, and kills the process when the test ends. */
export function watch(use: TestTools['use'], child: ChildProcess) {
  const ended = once(child, 'close')
  use(async () => {
    child.kill('SIGKILL')
    await ended
  })
  const said = { output: '', errors: '' }
  child.stdout?.on('data', (piece) => {
    said.output += piece
  })
  child.stderr?.on('data', (piece) => {
    said.errors += piece
  })
  return { child, ended, said }
}
