/** Defines the routes for links between clusters. */
import { z } from 'zod'
import type { LinkInvite, LinkSummary } from '../../../base/types.ts'
import { answer, type Definitions } from './definition.ts'

const flows = z.array(z.string()).optional()
const withFlows = z.strictObject({ name: z.string(), in: flows, out: flows })
const settings = withFlows.extend({ namespace: z.string().optional(), bytesPerSecond: z.number().nullish() })

export const linkApi = {
  'GET /v1/links': {
    summary: 'Lists the links to other clusters, with their states and backlogs.',
    needs: 'read-only',
    answers: answer<LinkSummary[]>('LinkSummary[]'),
  },
  'POST /v1/links/configure': {
    summary: 'Creates or changes a link of which this cluster is the hub.',
    needs: 'administrator',
    body: settings,
  },
  'POST /v1/links/invite': {
    summary: 'Creates or changes a link, and returns an invite for its site.',
    needs: 'administrator',
    body: settings.extend({ expiresMs: z.number().optional() }),
    answers: answer<LinkInvite>('LinkInvite'),
  },
  'POST /v1/links/join': {
    summary: 'Makes this cluster the site of a link. The peers then dial the addresses in the invite.',
    needs: 'token',
    needsNoMajority: false,
    body: z.strictObject({ invite: z.string() }),
    answers: answer<{ name: string }>('{ name }'),
  },
  'POST /v1/links/accept': {
    summary: 'Consents to further flows of a link of which this cluster is the site.',
    needs: 'administrator',
    body: withFlows.extend({ all: z.boolean().optional() }),
  },
  'POST /v1/links/delete': {
    summary: 'Deletes a link. On a hub, this locks the site out.',
    needs: 'administrator',
    body: z.strictObject({ name: z.string() }),
  },
} satisfies Definitions
