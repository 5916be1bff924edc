/** The longest delay of a Node timer, about 24 days. A timer with a longer delay fires immediately. */
const timerMsMax = 2 ** 31 - 1

export function after(ms: number, act: () => void): () => void {
  let timer: NodeJS.Timeout
  const wait = (leftMs: number) => {
    const next = leftMs > timerMsMax ? () => wait(leftMs - timerMsMax) : act
    timer = setTimeout(next, Math.min(leftMs, timerMsMax))
  }
  wait(ms)
  return () => clearTimeout(timer)
}
