/** `grapevine exchange publish`. */
import type { Headers } from '../../node/index.ts'
import { confirmationsFor, type PlaceOptions, withPeer } from '../connect/open.ts'
import { argumentOf } from '../input/text.ts'
import { countOf, note, tell, writeJson } from '../output.ts'

export async function publish(
  name: string,
  values: string[],
  options: PlaceOptions & { route?: string; key?: string; header?: Headers; mandatory?: boolean },
): Promise<void> {
  const { route, key, header: headers, mandatory } = options
  const sent = await withPeer(options, async (opened, stop) => {
    const exchange = await opened.peer.exchange<string>(name, { codec: 'text' })
    const confirm = await confirmationsFor(opened, undefined, stop)
    const asked = { ...(route && { route }), ...(key && { key }), ...(headers && { headers }), mandatory, confirm }
    const queues: number[] = []
    try {
      for (const value of values) queues.push((await exchange.publish(argumentOf(value), asked)).queues)
    } catch (error) {
      if (queues.length > 0 && options.json) await writeJson({ queues })
      else if (queues.length > 0) tell(`sent ${queues.length} of ${countOf(values.length, 'value')}`)
      throw error
    }
    return queues
  })
  if (options.json) await writeJson({ queues: sent })
  else note(`sent to ${sent.map((queues) => countOf(queues, 'queue')).join(', ')}`)
}
