export const mqttLimits = {}
