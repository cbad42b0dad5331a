/**
 * Mutual TLS between nodes. The cluster's authority certifies each node: organisation (O) is the cluster id, common
 * name (CN) the node id. Both sides compare these with the peer's Hello, so a stolen key is of use only under the name
 * of its own node. Host names are not compared, because addresses may change. Workers use the certificate of their machine.
 * With a secret instead (secret-tls.ts), a peer proves only that it belongs to the cluster.
 */
import { X509Certificate } from "node:crypto";
import {
  createSecureContext,
  createServer,
  type PeerCertificate,
  type Server,
  type TlsOptions,
  TLSSocket,
} from "node:tls";
import type { Socket } from "node:net";
import type { DialProof } from "./dial.ts";
import type { PeerProof, PeerTls } from "./options.ts";
import { acceptingOptions, type SecretKey } from "./secret-tls.ts";
import type { Proof } from "./sockets.ts";
import type { Hello } from "./transport.ts";
import { machineOf } from "../base/workers.ts";

/**
 * Options for a listening socket and for an outgoing one. Using them throws if certificate and key do not belong
 * together.
 */
export function secureContextOf({ cert, key, ca }: PeerTls): Pick<TlsOptions, "cert" | "key" | "ca" | "minVersion"> {
  return { cert, key, ca, minVersion: "TLSv1.3" };
}

/** `findKey`: among the secrets that the node has at that moment. */
export function createSecureServer(
  proof: PeerTls | { readonly findKey: (identity: string) => SecretKey | undefined },
  handshakeMs: number,
  onSocket: (socket: Socket) => void,
): Server {
  const options =
    "findKey" in proof
      ? acceptingOptions(proof.findKey)
      : { ...secureContextOf(proof), requestCert: true, rejectUnauthorized: true };
  return createServer({ ...options, handshakeTimeout: handshakeMs }, onSocket);
}

export function dialProofsOf(proof: PeerProof): readonly DialProof[] {
  if (proof === null || "keys" in proof) return proof?.keys ?? [null];
  const { subject } = new X509Certificate(proof.cert).toLegacyObject() as { subject?: { O?: unknown } }; // it can be missing
  const cluster = typeof subject?.O === "string" ? subject.O : undefined;
  return [{ context: createSecureContext(secureContextOf(proof)), cluster }];
}

/** The first record of TLS is a handshake of version 3.x. A plain connection begins with a length, which is smaller. */
export function beginsTls(bytes: Buffer): boolean {
  return bytes[0] === 0x16 && bytes[1] === 3;
}

/** The extended key usage "serverAuth". */
const SERVER_AUTH = "1.3.6.1.5.5.7.3.1";

/** A node also accepts connections with its certificate. So one that is only for clients, like client.crt, is not a node's. */
function proofOfCertificate(socket: TLSSocket, clusterId: string): Proof {
  // The subject can be missing, although Node's type declares it as always present.
  const { subject, ext_key_usage: usages }: Partial<PeerCertificate> = socket.getPeerCertificate();
  if (subject?.O !== clusterId) return "foreign";
  return typeof subject.CN === "string" && usages?.includes(SERVER_AUTH) !== false ? { machine: subject.CN } : "client";
}

/** For a connection that a port with `demanded` has accepted. A port with secrets has no other TLS. */
export function proofOf(socket: Socket, demanded: PeerProof, clusterId: string): Proof {
  if (demanded === null || !(socket instanceof TLSSocket)) return "none";
  return "keys" in demanded ? "secret" : proofOfCertificate(socket, clusterId);
}

/** Returns why the peer's Hello does not fit its certificate, or null. */
export function judgeCertificate(socket: Socket, { nodeId, clusterId }: Hello): string | null {
  if (!(socket instanceof TLSSocket)) return "no TLS";
  const proof = proofOfCertificate(socket, clusterId);
  if (typeof proof === "object" && proof.machine === machineOf(nodeId)) return null;
  const { subject }: Partial<PeerCertificate> = socket.getPeerCertificate();
  const shown = JSON.stringify({ O: subject?.O, CN: subject?.CN }).slice(0, 200);
  return `node ${nodeId} of cluster ${clusterId} presents a certificate of ${shown}${proof === "client" ? ", which is only for clients" : ""}`;
}
