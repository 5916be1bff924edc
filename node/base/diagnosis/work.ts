import type { Facts } from './facts.ts'
import { type Finding, many, risk, wrong } from './finding.ts'

export function workFindings({ groups = [], queues = [] }: Facts): Finding[] {
  const idle = groups.filter(({ members, lag = 0 }) => members.length === 0 && lag > 0)
  const withDead = queues.filter(({ dead = 0 }) => dead > 0)
  return [
    ...idle.map(({ name, topic, lag }) =>
      wrong(
        'nobody-works',
        `Group ${name} on topic ${topic} has no consumer, and ${lag} ${lag === 1 ? 'record is' : 'records are'} waiting.`,
        `Start a consumer, for example with \`grapevine consume ${topic} --group ${name}\`.`,
      ),
    ),
    ...withDead.map(({ name, settings, dead = 0 }) =>
      risk(
        'dead-letters',
        `Queue ${name} has ${many(dead, 'dead letter')}.`,
        `Inspect the dead letters with \`grapevine sub ${settings.deadLetter} --from earliest --json\`. Fix the cause, then move them back to the queue with \`grapevine queue redrive ${name}\`.`,
      ),
    ),
  ]
}
