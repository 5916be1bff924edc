/** Records events and durations as they occur. `exposition.ts` reads all other metrics from the peer at scrape time. */
import { severeEvents } from '../../base/events.ts'
import type { Disk, DiskFile, Meter, Snapshot } from '../../base/ports.ts'
import type { PeerEvent } from '../../base/types.ts'
import type { Exposition } from './exposition.ts'
import { Histogram } from './histogram.ts'

export class Metrics implements Meter {
  readonly #now: () => number
  readonly #confirm = new Histogram(
    'grapevine_publish_confirm_seconds',
    'Time from storing a batch on this peer until the requested number of other peers has confirmed it',
  )
  readonly #arrival = new Histogram(
    'grapevine_arrival_delay_seconds',
    'Time from the creation of a batch on another peer, by that clock, until this peer has stored it',
  )
  readonly #write = new Histogram('grapevine_disk_write_seconds', 'Time until a write to the disk counts as stored')
  /** The counters of severe events start at 0, because Prometheus detects an increase only from an earlier value. */
  readonly #events = new Map<PeerEvent['type'], number>([...severeEvents].map((type) => [type, 0]))
  #exposition: Promise<Exposition> | undefined

  /** `now` returns fractional milliseconds, because some writes take less than a millisecond. */
  constructor(now: () => number) {
    this.#now = now
  }

  confirming(): () => void {
    return this.#timing(this.#confirm)
  }

  arrived(ms: number): void {
    this.#arrival.observe(Math.max(0, ms))
  }

  happened(type: PeerEvent['type']): void {
    this.#events.set(type, (this.#events.get(type) ?? 0) + 1)
  }

  /** Wraps a disk and measures the writes to topic logs, which are the files opened with `grows`. */
  measured(disk: Disk): Disk {
    const open: Disk['open'] = async (path, options) => {
      const file = await disk.open(path, options)
      return options?.grows ? this.#measuredFile(file) : file
    }
    return { ...disk, open }
  }

  async expose(snapshot: Snapshot): Promise<string> {
    // Loaded on demand, because prom-client takes 5% of the start-up time of a peer, and few peers are scraped.
    this.#exposition ??= import('./exposition.ts').then(({ Exposition }) => new Exposition())
    const exposition = await this.#exposition
    const histograms = [this.#confirm, this.#arrival, this.#write].map((histogram) => histogram.text())
    return [await exposition.text(snapshot, this.#events), ...histograms].join('\n')
  }

  #timing(histogram: Histogram): () => void {
    const began = this.#now()
    return () => histogram.observe(this.#now() - began)
  }

  #measuredFile(file: DiskFile): DiskFile {
    return {
      size: () => file.size(),
      read: (into, position) => file.read(into, position),
      truncate: (size) => file.truncate(size),
      sync: () => file.sync(),
      close: () => file.close(),
      write: (pieces, position, options) => {
        // The journal's own write is measured instead.
        if (options?.isJournaled) return file.write(pieces, position, options)
        const end = this.#timing(this.#write)
        return file.write(pieces, position, options).then(end)
      },
    }
  }
}
