import type { PeerEvent } from '../../node/index.ts'
import { type Finding, risk, wrong } from './finding.ts'

export function troubleFinding(trouble: PeerEvent): Finding | undefined {
  switch (trouble.type) {
    case 'fork':
      return wrong(
        'fork',
        `Publisher ${trouble.publisher} wrote two batches under one number on ${trouble.topic}: that feed has stopped.`,
        'Its data folder was copied or restored while it ran, or its key is used twice: give one of the two a new folder.',
      )
    case 'identity-shared':
      return wrong(
        'identity-shared',
        'Another process runs with the identity of this peer: jobs of queues and groups are done twice.',
        'Its data folder was copied: give one of the two a new folder.',
      )
    case 'identity-new':
      return risk(
        'identity-new',
        'The data folder had lost its file `key`: this peer has a new id since.',
        'Addresses that name the old one (/p2p/…) do not lead here any more: print new ones with `grapevine invite`.',
      )
    case 'damage-found':
      if (trouble.kind !== 'misplaced') return undefined
      return wrong(
        'folder-misplaced',
        `${trouble.file} in the data folder has the records of another topic: it was copied or renamed, and is not read.`,
        'Stop the peer, give the folder its name back or move it out of `topics`, and start the peer again.',
      )
    case 'topic-full':
      return wrong(
        'topic-full',
        `${trouble.topic} has had too many publishers: what new ones send is not stored here.`,
        'Start the peer with --max-age or --max-bytes, so that old ones go, and publish through a running peer: each command with --join is a new publisher.',
      )
    case 'entry-skipped':
      return risk(
        'entry-skipped',
        `The setting ${trouble.entry} has no effect here: ${trouble.reason}.`,
        'Write it again, delete its topic, queue or exchange, or upgrade this peer.',
      )
    case 'file-refused':
      return wrong(
        'file-refused',
        `A changed file of users or certificates is of no use, so the old content still counts: ${trouble.reason}.`,
        'Correct it: the peer reads it again within seconds.',
      )
    case 'limit-reached':
      return limitFinding(trouble)
    default:
      return undefined
  }
}

/** Limits at which the peer does less than asked, but goes on. */
const mereRisks = ['memoryShareMax', 'topicsMax', 'cardsMax', 'cardTopicsMax', 'groupAttemptsMax']

function limitFinding({ limit, reason }: Extract<PeerEvent, { type: 'limit-reached' }>): Finding {
  const [says = reason, ...advice] = reason.split(/(?<=\.) /)
  const severity = mereRisks.includes(limit) ? 'risk' : 'wrong'
  return { severity, cause: 'limit-reached', says, advice: advice.join(' ') }
}
