export const stompLimits = {}
