/** Limits for forwarding, and for links between meshes. See docs/internals/links.md. */
import { KiB, MiB, second } from './units.ts'

export const linkLimits = {
  /** The unconfirmed messages of one flow, their size and their batches. At a limit, the flow waits. */
  forwardWindowMax: 4_000,
  forwardWindowBytesMax: 8 * MiB,
  forwardBatchesMax: 8,
  /** The size of a forwarded batch. A larger message gets a batch of its own. */
  forwardBatchBytes: 1 * MiB,
  /** The values in one JSON text from a site or a client. A text with more is refused before it is parsed. */
  jsonValuesMax: 1_000_000,
  /** A flow sends fewer messages at once while their confirmations take longer than this. */
  forwardSlowMs: 2 * second,
  /** How long a destination may store nothing. The flow then returns its messages to the source, and says why. */
  forwardPatienceMs: 5 * second,
  /** The pause before a flow starts again after a failure. It doubles from the minimum to the maximum. */
  forwardRetryMsMin: 250,
  forwardRetryMsMax: 4 * second,
  /** The lease of the peer that dials a hub or forwards a queue. Another peer takes over when it ends. */
  forwardLeaseMs: 5 * second,
  /** How long a forwarded queue waits for the messages that a failed peer has in flight, to keep their order. */
  forwardTakeoverMs: 60 * second,
  /**
   * The ranges of positions that a destination remembers for each flow: at least the minimum, and up to the maximum
   * for its latest batches. A source has one range for each of its starts. If a restored source sends the messages of a
   * forgotten range again, they are stored twice.
   */
  forwardRangesMin: 128,
  forwardRangesMax: 4_500,
  /** A search for a record's copy reads stretches of this many records, and remembers the positions in this many. */
  forwardStretchRecords: 1_024,
  forwardStretchesMax: 16_384,
  /** The links of a hub, and the flows of a link in each direction. More fail with `InvalidOption`. */
  meshLinksMax: 5_000,
  meshLinkFlowsMax: 100,
  /** The versions of a subject, and their size, up to which links add schemas to it. At a limit, the flow waits. */
  meshLinkSchemasMax: 1_000,
  meshLinkSchemaBytesMax: 8 * MiB,
  /** The stored place of a removed flow. A flow with a larger place, or beyond `meshLinkFlowsMax`, starts anew. */
  meshLinkBookmarkBytesMax: 64 * KiB,
  /** How long a source keeps the messages of subjects after a link's last such flow was removed. */
  meshLinkParkedMs: 3_600 * second,
  /** How often a record keeps its birth on the way from a hub to a site. After that, two paths store it twice. */
  meshLinkDescentsMax: 8,
  /** The hubs of a site. More fail with `InvalidOption`. */
  meshLinkHubsMax: 16,
  /** The addresses of a hub that a site is told. */
  meshLinkAddressesMax: 24,
  /** How long the invite of a link is valid by default. */
  meshLinkInviteMs: 7 * 86_400 * second,
  /** The connections that have not logged in, and their time to do so. A further connection ends the oldest. */
  meshLinkStrangersMax: 256,
  meshLinkLoginMs: 15 * second,
  /** The largest frame before and after the login. A larger frame ends the connection. */
  meshLinkHelloBytesMax: 1 * KiB,
  meshLinkFrameBytesMax: 17 * MiB,
  /** The largest frame without messages. */
  meshLinkControlBytesMax: 256 * KiB,
  /** A frame that arrives more slowly for a minute ends the connection. */
  meshLinkBytesPerSecondMin: 100,
  /** The frames in a second that neither carry nor confirm messages. More end the connection. */
  meshLinkChatterMax: 100,
  /** The received bytes and batches of a connection that are not stored yet. At a limit, reading pauses. */
  meshLinkPendingBytesMax: 32 * MiB,
  meshLinkPendingMax: 256,
  /** The connections of one link to one peer. A further connection ends the oldest. */
  meshLinkConnectionsMax: 3,
  /** The silence after which a site pings an idle link. */
  meshLinkPingMs: 25 * second,
  /** The time for the answer to a ping. The connection then ends. */
  meshLinkPongMs: 10 * second,
  /** The longest pause between a site's attempts to connect. Each pause is shortened at random by up to half. */
  meshLinkDialMsMax: 10 * second,
  /** How often a site tells its hub of a changed backlog. */
  meshLinkReportMs: 10 * second,
} as const
