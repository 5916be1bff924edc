const KiB = 1_024

export const stompLimits = {
  /** The HTTP request that opens a WebSocket for STOMP or MQTT. Browsers send their cookies with it. */
  webSocketRequestBytesMax: 32 * KiB,
} as const
