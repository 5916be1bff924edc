/** `grapevine peer rebalance`. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Balance, PartitionMove, Peer } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { byteText, countOf, note, peerText, table, write, writeJson } from '../output.ts'
import { aborted } from '../process/stop.ts'

interface Options extends PlaceOptions {
  dryRun?: boolean
  rate?: number
  wait: boolean
  status?: boolean
  cancel?: boolean
  timeout?: number
}

const progressMs = 1_000
const hourMs = 3_600_000

export async function rebalance(options: Options): Promise<void> {
  const { dryRun, rate: bytesPerSecond, cancel, status, wait, timeout = hourMs } = options
  await withPeer(options, async ({ peer }, stop) => {
    let balance = await (status ? peer.balance() : peer.rebalance({ dryRun, bytesPerSecond, cancel }))
    const { moves, skipped } = balance
    if (skipped.length > 0 && !cancel)
      note(`${countOf(skipped.length, 'partition')} cannot be planned without all voters: see \`grapevine doctor\``)
    const absent = cancel || status ? [] : (await peer.peers()).filter(({ state }) => state !== 'running')
    if (absent.length > 0) note(`members that are not running get no replicas: ${absent.map(peerText).join(', ')}`)
    if (dryRun && !options.json && moves.length > 0) await write(`${movesTable(balance)}\n`)
    if (dryRun || status || !wait || moves.length === 0) note(cancel && !dryRun ? 'cancelled' : progressOf(balance))
    else {
      balance = await follow(peer, balance, stop, timeout)
      if (balance.moves.length === 0) note(`completed ${countOf(moves.length, 'move')}`)
      else {
        note('stopped waiting, but the moves continue: `grapevine peer rebalance --status` shows what is left')
        process.exitCode = 1
      }
    }
    await (options.json ? writeJson(balance) : write(peersTable(balance)))
  })
}

async function follow(peer: Peer, first: Balance, stop: AbortSignal, timeoutMs: number): Promise<Balance> {
  const endsAt = performance.now() + timeoutMs
  let balance = first
  for (let before = ''; balance.moves.length > 0 && performance.now() < endsAt && !stop.aborted; ) {
    const text = progressOf(balance)
    if (text !== before) note(text)
    before = text
    balance = (await Promise.race([sleep(progressMs).then(() => peer.balance()), aborted(stop)])) ?? balance
  }
  return balance
}

function progressOf({ moves, peers }: Balance): string {
  if (moves.length === 0) return 'nothing to move'
  const bytes = moves.reduce((sum, move) => sum + move.bytes, 0)
  const down = peers.filter(({ id, isRunning }) => !isRunning && moves.some(({ to }) => to.includes(id)))
  const waiting = down.length > 0 ? `; waiting for ${down.map(peerText).join(', ')}` : ''
  return `${countOf(moves.length, 'move')} left, ${byteText(bytes)} to copy${waiting}`
}

function movesTable({ moves, peers }: Balance): string {
  const namesOf = (ids: PartitionMove['to']) =>
    ids.map((id) => peers.find((peer) => peer.id === id)?.name ?? id.slice(-6)).join(', ')
  const rows = moves.map(({ log, queue, partition, from, to, bytes }) => [
    queue === undefined ? `${log}/${partition}` : `queue ${queue}`,
    namesOf(from),
    namesOf(to),
    byteText(bytes),
  ])
  return table(['PARTITION', 'FROM (LEADER FIRST)', 'TO', 'TO COPY'], rows)
}

function peersTable({ peers }: Balance): string {
  const change = (now: string, planned: string) => (now === planned ? now : `${now} -> ${planned}`)
  const rows = peers.map(({ now, planned, ...peer }) => [
    peerText(peer),
    peer.zone ?? '-',
    change(`${now.replicas}`, `${planned.replicas}`),
    change(`${now.leaders}`, `${planned.leaders}`),
    change(byteText(now.bytes), byteText(planned.bytes)),
  ])
  rows.sort(([a = ''], [b = '']) => a.localeCompare(b, 'en', { numeric: true }))
  return table(['PEER', 'ZONE', 'REPLICAS', 'LEADERS', 'SIZE'], rows)
}
