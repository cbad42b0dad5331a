/** Messages between nodes that share no group: introductions, the cluster map, and relayed messages. */
import { ByteReader, ByteWriter, type Pieces } from "../base/cursor.ts";
import { decodeControl, encodeControl, type MapMessage, type RelayMessage } from "./control.ts";
import { readFlag, readText, writeFlag, writeText } from "./fields.ts";

interface Address {
  readonly host: string;
  readonly port: number;
}

/** The sender introduces itself, with the addresses of its own configuration. */
export interface Introduction {
  readonly type: "introduction";
  readonly id: string;
  readonly zone: string;
  readonly peer: Address;
  readonly client: Address;
  readonly clusterClientPort?: number;
  /** The sender's disk holds data of a group, so the sender cannot take the place of another node. */
  readonly hasData: boolean;
  /** Of the sender's store. */
  readonly extentBytes: number;
  readonly storageId: string;
  /** The size up to which that store may grow. */
  readonly limitBytes: number;
}

export type ContactMessage = Introduction | MapMessage | RelayMessage;

/** Part of the wire format. */
const KIND_INTRODUCTION = 1;
const KIND_CONTROL = 2;
const MAX_PORT = 65_535;

/** The result is valid until `out` is used again. */
export function encodeContact(message: ContactMessage, out = new ByteWriter()): Pieces {
  out.reset();
  if (message.type === "introduction") {
    const { id, zone, peer, client, clusterClientPort = 0, hasData } = message;
    out.u8(KIND_INTRODUCTION);
    for (const text of [id, zone, peer.host, client.host]) writeText(out, text);
    for (const port of [peer.port, client.port, clusterClientPort]) out.varint(port);
    writeFlag(out, hasData);
    out.varint(message.extentBytes);
    writeText(out, message.storageId);
    out.varint(message.limitBytes);
  } else {
    out.u8(KIND_CONTROL);
    encodeControl(out, message);
  }
  return out.pieces();
}

/** Null for a malformed message, and for one of a later release. */
export function decodeContact(payload: Uint8Array): ContactMessage | null {
  const reader = new ByteReader(payload);
  switch (reader.u8()) {
    case KIND_INTRODUCTION:
      return readIntroduction(reader);
    case KIND_CONTROL: {
      const message = decodeControl(reader);
      return message?.type === "map" || message?.type === "relay" ? message : null;
    }
    default:
      return null;
  }
}

function readIntroduction(reader: ByteReader): Introduction | null {
  const [id, zone, peerHost, clientHost] = [readText(reader), readText(reader), readText(reader), readText(reader)];
  const [peerPort, clientPort, clusterClientPort] = [reader.varint(), reader.varint(), reader.varint()];
  const hasData = readFlag(reader);
  const extentBytes = reader.varint();
  const storageId = readText(reader);
  const limitBytes = reader.varint();
  const isComplete = [id, zone, peerHost, clientHost].every((text) => text.length > 0);
  const arePorts = peerPort > 0 && clientPort > 0 && Math.max(peerPort, clientPort, clusterClientPort) <= MAX_PORT;
  if (reader.failed || !isComplete || !arePorts) return null;
  return {
    type: "introduction",
    id,
    zone,
    peer: { host: peerHost, port: peerPort },
    client: { host: clientHost, port: clientPort },
    ...(clusterClientPort === 0 ? {} : { clusterClientPort }),
    hasData,
    extentBytes,
    storageId,
    limitBytes,
  };
}
