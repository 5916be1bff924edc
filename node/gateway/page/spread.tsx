/** Draws how a record spread from its publisher, and lets the user replay it. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { drawSpread } from '../../base/spread/drawing.ts'
import { playSeconds } from '../../base/spread/pace.ts'
import type { Tree } from '../../base/spread/tree.ts'
import { peerLabel, useMembers } from './cluster.ts'

export function Spread({ tree }: { tree: Tree }) {
  useMembers()
  const place = useRef<HTMLDivElement>(null)
  const [chosen, choose] = useState<string>()
  const { source } = drawSpread(tree, { nameOf: peerLabel, chosen })
  useLayoutEffect(() => {
    if (place.current === null) return
    // `drawSpread` has escaped every text.
    place.current.innerHTML = source
    seek(place.current, playSeconds)
  }, [source])
  return (
    <>
      <h2>Spread</h2>
      <button type="button" onClick={() => seek(place.current, 0)}>
        Replay
      </button>
      <div ref={place} class="spread" onPointerUp={({ target }) => choose((target as SVGElement).dataset.peer)} />
    </>
  )
}

function seek(place: Element | null, second: number): void {
  place?.querySelector('svg')?.setCurrentTime(second)
}
