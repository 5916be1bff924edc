/** Runs transactions on simulated peers, and reads their results. */
import { on } from '../../cluster/claim/mesh.ts'
import { codeOf } from '../../helper/mesh.ts'

let ends = 0

/** Reads partition 0 of a log on a simulated peer, up to its current end. Waits while a transaction is open. */
export function valuesIn(host, name: string): Promise<unknown[]> {
  const key = `end ${ends++}`
  return on(host, async (peer) => {
    const log = peer.log(name)
    await log.append(0, { key, partition: 0 })
    const values = []
    for await (const record of log.read({ from: 'earliest', partition: 0 })) {
      if (record.key === key) break
      if (!record.key?.startsWith('end ')) values.push(record.value)
    }
    return values
  })
}

export async function coordinatorAmong(hosts) {
  const { state } = await on(hosts[0], (peer) => peer.log('$coordinator').status())
  return hosts.find(({ peer }) => peer.id === state[0].leader)
}

/** Begins a transaction that appends one record. `commit` lets it continue, and resolves with its error code. */
export async function begin(host, producer, name, value) {
  const [appended, mayEnd] = [Promise.withResolvers(), Promise.withResolvers<void>()]
  const running = on(host, (peer) =>
    producer.transaction(async (tx) => {
      appended.resolve(await tx.append(peer.log(name), value))
      await mayEnd.promise
    }),
  )
  const code = codeOf(running)
  await Promise.race([appended.promise, running])
  return {
    commit: () => {
      host.within(mayEnd.resolve)
      return code
    },
  }
}
