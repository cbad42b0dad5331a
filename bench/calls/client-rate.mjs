// @ts-check
// The point `rate` of bench:client: the calls per second of a client under TLS, beside the package etcd3 on etcd.
import { callFor, fill, inTurns, LOADS } from "./client-loads.mjs";
import { openEtcd, openPlogdb } from "./client-systems.mjs";

/**
 * @typedef {object} RateOptions
 * @property {(keyof typeof LOADS)[]} loads
 * @property {number[]} callers
 * @property {number} keys
 * @property {number} seconds
 * @property {number} warmUp
 * @property {number} runs
 * @property {string} [etcd3]
 */

/**
 * Yields a row for each load and each number of callers.
 * @param {string} home
 * @param {RateOptions} options
 */
export async function* measureRates(home, { loads, callers, keys, seconds, warmUp, runs, etcd3 }) {
  const clients = [await openPlogdb(home), ...(etcd3 === undefined ? [] : [await openEtcd(home, etcd3)])];
  for (const client of clients) await fill(client, keys);
  for (const load of loads) {
    const calls = clients.map((client) => () => LOADS[load](client, keys));
    for (const call of calls) await callFor(call, Math.max(...callers), warmUp);
    for (const count of callers) {
      const measurements = calls.map((call) => async () => (await callFor(call, count, seconds)).perSecond);
      const [plogdb = 0, etcd] = await inTurns(measurements, runs);
      const ofEtcd = etcd === undefined ? {} : { etcd: Math.round(etcd), ratio: Number((plogdb / etcd).toFixed(2)) };
      yield { load, callers: count, plogdb: Math.round(plogdb), ...ofEtcd };
    }
  }
  for (const client of clients) await client.close();
}
