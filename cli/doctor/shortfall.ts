import type { Member, Shortfall } from '../../node/index.ts'
import { peerText } from '../output.ts'
import type { Facts } from './facts.ts'
import { type Finding, risk, wrong } from './finding.ts'

const subjects = {
  topic: ['few-copies', 'Too few copies of'],
  log: ['few-voters', 'Too few voters or copies of'],
  council: ['few-arbiters', 'Too few are running of'],
} as const

export function shortfallFindings({ shortfalls = [], members = [] }: Facts): Finding[] {
  return [...Map.groupBy(shortfalls, ({ kind }) => kind)].map(([kind, all]) => {
    const [cause, sentence] = subjects[kind]
    const worst = all.toSorted((a, b) => a.has - b.has).slice(0, 3)
    const more = all.length > worst.length ? `, and ${all.length - worst.length} more` : ''
    return wrong(cause, `${sentence} ${worst.map(textOf).join(', ')}${more}.`, adviceOf(members, all))
  })
}

export function removalFindings({ members = [] }: Facts): Finding[] {
  return members
    .filter(({ isRemoving }) => isRemoving)
    .map((member) =>
      risk(
        'being-removed',
        `Peer ${peerText(member)} is being removed, and has ${member.left?.votes ?? 0} votes and ${member.left?.topics ?? 0} topics left to hand over.`,
        'Repeat `grapevine peers remove` to wait for the end. That needs another running member with a data folder.',
      ),
    )
}

function textOf({ kind, name, partition, has, wanted }: Shortfall): string {
  const what = {
    topic: `topic ${name}`,
    log: `partition ${partition} of log ${name}`,
    council: 'the peers that decide names',
  }
  return `${what[kind]} (${has} of ${wanted})`
}

function adviceOf(members: readonly Member[], shortfalls: readonly Shortfall[]): string {
  const away = members.filter(({ state }) => state !== 'running').map(peerText)
  if (away.length === 0 && shortfalls.some(({ kind, has, wanted }) => kind === 'log' && 2 * has < wanted))
    return 'All members are running, so the missing voters will not return. Run `grapevine log recover`.'
  if (away.length === 0)
    return 'All members are running and should fetch what they lack. If this stays, run `grapevine doctor` on each.'
  return `Not running: ${away.join(', ')}. Start each peer again, or if it is gone for good, run \`grapevine peers remove\` for it.`
}
