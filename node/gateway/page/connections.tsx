/** Draws lines between elements that have a `data-place` attribute, and redraws them when the layout changes. */
import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'

export interface Connection {
  from: string
  to: string
  /** A number from 0 to 3 that selects the colour of the line. */
  line: number
}

interface Drawn {
  key: string
  line: number
  path: string
  end: [x: number, y: number]
}

export function Connections({ connections, children }: { connections: Connection[]; children: ComponentChildren }) {
  const box = useRef<HTMLElement>(null)
  const [lines, setLines] = useState<Drawn[]>([])
  const wanted = JSON.stringify(connections)
  useLayoutEffect(() => {
    const element = box.current as HTMLElement
    const draw = () => setLines(linesIn(element, JSON.parse(wanted)))
    const resizing = new ResizeObserver(draw)
    for (const part of [element, ...element.children]) resizing.observe(part)
    draw()
    return () => resizing.disconnect()
  }, [wanted])
  return (
    <section class="connections" ref={box} aria-label="Drawing">
      {children}
      <svg aria-hidden="true">
        {lines.map(({ key, line, path, end: [x, y] }) => (
          <g key={key} class={`line-${line}`}>
            <path d={path} />
            <circle cx={x} cy={y} r="3" />
          </g>
        ))}
      </svg>
    </section>
  )
}

function linesIn(box: HTMLElement, connections: Connection[]): Drawn[] {
  const { left, top } = box.getBoundingClientRect()
  const places = new Map(
    [...box.querySelectorAll<HTMLElement>('[data-place]')].map((each) => [each.dataset.place, each]),
  )
  return connections.flatMap(({ from, to, line }) => {
    const [start, end] = [places.get(from)?.getBoundingClientRect(), places.get(to)?.getBoundingClientRect()]
    if (start === undefined || end === undefined) return []
    // A line between two elements of the same column loops out to the right.
    const isBack = end.left < start.right
    const [x1, y1] = [start.right - left, start.top + start.height / 2 - top]
    const [x2, y2] = [(isBack ? end.right : end.left) - left, end.top + end.height / 2 - top]
    const bend = isBack ? 24 : (x2 - x1) / 2
    const path = `M${x1} ${y1}C${x1 + bend} ${y1} ${isBack ? x2 + bend : x2 - bend} ${y2} ${x2} ${y2}`
    return { key: `${from} ${to}`, line, path, end: [x2, y2] }
  })
}
