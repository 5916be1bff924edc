/** What the migrations of RabbitMQ and SQS share: the peers, the command under kills, and `--verify`. */
import * as assert from 'uvu/assert'
import { freePort } from '../../../sim/bench/systems/daemon.ts'
import { linesOf, type Neighbourhood, ok, type PeerProcess } from '../../helper/process.ts'
import { until } from '../../helper/until.ts'

/** Returns the last peer of a new cluster, and the port on which it serves the protocol. */
export async function clusterServing(here: Neighbourhood, protocol: string, size: number) {
  const port = await freePort()
  const args = size === 1 ? ['--no-discovery'] : ['--expect-peers', String(size)]
  const names = Array.from({ length: size }, (_, at) => `peer${at}`)
  const serve = ['--serve', `${protocol}=127.0.0.1:${port}`]
  const [peer] = await Promise.all(names.map((name, at) => here.up(name, at === 0 ? [...args, ...serve] : args)))
  await ok(peer.run(['wait']))
  return { peer, port }
}

/** Kills the command each time that a further share of `total` has arrived. */
export async function killOften(
  peer: PeerProcess,
  args: string[],
  { kills, total, arrived }: { kills: number; total: number; arrived(): Promise<number> },
) {
  let count = 0
  for (let kill = 1; kill <= kills; kill++) {
    const running = peer.start(['migrate', ...args])
    const goal = Math.min(total, Math.max(count + 1, (kill * total) / (kills + 2)))
    const hasGrown = async () => {
      count = await arrived()
      return count >= goal
    }
    await Promise.race([until(hasGrown, 600_000, `${goal} messages have arrived`), ok(running.ended)]).catch((error) =>
      assert.unreachable(`${error.message}\n${running.errors()}`),
    )
    await running.kill()
  }
}

export async function finish(peer: PeerProcess, args: string[]) {
  const { stdout } = await ok(peer.run(['migrate', ...args, '--until-safe']))
  assert.match(linesOf(stdout).at(-1), 'Safe to switch')
}

export async function verify(peer: PeerProcess, args: string[]) {
  const { code, stdout, stderr } = await peer.run(['migrate', ...args, '--verify', '--json'])
  assert.ok(stdout.length > 0, stderr)
  const { messages, differences } = JSON.parse(stdout.toString())
  assert.is(code, differences.length === 0 ? 0 : 1)
  return { messages, differences: differences.map(({ name, what }) => `${name}: ${what}`) }
}

export function assertHasAll(found: Iterable<string>, wanted: Iterable<string>) {
  assert.equal([...new Set(wanted).difference(new Set(found))].slice(0, 10), [])
}
