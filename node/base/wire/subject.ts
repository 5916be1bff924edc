/**
 * The names of subjects. Slashes divide a name into levels. In a filter, the level `+` stands for one level, and a last
 * level `#` stands for any number of levels, including none. See docs/concepts/subjects.md.
 */
import { limits } from '../limits.ts'

/** The headers that Grapevine adds to a message that is published to a subject. */
export const subjectHeaders = {
  /** The subject. Set only on the copies in bound queues, because other records have the subject as their key. */
  name: 'grapevine-subject',
  /** MQTT's quality of service, `0` or `2`. Absent for 1. */
  qos: 'grapevine-qos',
  /** Marks a retained value. Of two values for one subject, the value with the greater text here is newer. */
  retain: 'grapevine-retain',
  origin: 'grapevine-origin',
  /** Marks a message that was published again, because the outcome of the first attempt is unknown. */
  retry: 'grapevine-retry',
} as const

export function isSubjectName(name: string): boolean {
  return isWithinLimits(name) && !/(?:^|\/)[+#](?:\/|$)/.test(name)
}

export function isSubjectFilter(filter: string): boolean {
  return isWithinLimits(filter) && !/(?:^|\/)#\//.test(filter)
}

function isWithinLimits(name: string): boolean {
  if (typeof name !== 'string' || name === '' || name.includes('\0') || /\p{Surrogate}/u.test(name)) return false
  if (name.length < limits.subjectLevelsMax) return true
  return Buffer.byteLength(name) <= limits.subjectBytesMax && name.split('/').length <= limits.subjectLevelsMax
}

const swapped: Readonly<Record<string, string>> = { '.': '/', '/': '.', '*': '+', '+': '*', '>': '#', '#': '>' }

/** Converts a subject or a filter to ActiveMQ's spelling, in which `a/+/#` is `a.*.>`. */
export function toDotted(name: string): string {
  return name.replace(/[./*+>#]/g, (character) => swapped[character] as string)
}

/** Converts from ActiveMQ's spelling. Like ActiveMQ, this ignores the levels that follow `>`. */
export function fromDotted(name: string): string {
  return toDotted(name).replace(/(^|\/)#\/.*$/s, '$1#')
}
