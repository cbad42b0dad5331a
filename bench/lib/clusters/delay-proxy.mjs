// @ts-check
// A TCP proxy on the loopback that delays all bytes, as a long line does.
import { once } from "node:events";
import { connect, createServer } from "node:net";

/**
 * Passes connections on to `port`. Each direction takes half of `roundTripMs`.
 * @param {number} port
 * @param {number} roundTripMs
 */
export async function startDelayProxy(port, roundTripMs) {
  /**
   * @param {import("node:net").Socket} from
   * @param {import("node:net").Socket} to
   */
  const pass = (from, to) => {
    from.setNoDelay(true);
    from.on("data", (bytes) => setTimeout(() => to.write(bytes), roundTripMs / 2));
    from.on("close", () => to.destroy());
    from.on("error", () => undefined); // "close" follows
  };
  const server = createServer((client) => {
    const target = connect(port, "127.0.0.1");
    pass(client, target);
    pass(target, client);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const address = /** @type {import("node:net").AddressInfo} */ (server.address());
  return { port: address.port, close: () => void server.close() };
}
