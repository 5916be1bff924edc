/** Builds an invite to the cluster of the running peer, for `grapevine invite` and `grapevine peer create`. */
import { encodeInvite, GrapevineError, type Peer, type PeerStatus } from '../../node/index.ts'
import { defaultFolder, secretIn, upIn } from '../connect/folder.ts'
import { connectedPeer, type PlaceOptions } from '../connect/open.ts'
import { note } from '../output.ts'

export type InviteOptions = Pick<PlaceOptions, 'data' | 'api' | 'mesh' | 'json'> & { expires?: number; once?: boolean }

export interface Invite {
  invite: string
  addresses: string[]
  /** Whether the cluster has a secret. */
  hasSecret: boolean
  expiresAt?: number
  /** False if the peer listens only on loopback. */
  isOnNetwork: boolean
}

export const listenOnNetwork = '--listen /ip4/0.0.0.0/tcp/4001'
const onNetwork = `${listenOnNetwork} and a secret in GRAPEVINE_MESH`

/** Also explains on stderr where the invite will not work. Throws `ApiFailed` if no peer runs. */
export async function createInvite(options: InviteOptions): Promise<Invite> {
  const peer = await connectedPeer(options)
  if (!peer) {
    const message = `no peer runs in ${options.data ?? defaultFolder()}: start one with ${upIn(options.data)}, adding ${onNetwork}`
    throw new GrapevineError('ApiFailed', message, { status: 0 })
  }
  return inviteOf(peer, options).finally(() => peer.close())
}

async function inviteOf(peer: Peer, { mesh, expires, once }: InviteOptions): Promise<Invite> {
  const status = await peer.status()
  if (status.addresses.length === 0) {
    const message = `the peer does not listen on any address, so no peer can join it: start it with ${onNetwork}`
    throw new GrapevineError('ApiFailed', message, { status: 0 })
  }
  const outside = status.addresses.filter((address) => !/^\/(ip4\/127\.|ip6\/::1\/)/.test(address))
  const isOnNetwork = outside.length > 0
  if (expires !== undefined || once) {
    const issued = await peer.secret.invite({ expiresMs: expires, once })
    explainLimits(status, isOnNetwork)
    return { ...issued, hasSecret: true, isOnNetwork }
  }
  const secret = (await peer.secret.status()).secret ?? (await secretOf(status, mesh))
  explainLimits(status, isOnNetwork)
  const addresses = isOnNetwork ? outside : status.addresses
  return { invite: encodeInvite({ addresses, secret }), addresses, hasSecret: secret !== '', isOnNetwork }
}

function explainLimits({ data, mesh, reachability }: PeerStatus, isOnNetwork: boolean): void {
  if (mesh === 'open')
    note('This peer was started with --open, so the invite contains no secret, and the new peer needs --open too.')
  // A data directory that was never given a secret accepts one only with `--change-mesh`.
  const change = mesh !== 'secret' && data !== null ? '--change-mesh, ' : ''
  if (reachability?.state === 'relayed' || reachability?.state === 'unreachable')
    note('Some peers cannot dial this peer. For a machine at another site, create the invite on a reachable peer.')
  if (!isOnNetwork)
    note(`The invite works on this machine only. To invite other machines, start the peer with ${change}${onNetwork}.`)
}

/** Returns the peer's secret at its start, or '' for none. `given` is the fallback, because it may be outdated. */
async function secretOf({ data, mesh }: PeerStatus, given: string | undefined): Promise<string> {
  if (mesh === 'open') return ''
  // Reads the directory that the peer reports, because `--api` may name another peer than `--data`.
  const stored = data === null ? undefined : await secretIn(data).catch(() => undefined)
  const secret = stored ?? given
  if (secret) return secret
  const message =
    'this command cannot read the cluster secret of the peer: set it in GRAPEVINE_MESH, or create an invite with --expires'
  throw new GrapevineError('InvalidOption', message, { option: 'mesh' })
}
