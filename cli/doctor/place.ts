import { type Finding, wrong } from '../../node/base/diagnosis/diagnosis.ts'
import { shellWord } from '../output.ts'

/** Whether a peer answers at the given data directory or API address, and if not, why. */
export type Place =
  | { kind: 'answers' }
  | { kind: 'unused'; folder: string }
  /** Only another user can read the data directory. */
  | { kind: 'foreign'; folder: string }
  /** The last peer in the data directory shut down cleanly. */
  | { kind: 'ended'; folder: string }
  /** The last peer in the data directory, process `pid`, exited without a clean shutdown. */
  | { kind: 'died'; folder: string; pid: number }
  | { kind: 'silent'; pid: number; api: string }
  | { kind: 'locked'; api: string }
  | { kind: 'unreachable'; api: string }

export function placeFinding(place: Place): Finding | undefined {
  switch (place.kind) {
    case 'answers':
      return undefined
    case 'unused':
      return wrong(
        'no-peer',
        `No peer has ever run in ${place.folder}.`,
        'Start a peer with `grapevine up`, or pass the data directory of your peer with --data.',
      )
    case 'foreign':
      return wrong(
        'other-user',
        `${place.folder} belongs to another user, so this command cannot check whether a peer is running there.`,
        'Run the command as that user, or pass the API address of the peer with --api and its token in GRAPEVINE_TOKEN.',
      )
    case 'ended':
      return wrong(
        'no-peer',
        `The peer in ${place.folder} has been stopped.`,
        `Start it again with \`grapevine up --data ${shellWord(place.folder)}\`.`,
      )
    case 'died':
      return wrong(
        'peer-died',
        `The peer in ${place.folder} (process ${place.pid}) exited without a clean shutdown. It crashed or was killed, or the machine went down.`,
        `Start it again with \`grapevine up --data ${shellWord(place.folder)}\`. No confirmed record is lost.`,
      )
    case 'silent':
      return wrong(
        'peer-silent',
        `Process ${place.pid} exists, but its API at ${place.api} does not respond. The process is suspended or hangs.`,
        `Run \`ps -o stat,time -p ${place.pid}\`. If the state is T, resume the process with \`kill -CONT ${place.pid}\`. Otherwise check that the process is a peer, kill it, and start the peer again.`,
      )
    case 'locked':
      return wrong(
        'wrong-token',
        `The peer at ${place.api} rejects the token.`,
        'Unset GRAPEVINE_TOKEN, and pass the data directory of that peer with --data. The peer writes its token to the file `token` in that directory when it starts.',
      )
    case 'unreachable':
      return wrong(
        'no-peer',
        `No peer responds at ${place.api}.`,
        'Check that the peer is still running. `grapevine up` prints the address of its API.',
      )
    default:
      return place satisfies never
  }
}
