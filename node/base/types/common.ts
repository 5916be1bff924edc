/** The public types for ids, names, headers and codecs. */

declare const brand: unique symbol
type Branded<T, B extends string> = T & { readonly [brand]: B }

/** The id of a peer. It is the peer's Ed25519 public key in libp2p's text form, such as `12D3Koo…`. */
export type PeerId = Branded<string, 'PeerId'>
/**
 * The name of a topic: 1 to 249 characters from `A-Z a-z 0-9 . _ -`. Dots separate the levels of a name, as in
 * `orders.eu.created`. Names that begin with `$` belong to Grapevine's internal topics.
 */
export type TopicName = Branded<string, 'TopicName'>
/**
 * The id of a feed. A feed is the sequence of records that one peer has published to one topic since that peer started.
 * The id has 32 hex digits, which are half of a SHA-256 hash of the publisher, the topic, the start time and a nonce.
 */
export type FeedId = Branded<string, 'FeedId'>

/** The headers of a record, by name. */
export type Headers = Readonly<Record<string, string>>

/** How values are encoded as bytes: `json` (default), `text` (UTF-8) or `bytes` (unchanged). */
export type CodecName = 'json' | 'text' | 'bytes'
