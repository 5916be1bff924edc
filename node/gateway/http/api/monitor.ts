/** Defines the routes for metrics and health checks. */
import { answer, type Definitions } from './definition.ts'

export const monitorApi = {
  'GET /metrics': {
    summary: 'Returns the metrics of the peer for Prometheus.',
    needs: 'read-only',
    type: 'text/plain; version=0.0.4; charset=utf-8',
    answers: answer<string>("Prometheus's text format"),
  },
  'GET /healthz': {
    summary: 'Returns 200 while the process is able to respond.',
    needs: 'login',
    answers: answer<{ status: string }>('{ status }'),
  },
  'GET /readyz': {
    summary:
      'Returns 200 while the peer accepts records, and 503 while it catches up, drains, is closed, or its disk is full or failing.',
    needs: 'login',
    answers: answer<{ state: string; friends: number }>('{ state, friends }'),
  },
  'GET /readyz/consumers': {
    summary: 'Like `/readyz`, but returns 200 while the disk is full, because consumers must connect to free it.',
    needs: 'login',
    answers: answer<{ state: string; friends: number }>('{ state, friends }'),
  },
} satisfies Definitions
