/** Does what the manual tells an operator to do after a disk is lost: removes the earlier identity of its peer. */
import { expecting, operatingErrors } from '../node/base/tasks.ts'
import type { PeerId } from '../node/index.ts'
import type { Fleet } from './fleet.ts'
import { wiped } from './history.ts'

const lookMs = 5_000

export async function removeWipedPeers(fleet: Fleet, isOver: () => boolean): Promise<void> {
  const { history, world } = fleet
  const names = new Set(history.peerNotes.flatMap(({ peer, text }) => (text === wiped ? peer : [])))
  while (names.size > 0 && !isOver()) {
    await world.sleep(lookMs)
    const running = fleet.peers.filter(({ running }) => running)
    if (running.length < fleet.peers.length) continue
    const isWiped = (id: PeerId) =>
      names.has(history.names.get(id) ?? '') && !running.some(({ peer }) => peer.id === id)
    const host = running.find(({ name, options }) => !names.has(name) && !options.ephemeral) ?? running[0]
    const remove = async (): Promise<void> => {
      const known = [...(host?.registry.keys() ?? [])].flatMap((name) => /^member\/(.*)/.exec(name)?.[1] ?? [])
      for (const id of known as PeerId[]) {
        if (!isWiped(id) || host?.registry.has(`removed/${id}`)) continue
        if (!history.removals.has(id)) history.removals.set(id, history.now)
        await host?.peer.removePeer(id, { force: true })
      }
    }
    await host?.within(remove).catch(expecting(...operatingErrors))
  }
}
