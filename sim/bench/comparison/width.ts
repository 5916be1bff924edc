/** Measures what it costs to spread the same messages over 100 partitions or queues instead of three. */
import { tmpdir } from 'node:os'
import type { Brokers } from '../brokers.ts'
import type { Comparison, Turn } from '../compare.ts'
import { flushesOf } from '../flushes.ts'
import { rateFigure, type ServedOptions, servedComparison } from './served.ts'

export type Sending = () => Promise<{ records: number; perSecond: number }>

interface WidthOptions extends Omit<ServedOptions, 'figures' | 'aims' | 'measure'> {
  /** Creates `width` partitions or queues, and returns the work to measure. */
  prepare(brokers: Brokers, name: string, width: number): Promise<Sending>
}

const [few, many] = [3, 100]

export function widthComparison({ prepare, ...rest }: WidthOptions): Comparison<string> {
  return servedComparison({
    ...rest,
    figures: [many, few].flatMap((width) => [
      rateFigure(`over ${width}:`),
      { name: `syncs over ${width}:`, unit: '/s', better: 'less' },
    ]),
    aims: [{ of: 'grapevine', figure: `over ${many}:`, to: 'grapevine', toFigure: `over ${few}:`, ratio: 0.7 }],
    async measure(brokers) {
      const figures: Turn['figures'] = {}
      const flushes = () => flushesOf(tmpdir()) ?? Number.NaN
      // The first run warms up the server.
      for (const [at, width] of [few, few, many].entries()) {
        const send = await prepare(brokers, `run-${at}`, width)
        const before = flushes()
        const { records, perSecond } = await send()
        figures[`over ${width}:`] = perSecond
        figures[`syncs over ${width}:`] = ((flushes() - before) * perSecond) / records
      }
      return figures
    },
  })
}
