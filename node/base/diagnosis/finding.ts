import { limits } from '../limits.ts'

export interface Finding {
  /** `wrong`: something is failing now. `risk`: everything works, but a failure is likely or would lose data. */
  severity: 'wrong' | 'risk'
  /** A stable identifier for scripts. */
  cause: string
  /** A description of the problem. It can contain names that users chose, and these are not escaped. */
  says: string
  /** The steps that solve the problem. Commands stand between backticks. */
  advice: string
}

export function wrong(cause: string, says: string, advice: string): Finding {
  return { severity: 'wrong', cause, says, advice }
}

export function risk(cause: string, says: string, advice: string): Finding {
  return { severity: 'risk', cause, says, advice }
}

/** One outage can stop thousands of queues, so each cause has only its first findings, and a sum of the others. */
export function capped(findings: readonly Finding[], listing: string): Finding[] {
  return [...Map.groupBy(findings, ({ cause }) => cause).values()].flatMap((all) => {
    const [next, more] = [all[limits.findingsPerCauseMax], all.length - limits.findingsPerCauseMax]
    if (next === undefined) return all
    const rest = {
      ...next,
      says: `${more} more of the same kind (${next.cause}).`,
      advice: `List them with \`grapevine ${listing}\`.`,
    }
    return [...all.slice(0, limits.findingsPerCauseMax), rest]
  })
}

/** Names a peer in a finding, such as `shop-1 (Ab3xYz)`. */
export function peerText({ id, name }: { id: string; name?: string | undefined }): string {
  return name === undefined ? id.slice(-6) : `${name} (${id.slice(-6)})`
}

/** Returns `1 record` or `2 records`. */
export function many(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

export function bytesText(bytes: number): string {
  return bytes < 2 ** 30 ? `${(bytes / 2 ** 20).toFixed(1)} MiB` : `${(bytes / 2 ** 30).toFixed(1)} GiB`
}

/** Returns `45 s`, `12 min`, `5 h` or `3 days`. */
export function durationText(ms: number): string {
  const units = [
    [86_400_000, 'days'],
    [3_600_000, 'h'],
    [60_000, 'min'],
  ] as const
  const [size, unit] = units.find(([size]) => ms >= 2 * size) ?? [1_000, 's']
  return `${Math.floor(ms / size)} ${unit}`
}

/** A group's hidden queue has the name `$groups.TOPIC.GROUP`. */
export function queueText(queue: string): string {
  const [, topic, group] = /^\$groups\.(.+)\.([^.]+)$/.exec(queue) ?? []
  return group === undefined ? `queue ${queue}` : `group ${group} on ${topic}`
}
