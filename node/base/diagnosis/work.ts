import type { Facts } from './facts.ts'
import { type Finding, many, risk, wrong } from './finding.ts'

export function workFindings({ groups = [], queues = [], status }: Facts): Finding[] {
  const idle = groups.filter(({ members, lag = 0 }) => members.length === 0 && lag > 0)
  const withDead = queues.filter(({ dead = 0 }) => dead > 0)
  return [
    ...loneFindings(status),
    ...classicFindings(queues.filter(({ shouldMigrate }) => shouldMigrate).map(({ name }) => name)),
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

function loneFindings(status: Facts['status']): Finding[] {
  if (!status?.confirmedAlone || status.neverAlone) return []
  const says = `This peer has confirmed ${many(status.confirmedAlone, 'record')} that no other peer had. Losing its disk at such a time loses them.`
  const advice = 'To make the whole cluster wait for a second disk, restart any peer with `grapevine up --never-alone`.'
  return [risk('confirmed-alone', says, advice)]
}

function classicFindings(names: readonly string[]): Finding[] {
  if (names.length === 0) return []
  const listed = `${names.slice(0, 10).join(', ')}${names.length > 10 ? ` and ${names.length - 10} more` : ''}`
  const says = `These quorum or FIFO queues are on the classic engine, which delivers on both sides of a network partition: ${listed}.`
  return [risk('classic-quorum', says, `Move each of them to a log, as in \`grapevine queue migrate ${names[0]}\`.`)]
}
