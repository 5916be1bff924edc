/**
 * MQTT lets a receiver close the connection if a text has control characters or noncharacters, and mosquitto's clients
 * do. A persistent session would get the same message on every connection, so no subscriber may be sent such a text.
 */

const unsafe = /[\p{Cc}\p{NChar}]/gu
const unsafeInTopic = /[+#\p{Cc}\p{NChar}]/gu

export function isSafeText(text: string): boolean {
  return text.search(unsafe) < 0
}

/** Converts a header of another protocol. */
export function safeTextOf(text: string): string {
  return text.replace(unsafe, ' ')
}

/** Converts a subject. Other protocols also allow the characters of wildcards within a level, as in `c++`. */
export function safeTopicOf(subject: string): string {
  return subject.replace(unsafeInTopic, '_')
}
