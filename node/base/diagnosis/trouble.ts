import type { PeerEvent } from '../types.ts'
import { type Finding, risk, wrong } from './finding.ts'

export function troubleFinding(trouble: PeerEvent): Finding | undefined {
  switch (trouble.type) {
    case 'fork':
      return wrong(
        'fork',
        `Publisher ${trouble.publisher} wrote two different batches with the same sequence number to topic ${trouble.topic}, so its feed has stopped.`,
        'The data directory of the publisher was copied or restored while it ran, or two peers use the same key. Give one of the two peers a new data directory.',
      )
    case 'identity-shared':
      return wrong(
        'identity-shared',
        'Another process runs with the identity of this peer, so records of queues and groups are processed twice.',
        'The data directory was copied. Give one of the two peers a new data directory.',
      )
    case 'identity-new':
      return risk(
        'identity-new',
        'The file `key` in the data directory was missing or damaged, so this peer has a new id.',
        'Addresses that contain the old id (/p2p/…) no longer work. Print the new addresses with `grapevine invite`, and remove the old id with `grapevine peer delete`.',
      )
    case 'cluster-apart': {
      const [says = '', ...advice] = trouble.reason.split(/(?<=\.) /)
      return risk('cluster-apart', says, advice.join(' '))
    }
    case 'state-damaged': {
      const [says = '', ...advice] = trouble.reason.split(/(?<=\.) /)
      return wrong('state-damaged', says, advice.join(' '))
    }
    case 'damage-found':
      if (trouble.kind !== 'misplaced') return undefined
      return wrong(
        'folder-misplaced',
        `${trouble.file} in the data directory holds the records of another topic. It was copied or renamed, and the peer ignores it.`,
        'Stop the peer. Restore the original name of the directory, or move it out of `topics`. Then start the peer again.',
      )
    case 'not-joined':
      return wrong('not-joined', trouble.reason, 'Check the addresses in --join, and the cluster secret.')
    case 'topic-full':
      return wrong(
        'topic-full',
        `Topic ${trouble.topic} has reached the limit on publishers, so this peer does not store records from new publishers.`,
        'Restart the peer with --max-age or --max-bytes, so that retention removes the records of old publishers. Publish through a running peer, because every command with --join counts as a new publisher.',
      )
    case 'provider-failed':
      return risk(
        'provider-failed',
        `The keys of the identity provider ${trouble.issuer} cannot be fetched: ${trouble.reason}.`,
        'Only tokens with a key that was fetched earlier work. Check the provider and the option --oidc-issuer. For a private certificate authority, set NODE_EXTRA_CA_CERTS.',
      )
    case 'option-unmet':
      return risk(
        'option-unmet',
        `A client of ${trouble.protocol} has used ${trouble.option}, which does not work as it does there. ${trouble.reason}`,
        'Check that the application does not rely on the option. A strict peer, which is the default of `grapevine up`, refuses most such options.',
      )
    case 'task-failed':
      return risk(
        'task-failed',
        `The peer could not ${trouble.task}: ${trouble.reason}.`,
        "Report this as a bug, with the stack trace from the peer's log. If the error repeats, restart the peer.",
      )
    case 'entry-skipped':
      return risk(
        'entry-skipped',
        `The setting ${trouble.entry} has no effect on this peer: ${trouble.reason}.`,
        'Save the setting again, or delete the topic, queue or exchange that it belongs to, or upgrade this peer.',
      )
    case 'file-refused':
      return wrong(
        'file-refused',
        `A users file or certificate file has changed and is invalid, so the peer still uses the previous content: ${trouble.reason}.`,
        'Correct the file. The peer reloads it within seconds.',
      )
    case 'limit-reached':
      return watermarks.includes(trouble.limit) ? undefined : limitFinding(trouble)
    default:
      return undefined
  }
}

/** `disk.ts` and `resources.ts` report these limits. */
const watermarks = ['diskFreeBytesMin', 'memoryWatermarkShare']

/** At these limits the peer keeps working with reduced service, so reaching them is only a risk. */
const mereRisks = ['memoryShareMax', 'topicsMax', 'cardsMax', 'cardTopicsMax']

function limitFinding({ limit, reason }: Extract<PeerEvent, { type: 'limit-reached' }>): Finding {
  const [says = reason, ...advice] = reason.split(/(?<=\.) /)
  const severity = mereRisks.includes(limit) ? 'risk' : 'wrong'
  return { severity, cause: 'limit-reached', says, advice: advice.join(' ') }
}
