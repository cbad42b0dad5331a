/**
 * The one place that dials with TLS, for peers, clients and tools. No connection is handed out before the other side has shown
 * who it is, whatever NODE_TLS_REJECT_UNAUTHORIZED says.
 */
import { isIP, type LookupFunction, type Socket } from "node:net";
import { checkServerIdentity, connect, type PeerCertificate, type SecureContext, type TLSSocket } from "node:tls";
import { SECRET_TLS, type SecretKey } from "./secret-tls.ts";
import type { DialledAddress } from "./sockets.ts";

/** An authority can sign for many services. So a certificate must also name the dialled host, or fit one of these fields. */
export interface Trust {
  /** The authorities, and the own certificate. */
  readonly context: SecureContext;
  /** The organisation (O) in the certificates of nodes. They keep it when their addresses change. */
  readonly cluster?: string | undefined;
  /** Other names of the same cluster, such as that of its balancer. */
  readonly hosts?: readonly string[];
  /** SHA-256 of a certificate that is known to be a node's. */
  readonly fingerprint?: string;
  /** It is sent to the server, and counts in place of the dialled host. */
  readonly serverName?: string;
}

/** Null: plain TCP. */
export type DialProof = SecretKey | Trust | null;

export interface Target extends DialledAddress {
  readonly lookup?: LookupFunction | undefined;
}

/** The errors of the other side's identity, and of this runtime, have this code. */
export const UNPROVEN = "ERR_TLS_UNPROVEN";

const NO_PRE_SHARED_KEYS =
  "`secret` cannot work in this runtime: like Bun and Deno, it has no TLS with pre-shared keys. Use Node.js, or the Redis ports with `user` and `tls`";

/** The sockets whose runtime has not asked for their key. */
const unasked = new WeakSet<Socket>();

const unproven = (text: string): Error => Object.assign(new Error(text), { code: UNPROVEN });

export function dialTls({ host, port, lookup }: Target, proof: SecretKey | Trust): TLSSocket {
  const common = { host, port, lookup, rejectUnauthorized: true };
  if ("psk" in proof) {
    const socket: TLSSocket = connect({
      ...common,
      ...SECRET_TLS,
      pskCallback: () => {
        unasked.delete(socket);
        return proof;
      },
      // Node asks this only if the server has ignored the key, and presents a certificate instead.
      checkServerIdentity: () => unproven("the server does not have the secret"),
    });
    unasked.add(socket);
    return socket;
  }
  const name = proof.serverName ?? host;
  return connect({
    ...common,
    secureContext: proof.context,
    // RFC 6066 forbids an IP address as the name of a server.
    ...(proof.serverName !== undefined && isIP(name) === 0 ? { servername: name } : {}),
    checkServerIdentity: (_host, certificate) => whyUntrusted(name, certificate, proof),
  });
}

function whyUntrusted(host: string, certificate: PeerCertificate, trust: Trust): Error | undefined {
  const { cluster, hosts = [], fingerprint } = trust;
  // The subject can be missing, although Node's type declares it as always present.
  const { subject } = certificate as { subject?: { O?: unknown } };
  if ((cluster !== undefined && subject?.O === cluster) || certificate.fingerprint256 === fingerprint) return undefined;
  if (hosts.some((other) => checkServerIdentity(other, certificate) === undefined)) return undefined;
  const error = checkServerIdentity(host, certificate);
  if (error === undefined || cluster === undefined) return error;
  return unproven(`the server's certificate names neither the host ${host} nor the cluster (O=${cluster})`);
}

export interface Dialling<Opened> {
  /** Connects without TLS. */
  plain(): Opened;
  secure(socket: TLSSocket): Opened;
  socketOf(opened: Opened): Socket;
  /** One of the two is called once, later. */
  onOpen(opened: Opened, proof: DialProof): void;
  onFailure(error: Error): void;
}

/**
 * Tries each proof in its order until one is accepted, and plain TCP last, which shows no refusal. Returns a function that
 * gives up. `proofs` is not empty.
 */
export function dial<Opened>(target: Target, proofs: readonly DialProof[], dialling: Dialling<Opened>): () => void {
  const left = proofs.toSorted((a, b) => Number(a === null) - Number(b === null));
  let socket: Socket;
  let firstError: Error | undefined;
  const next = (): void => {
    const proof = left.shift() ?? null;
    const opened = proof === null ? dialling.plain() : dialling.secure(dialTls(target, proof));
    socket = dialling.socketOf(opened);
    let isReached = false;
    const onError = (error: Error): void => {
      // Node asks for the key as soon as it is connected.
      firstError ??= isReached && unasked.has(socket) ? unproven(NO_PRE_SHARED_KEYS) : error;
      if (!isReached) left.length = 0;
    };
    const onClose = (): void => {
      if (left.length > 0) next();
      else dialling.onFailure(firstError ?? new Error("the connection closed"));
    };
    socket.once("connect", () => (isReached = true));
    socket.on("error", onError).once("close", onClose);
    socket.once(proof === null ? "connect" : "secureConnect", () => {
      socket.off("error", onError).off("close", onClose);
      if (proof !== null && "psk" in proof) proof.onProved?.();
      dialling.onOpen(opened, proof);
    });
  };
  next();
  return () => {
    left.length = 0;
    socket.destroy();
  };
}

/** For proofs from files. Throws if `read` fails now. Later, its last result counts while it fails, as in the middle of a renewal. */
export function atEachDial<Proofs>(read: () => Proofs): () => Proofs {
  let proofs = read();
  return () => {
    try {
      proofs = read();
    } catch {
      // The next dial tries again.
    }
    return proofs;
  };
}
