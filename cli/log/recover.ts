import { isError, type Member, type Peer, type RecoveredPartition } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { mayLose } from '../input/confirm.ts'
import { note, peerText, writeJson } from '../output.ts'

type Stuck = RecoveredPartition & { log: string }

/** Without a name, recovers all logs that need it. */
export async function recover(name: string | undefined, options: PlaceOptions & { yes?: boolean }): Promise<void> {
  await withPeer(options, async ({ peer }, stop) => {
    const run = async (names: readonly string[], dryRun: boolean): Promise<Stuck[]> => {
      const each = async (log: string) => (await peer.log(log).recover({ dryRun })).map((found) => ({ log, ...found }))
      return (await Promise.all(names.map(each))).flat()
    }
    const members = await peer.peers()
    const riskOf = (stuck: Stuck) => describe(stuck, members)
    let names = name === undefined ? await allLogs(peer) : [name]
    if (!options.yes) {
      const stuck = await run(names, true)
      const question = { verb: 'recover', object: 'without these records', declined: 'nothing was recovered' }
      if (!(await mayLose({ reasons: stuck.map(riskOf), yes: false, stop }, question))) return
      names = [...new Set(stuck.map(({ log }) => log))]
    }
    const recovered = await run(names, false)
    if (options.json) return writeJson(recovered)
    for (const partition of recovered) note(`recovered: ${riskOf(partition)}`)
    if (recovered.length === 0) note('nothing needs to be recovered: every partition has a majority of its voters')
    const lost = members.filter(
      ({ id, state }) => state !== 'running' && recovered.some(({ missing }) => missing.includes(id)),
    )
    if (lost.length > 0)
      note(`Do not start ${lost.map(peerText).join(', ')} again. Remove each with \`grapevine peer delete\``)
  })
}

/** Lists the logs of applications, and the internal logs of queues, schemas, and Kafka's groups and transactions. */
async function allLogs(peer: Peer): Promise<string[]> {
  const coordinator = '$coordinator'
  const exists = await peer
    .log(coordinator)
    .status()
    .then(
      () => true,
      (error) => {
        if (isError(error, 'NoLog')) return false
        throw error
      },
    )
  // After clusters have merged, the log of a superseded coordinator remains until its state has been taken over.
  const short = [...new Set((await peer.shortfalls()).map(({ name }) => name))]
  const superseded = short.filter((name) => name.startsWith(`${coordinator}@`))
  const internal = short.filter((name) => /^\$(schemas|queues)\./.test(name))
  return [...(await peer.logs()).map((log) => log.name), ...(exists ? [coordinator, ...superseded] : []), ...internal]
}

function describe({ log, partition, end, missing }: Stuck, members: readonly Member[]): string {
  const peers = missing.map((id) => {
    const member = members.find((each) => each.id === id)
    // If a voter is missing although its peer runs, that peer has a new data directory, for example after a restore.
    return member?.state === 'running' ? `the former data directory of ${peerText(member)}` : peerText(member ?? { id })
  })
  return `partition ${partition} of log ${log} continues at offset ${end}, and loses any later records that were stored only on ${peers.join(', ')}`
}
