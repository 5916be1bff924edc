/** `grapevine peer create`. A peer is a process on its own machine, so this command only prints how to start it. */
import { closeOutputFile, note, shellWord, write, writeJson } from '../output.ts'
import { createInvite, type InviteOptions, listenOnNetwork } from './invite.ts'

export async function create(name: string, options: InviteOptions): Promise<void> {
  const { invite, hasSecret, isOnNetwork } = await createInvite(options)
  // A second peer on this machine needs a data directory of its own.
  const place = `${isOnNetwork ? listenOnNetwork : `--data ${shellWord(name)}`}${hasSecret ? '' : ' --open'}`
  // Other accounts can see a process's arguments, but not its variables.
  const command = `GRAPEVINE_JOIN=${shellWord(invite)} grapevine up --name ${shellWord(name)} ${place}`
  closeOutputFile()
  if (options.json) return writeJson({ name, command, invite })
  note(`To start the peer, run this command on ${isOnNetwork ? 'the new machine' : 'this machine'}:`)
  await write(`${command}\n`)
}
