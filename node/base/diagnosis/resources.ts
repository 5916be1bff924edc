/** Finds what has run out or will soon run out or expire, on any peer. The alert rules use the same thresholds. */
import type { InventoryPeer, InventoryQuota } from '../types.ts'
import { commandText } from '../wire/shell.ts'
import type { Facts } from './facts.ts'
import { bytesText, durationText, type Finding, peerText, risk, wrong } from './finding.ts'

const usedShareMax = 0.8
/** The warning for the disk begins at this multiple of its watermark. */
const watermarksMin = 4
const hourMs = 3_600_000
const noticeMs = { certificate: 14 * 24 * hourMs, invite: hourMs }

const advice: Readonly<Record<string, string>> = {
  memory: 'Let consumers catch up, spread the clients over more peers, or restart the peer with a higher --max-memory.',
  'memory-store': 'Consume or delete messages, or start the peer with a data directory.',
  'open-files': 'Raise the limit (`ulimit -n`, or LimitNOFILE in systemd), and restart the peer.',
  connections: 'Find the application that leaks connections with `grapevine inventory connections`, or add peers.',
  'registry-entries': 'Delete the queues, bindings and topics that you no longer need.',
  'registry-bytes': 'Delete the queues, bindings and topics that you no longer need.',
  topics: 'Delete the topics and queues that you no longer need, or add peers.',
  sessions: 'Delete abandoned sessions, or let them expire with --mqtt-session-expiry.',
  'retained-values': 'Remove retained values by retaining an empty value.',
}

export function resourceFindings({ inventory, status, at }: Facts): Finding[] {
  const { peers = [], quotas = [] } = inventory ?? {}
  return [
    // `disk.ts` reports the full disk of the examined peer.
    ...peers.flatMap((peer) => (peer.id === status?.id && status.state === 'full' ? [] : diskFindings(peer))),
    ...peers.flatMap(useFindings),
    ...peers.flatMap((peer) => expiryFindings(peer, at)),
    ...quotas.flatMap(quotaFindings),
  ]
}

function diskFindings(peer: InventoryPeer): Finding[] {
  if (peer.disk === undefined) return []
  const { freeBytes, freeBytesMin } = peer.disk
  const has = `The disk of peer ${peerText(peer)} has ${bytesText(freeBytes)} free`
  const remedy = 'Free some space there, consume or purge queues, or shorten the retention of topics and logs.'
  const isFull = freeBytes < freeBytesMin
  if (isFull || peer.blockedBy === 'disk') {
    const why = isFull
      ? `below its watermark of ${bytesText(freeBytesMin)}`
      : 'but the peer or half of the running peers are short of space'
    const advice = isFull
      ? remedy
      : 'Free some space on the peers that are low on disk, or start the peers that are down. If there are none, check the quota of the file system.'
    return [wrong('disk-full', `${has}, ${why}. Its publishers are blocked, and consumers go on.`, advice)]
  }
  if (freeBytes >= watermarksMin * freeBytesMin) return []
  return [risk('disk-nearly-full', `${has}. Publishers will be blocked below ${bytesText(freeBytesMin)}.`, remedy)]
}

function useFindings(peer: InventoryPeer): Finding[] {
  return peer.resources.flatMap(({ name, used, max }) => {
    const textOf = /memory|bytes/.test(name) ? bytesText : String
    const uses = `Peer ${peerText(peer)} uses ${textOf(used)} of ${textOf(max)} for ${name.replace('-', ' ')}.`
    const remedy = advice[name] ?? 'Add peers.'
    if (name === 'memory' && peer.blockedBy === 'memory')
      return wrong('memory-full', `${uses} Its publishers are blocked, and consumers go on.`, remedy)
    return used >= usedShareMax * max ? risk('running-out', uses, remedy) : []
  })
}

function expiryFindings(peer: InventoryPeer, now: number): Finding[] {
  return peer.expiries.flatMap(({ kind, name, at }) => {
    if (at - now > noticeMs[kind]) return []
    const when = at > now ? `expires in ${durationText(at - now)}` : `expired ${durationText(now - at)} ago`
    if (kind === 'invite') {
      const remedy = 'If a peer has yet to join with it, issue a new invite with `grapevine invite --expires 24h`.'
      return risk('invite-expires', `An invite of peer ${peerText(peer)} ${when}.`, remedy)
    }
    const says = `The certificate ${name} of peer ${peerText(peer)} ${when}.`
    return (at > now ? risk : wrong)(
      'certificate-expires',
      says,
      'Replace its files. The peer reloads them within seconds.',
    )
  })
}

function quotaFindings({ kind, name, limit, used, max }: InventoryQuota): Finding[] {
  if (used < usedShareMax * max || used === 0) return []
  const [what, textOf] = {
    maxQueues: ['queues', String],
    maxConnections: ['connections', String],
    maxStorageBytes: ['storage', bytesText],
  }[limit] as [string, typeof bytesText]
  const uses = `The ${kind} ${name} uses ${textOf(used)} of its quota of ${textOf(max)} for ${what}.`
  const remedy = `Remove what it no longer needs, or raise the quota with ${commandText(`${kind} set`, [name])}.`
  if (used < max) return [risk('quota-nearly-reached', uses, remedy)]
  return [
    limit === 'maxStorageBytes'
      ? wrong('quota-reached', `${uses} Its publishers are refused.`, remedy)
      : risk('quota-reached', `${uses} Further ${what} are refused.`, remedy),
  ]
}
