/** Says why the push of a queue is stuck. */
import type { InventoryQueue } from '../types.ts'
import { commandText, shellWord } from '../wire/shell.ts'
import { type Finding, wrong } from './finding.ts'

export function pushFindings({ storedName, push }: InventoryQueue): Finding[] {
  if (push === undefined || push.state === 'active') return []
  const advice = {
    'not-allowed': `Restart at least one peer with \`grapevine up --allow-push ${shellWord(new URL(push.url).hostname)}\`. If that host has a private address, allow the address too. The messages wait meanwhile.`,
    forbidden: 'Give the permission back, or set the push again as another user. The messages wait meanwhile.',
    gone: `Set the push again, or end it with ${commandText('queue unpush', [storedName])}. The messages wait meanwhile.`,
    failing: `Repair the endpoint. To keep the messages from using up their attempts, run ${commandText('queue pause', [storedName])}.`,
  }[push.state]
  return [wrong(`push-${push.state}`, `Queue ${storedName} is not reaching ${push.url}: ${push.problem}.`, advice)]
}
