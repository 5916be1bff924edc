/** The rights of a user: to configure, write and read by name in each namespace. See docs/users.md. */

/** `configure` declares and deletes, `write` sends, `read` receives and purges. */
export type Right = 'configure' | 'write' | 'read'

/** A user who has logged in. The answers follow later changes of the rights, and are cheap enough for each message. */
export interface User {
  readonly name: string
  /** The namespaces in which the user was given rights, sorted. Empty for a user who may enter every namespace. */
  readonly namespaces: readonly string[]
  mayEnter(namespace: string): boolean
  /** `name`: as the client calls the queue or exchange, without the prefix of the namespace. */
  may(right: Right, namespace: string, name: string): boolean
}

/** The user of a port that asks for no password, and of the peer's own program. */
export const anybody: User = { name: '', namespaces: [], mayEnter: () => true, may: () => true }
