/** A selector that exceeds one of these limits is refused with `InvalidSelector`. */
export const selectorLimits = {
  /** The length of a selector. Programs generate lists of a few thousand ids. Also limits text joined with `+`. */
  selectorCharsMax: 65_536,
  /** How deeply operators and parentheses may nest, which protects the stack. A chain of AND or OR is one level. */
  selectorDepthMax: 128,
  /**
   * The characters in a selector's LIKE patterns that stand between two `%`. Only these are searched for, so the time
   * to match is at most this number times the length of the property. Guess.
   */
  selectorSearchedCharsMax: 2_048,
  /**
   * How often one selector may read through a property, which can have 64 KiB. A LIKE pattern with text between two `%`
   * counts once, or four times and more if that text has a `_` or is long. So does each `+`, which can join texts.
   */
  selectorPassesMax: 256,
  /**
   * The passes of all selectors of one connection, where 1,024 characters of a selector count as a pass too. A further
   * consumer is refused, because one message is matched against all selectors at once.
   */
  connectionSelectorPassesMax: 2_048,
  /** After selectors that search have read this many bytes of messages, other work gets a turn. */
  selectorTurnBytes: 65_536,
} as const
