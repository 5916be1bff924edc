/** `grapevine log bind` and `unbind`. */
import { GrapevineError, type LogBindOptions, type LogTarget } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { note, writeJson } from '../output.ts'

type TargetOptions = PlaceOptions & { queue?: string; exchange?: string }

export async function bind(
  name: string,
  options: TargetOptions & Pick<LogBindOptions, 'route' | 'from'>,
): Promise<void> {
  const { route, from } = options
  const target = targetOf(options)
  await withPeer(options, ({ peer }) => peer.log(name).bind({ ...target, route, from }))
  if (options.json) await writeJson({ log: name, ...target, route })
  else note(`bound log ${name} to ${textOf(target)}`)
}

export async function unbind(name: string, options: TargetOptions): Promise<void> {
  const target = targetOf(options)
  await withPeer(options, ({ peer }) => peer.log(name).unbind(target))
  if (options.json) await writeJson({ log: name, ...target })
  else note(`log ${name} is not bound to ${textOf(target)} any more`)
}

function targetOf({ queue, exchange }: TargetOptions): LogTarget {
  if (queue !== undefined && exchange === undefined) return { queue }
  if (exchange !== undefined && queue === undefined) return { exchange }
  throw new GrapevineError('InvalidOption', 'specify either --queue or --exchange', { option: 'queue' })
}

function textOf(target: LogTarget): string {
  return 'queue' in target ? `queue ${target.queue}` : `exchange ${target.exchange}`
}
