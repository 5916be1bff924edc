/** Plays the spread of the chosen record. */
import { Pace, spreadSeconds } from '../../../node/base/spread/pace.ts'
import { timeText } from '../../../node/base/spread/tree.ts'
import { type Journey, spreadOf } from '../journey.ts'
import { drawJourney } from '../picture.ts'
import { showAccount } from './account.ts'
import { showChooser } from './chooser.ts'
import { clicked, data, element, fill } from './data.ts'
import { Player } from './player.ts'

export function showSpread(): void {
  if (data.batches.length === 0) return
  element('spread').hidden = false
  let journey: Journey
  let pace: Pace
  const player = new Player({
    button: 'spread-play',
    slider: 'spread-scrub',
    end: spreadSeconds,
    speed: () => 1 / 1_000,
    onMove: (second) => {
      element('tree').querySelector('svg')?.setCurrentTime(second)
      fill('spread-clock', timeText(pace.msOf(second)))
    },
  })
  const draw = (peer?: string) => {
    const { tree } = spreadOf(journey.batch, data.peers)
    pace = new Pace(tree)
    fill('tree', drawJourney(journey, data.peers, peer))
    element('tree').querySelector('svg')?.pauseAnimations()
    showAccount(journey, tree, peer)
    player.stopAt(spreadSeconds)
  }
  element('tree').addEventListener('click', (event) => {
    const peer = clicked(event, 'peer')
    if (peer !== undefined) draw(peer)
  })
  showChooser((chosen, isByUser) => {
    journey = chosen
    draw()
    if (isByUser && !matchMedia('(prefers-reduced-motion: reduce)').matches) player.playFrom(0)
  })
}
