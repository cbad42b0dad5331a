/**
 * The channels and patterns that Sentinel clients subscribe to. Every user may do so. Clients connect to the address in
 * such a message, so these subscriptions receive only the node's own announcements, and nothing that a client publishes.
 */

export const SWITCH_CHANNEL = "+switch-master";

export const SENTINEL_CHANNELS: ReadonlySet<string> = new Set([
  ...[SWITCH_CHANNEL, "+sentinel", "+slave", "+slave-reconf-done", "+replica-reconf-done"],
  ...["+sdown", "-sdown", "+odown", "-odown", "[-+]sdown", "[-+]odown", "switch-master"],
]);
