/** Plays the run: the mesh, and what happens at the chosen time. */
import { tag } from '../../../node/base/spread/markup.ts'
import { address, clicked, connectionsAt, data, element, endMs, fill, isUp, stepAt } from './data.ts'
import { faults, faultsAt } from './faults.ts'
import { showMesh, showMeshLegend } from './mesh.ts'
import { Player } from './player.ts'
import { clockText, whole } from './text.ts'
import { showCursor, showTimeline } from './timeline.ts'

const marksShown = 5

export function showStage(): void {
  let centre: string | undefined
  const player = new Player({
    button: 'play',
    slider: 'scrub',
    end: endMs,
    speed: () => Number(element<HTMLSelectElement>('speed').value),
    onMove: (ms) => {
      showMesh(ms, centre)
      showCursor(ms)
      showMoment(ms)
    },
  })
  showMeshLegend()
  showTimeline((ms) => player.stopAt(ms))
  element('mesh').addEventListener('pointerdown', (event) => {
    centre = clicked(event, 'member') ?? centre
    showMesh(player.position, centre)
  })
  player.stopAt(firstMs())
}

/** The time in the address, or else the middle of the first partition or fault. */
function firstMs(): number {
  const seconds = Number.parseFloat(address.get('t') ?? '')
  if (!Number.isNaN(seconds)) return 1_000 * seconds
  const first = faults.find(({ event }) => event.kind === 'partition') ?? faults[0]
  return first ? (first.at + first.end) / 2 : endMs / 2
}

function showMoment(ms: number): void {
  const { judged, activity } = data
  fill('clock', clockText(ms))
  fill('phase', judged && (ms < judged.safetyMs ? 'faults and traffic' : 'healed: everything must come right'))
  const active = faultsAt(ms).map(({ text, color }) => tag('li', { style: `--mark: ${color}` }, text))
  const marks = data.marks
    .filter(({ at }) => at <= ms)
    .slice(-marksShown)
    .map(({ at, text }) => tag('li', { style: '--mark: var(--ink)' }, tag('small', {}, clockText(at)), ` ${text}`))
  fill('now', active.length === 0 ? tag('li', {}, 'no fault') : active, marks)
  const rateOf = (counts: number[] | undefined) => counts && ((counts[stepAt(ms)] ?? 0) * 1_000) / activity.stepMs
  const figures: [string, number | undefined][] = [
    ['published/s', rateOf(activity.published)],
    ['confirmed/s', rateOf(activity.confirmed)],
    [judged ? 'delivered/s' : 'copied/s', rateOf(activity.delivered)],
    ['connections', connectionsAt(ms).length],
    ['peers up', data.peers.filter((name) => isUp(name, ms)).length],
  ]
  fill(
    'rates',
    figures.map(([name, value]) => value !== undefined && [tag('dt', {}, name), tag('dd', {}, whole(value))]),
  )
}
