/** Tells the inventory about the process of this peer: its disk, memory, open files and invites. */
import type { InventoryParts } from '../../broker/inventory/parts.ts'
import type { Pressure } from '../../broker/pressure.ts'
import { currentOf } from '../../cluster/secret/keyring.ts'
import type { Assembly, MessagingModules, NetworkModules } from './assembly.ts'

export async function describeProcess(
  { ports, events }: Assembly,
  { store, logs, gate }: NetworkModules & MessagingModules,
  pressure: Pressure,
): ReturnType<InventoryParts['describePeer']> {
  const { space } = store
  const [files] = await Promise.all([ports.openFiles?.(), space.measure()])
  const memory = ports.memory?.()
  const resources = [
    { name: 'memory', used: memory?.memoryBytes, max: pressure.memoryBytesMax },
    { name: 'memory-store', used: store.bytes(), max: ports.disk.isMemory ? ports.disk.bytesMax : undefined },
    { name: 'open-files', used: files?.used, max: files?.max },
  ]
  const invites = gate?.tickets.expiries(currentOf(gate.keyring)) ?? []
  return {
    ...memory,
    upMs: Math.floor(ports.clock.now()) - logs.run,
    isDiskFull: events.storage !== 'open',
    isDraining: logs.queues.isDraining,
    freeBytes: space.freeBytes,
    freeBytesMin: space.freeBytesMin,
    blockedBy: pressure.shortage ?? (events.storage === 'full' ? 'disk' : undefined),
    resources: resources.flatMap(({ name, used = 0, max = 0 }) =>
      max > 0 && max < 2 ** 53 ? { name, used, max } : [],
    ),
    expiries: invites
      .sort((a, b) => a - b)
      .slice(0, 100)
      .map((at, index) => ({ kind: 'invite', name: `invite ${index + 1}`, at })),
  }
}
