/** Tells the Sentinel clients of this node that a master has another address: the message `+switch-master`. */
import { globMatches } from "../../../base/glob.ts";
import { SWITCH_CHANNEL } from "../../../base/sentinel-channels.ts";
import type { ChangeFeed } from "../../../services/notifications/change-feed.ts";
import type { Client } from "../client.ts";
import { addressOf, type Machine } from "./masters.ts";

interface Server {
  readonly clients: { readonly redis: Iterable<Client> };
  readonly feed: ChangeFeed;
}

export interface Switch {
  readonly name: string;
  readonly from: Machine;
  readonly to: Machine;
}

/** The patterns by which the client gets announcements. Null stands for the channel's name. */
function subscriptionsOf(client: Client, { subscriptions }: ChangeFeed): (string | null)[] {
  if (client.subscriptions === 0) return [];
  const isNamed = subscriptions.includes(client, "channel", SWITCH_CHANNEL);
  // At the port for data, a pattern such as * is that of an application.
  const patterns = client.mode === "sentinel" ? subscriptions.namesOf(client, "pattern") : [];
  return [...(isNamed ? [null] : []), ...patterns.filter((pattern) => globMatches(pattern, SWITCH_CHANNEL))];
}

export function hasListeners({ clients, feed }: Server): boolean {
  for (const client of clients.redis) if (subscriptionsOf(client, feed).length > 0) return true;
  return false;
}

export function announce(
  { clients, feed }: Server,
  { name, from, to }: Switch,
  isMeant: (client: Client) => boolean,
): void {
  for (const client of [...clients.redis].filter(isMeant)) {
    for (const pattern of subscriptionsOf(client, feed)) {
      const addresses = [from, to].map((one) => addressOf(one, client.mode)).map(({ host, port }) => `${host} ${port}`);
      const message = Buffer.from([name, ...addresses].join(" "));
      client.deliver({ kind: "channel", channel: SWITCH_CHANNEL, message, pattern, encodings: [] });
    }
  }
}
