/** Collects the bodies of one turn of the event loop into requests. */
export function inBatches(
  size: number,
  sendAll: (bodies: string[]) => Promise<unknown>,
): (body: string) => Promise<unknown> {
  let open: { bodies: string[]; sent: Promise<unknown> } | undefined
  return (body) => {
    if (open === undefined || open.bodies.length === size) {
      const bodies: string[] = []
      const sent = new Promise(setImmediate).then(() => {
        if (open?.bodies === bodies) open = undefined
        return sendAll(bodies)
      })
      open = { bodies, sent }
    }
    open.bodies.push(body)
    return open.sent
  }
}
