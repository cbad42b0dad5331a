/** `connect`: the options of a client, and the real machine on which it runs. */
import { resolve } from "node:path";
import { z } from "zod";
import { isOptions, type OptionNames, refuseUnknownOptions } from "../../config/known-options.ts";
import { parseSecrets } from "../../config/secret.ts";
import { dialled, filePath, name, read } from "../../config/value-shapes.ts";
import { refuseSurplus } from "../../callers/no-options.ts";
import { UNPROVEN } from "../../net/dial.ts";
import { DialledWire } from "../../net/dialled-wire.ts";
import { TcpWire } from "../../net/tcp-sockets.ts";
import { SystemClock } from "../../node/system-clock.ts";
import { PlogDatabase } from "../database.ts";
import { ClientBackend } from "./client-backend.ts";
import type { ClientMachine } from "./nodes.ts";
import { proofsOf, refuse } from "./proofs.ts";
import { CLIENT_PROTOCOL } from "./protocol.ts";

export interface ClientOptions {
  /** Name of the cluster. Nodes of other clusters refuse the client. */
  readonly cluster: string;
  /**
   * Addresses of some nodes; the client learns the others from them. Either those on which the nodes listen for each other, which
   * need the `secret` if the cluster has one. Or the Redis ports of servers, which need a `user` if the cluster has users.
   */
  readonly nodes: readonly string[];
  /** The secret of the cluster. It gives all rights, and encrypts. Of a list, each one is tried. */
  readonly secret?: string | readonly string[] | undefined;
  /** A file with the secret, or with one in each line. It is read for each new connection. */
  readonly secretFile?: string | undefined;
  /** The rules of this user apply to each call. */
  readonly user?: string | undefined;
  readonly password?: string | undefined;
  /**
   * For a port with certificates: the authority of the nodes, and the client's own certificate if they ask for one. Each is the
   * path of a PEM file, which is read for each new connection, or the PEM itself.
   */
  readonly tls?:
    | { readonly ca: string | Uint8Array; readonly cert?: string | Uint8Array; readonly key?: string | Uint8Array }
    | undefined;
  /** For how long `connect` and each call look for a node, and a node may be silent, in ms. Default: 3000. */
  readonly requestMs?: number | undefined;
}

/** A client of a cluster. It has the calls on data of a node, with the same results and guarantees, and stores nothing. */
export class PlogClient extends PlogDatabase {
  /** @internal */
  constructor(backend: ClientBackend) {
    super(backend, () => Promise.resolve());
  }
}

const NAMES: OptionNames<ClientOptions> = {
  cluster: true,
  nodes: true,
  secret: true,
  secretFile: true,
  user: true,
  password: true,
  tls: { ca: true, cert: true, key: true },
  requestMs: true,
};

/** A later change of the working directory must not change the file. */
const path = (example: string) => filePath(example).transform((given) => resolve(given));
const pem = z.unknown().transform((given, context): string | Buffer => {
  if (given instanceof Uint8Array) return Buffer.from(given);
  if (typeof given === "string" && given.includes("-----BEGIN")) return Buffer.from(given);
  const { data, error } = path("./tls/ca.crt").safeParse(given);
  context.issues.push(...(error?.issues ?? []).map(({ message }) => ({ code: "custom" as const, message, input: "" })));
  return data ?? z.NEVER;
});
const text = z.string({ error: "is a text of 1 to 512 characters" }).min(1).max(512);
const optionsShape = z.object({
  cluster: name('"demo"'),
  nodes: z.array(dialled('"10.0.0.1:7101"'), { error: 'is a list of addresses, such as ["10.0.0.1:7101"]' }).min(1),
  secret: read(parseSecrets, "the output of `openssl rand -hex 24`").optional(),
  secretFile: path("/run/secrets/plogdb").optional(),
  user: text.optional(),
  password: text.optional(),
  tls: z.object({ ca: pem, cert: pem.optional(), key: pem.optional() }).optional(),
  requestMs: z.int({ error: "is a whole number from 1" }).min(1).default(3000),
});
type Checked = z.infer<typeof optionsShape>;

/**
 * Connects to a cluster, and resolves when a node has accepted the client. Rejects with a PlogError: DENIED for a wrong secret or
 * login, FOREIGN for another cluster, and NOQUORUM if no node answers. It needs no engine, so it works on any platform.
 *
 * @example
 * ```js
 * import { connect, openNode } from "plogdb";
 *
 * const node = await openNode({ cluster: "demo", node: "n1", data: "data/n1", nodes: { n1: "127.0.0.1:7101" } });
 * const db = await connect({ cluster: "demo", nodes: ["127.0.0.1:7101"] });
 * await db.set("greeting", "hello"); // => 1
 * await db.close();
 * await node.close();
 * ```
 */
export async function connect(options: ClientOptions, ...surplus: never[]): Promise<PlogClient> {
  refuseSurplus("connect", [options, ...surplus], 1);
  if (!isOptions(options)) throw new TypeError("the `options` of connect are an object: { cluster, nodes, secret }");
  refuseUnknownOptions("connect", options, NAMES);
  const { data, error } = optionsShape.safeParse(options);
  if (data === undefined) return refuse(error.issues[0]?.path.join(".") ?? "", error.issues[0]?.message ?? "");
  const { cluster, nodes: seeds, password, requestMs } = data;
  if (data.user !== undefined && password === undefined) refuse("password", "a `user` needs it");
  const hello = {
    protocol: CLIENT_PROTOCOL,
    cluster,
    user: data.user ?? (password === undefined ? undefined : "default"),
    password,
  };
  return new PlogClient(await new ClientBackend(machineOf(data), { hello, seeds, requestMs }).connect());
}

function machineOf(options: Checked): ClientMachine {
  const proofs = proofsOf(options);
  const dial: ClientMachine["dial"] = (address, onDenied) => {
    const explain = ({ name, message, code, syscall }: NodeJS.ErrnoException): string => {
      if (code === UNPROVEN) onDenied(message);
      // The errors of the network have a system call, or are a reset during the handshake.
      else if (syscall === undefined && code !== undefined && !/^E[A-Z]+$/.test(code))
        onDenied(`TLS has failed (${code}): check \`secret\` or \`tls\`, and the name of the cluster`);
      return message || code || name;
    };
    return new DialledWire(address, proofs(), { wireOf: (stream) => new TcpWire(stream, false, explain), explain });
  };
  return { clock: new SystemClock(), random: Math.random, dial };
}
