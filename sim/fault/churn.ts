/** The `churn` fault: kills and restarts the given peers in turn, until the fault ends. */
import { background } from '../background.ts'
import type { End, Target } from './target.ts'

export function churn(
  target: Target,
  { peers, everyMs, downMs }: { peers: string[]; everyMs: number; downMs: number },
): End {
  let over = false
  const down = new Map<string, End>()
  background(
    (async () => {
      for (let at = 0; !over; at = (at + 1) % peers.length) {
        const name = peers[at] as string
        const start = target.kill(name)
        if (start !== undefined) {
          down.set(name, start)
          background(
            target.sleep(downMs).then(() => {
              if (down.delete(name)) start()
            }),
          )
        }
        await target.sleep(everyMs)
      }
    })(),
  )
  return () => {
    over = true
    for (const start of down.values()) start()
    down.clear()
  }
}
