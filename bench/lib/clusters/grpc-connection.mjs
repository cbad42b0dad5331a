// A client of etcd's KV service with one request in flight. It implements the necessary part of gRPC itself: HTTP/2
// frames with constant headers, and protobuf messages with two fields. So it costs as little CPU time as the RESP
// client, and both servers get the same load.
//
// A reply with data and trailers is a result. A reply with trailers only is an error.
import { connect } from "node:net";
import { drawerOf } from "../requests.mjs";
import { KEY_BYTES } from "../resp-connection.mjs";

const DATA = 0;
const HEADERS = 1;
const SETTINGS = 4;
const PING = 6;
const GOAWAY = 7;
const WINDOW_UPDATE = 8;
const END_STREAM = 1;
const ACK = 1;
const END_HEADERS = 4;
const FRAME_HEADER_BYTES = 9;
const MAX_FRAME_BYTES = 16_384;

function frame(type, flags, stream, payload) {
  const header = Buffer.alloc(FRAME_HEADER_BYTES);
  header.writeUIntBE(payload.length, 0, 3);
  header[3] = type;
  header[4] = flags;
  header.writeUInt32BE(stream, 5);
  return Buffer.concat([header, payload]);
}

/** HPACK literals without indexing and Huffman coding. Texts have less than 127 bytes. */
function literal(name, value) {
  return Buffer.from(
    `\u0000${String.fromCharCode(name.length)}${name}${String.fromCharCode(value.length)}${value}`,
    "latin1",
  );
}

function requestHeaders(path) {
  const fields = [
    [":method", "POST"],
    [":scheme", "http"],
    [":path", path],
    [":authority", "127.0.0.1"],
    ["content-type", "application/grpc"],
    ["te", "trailers"],
  ];
  return Buffer.concat(fields.map(([name, value]) => literal(name, value)));
}

function varint(value) {
  const bytes = [];
  for (let rest = value; ; rest = Math.floor(rest / 128)) {
    if (rest < 128) return Buffer.from([...bytes, rest]);
    bytes.push((rest % 128) + 128);
  }
}

function bytesField(number, bytes) {
  return Buffer.concat([Buffer.from([number * 8 + 2]), varint(bytes.length), bytes]);
}

/** A complete call: HEADERS and DATA. */
function callTemplate(path, message) {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  const body = Buffer.concat([prefix, message]);
  let bytes = frame(HEADERS, END_HEADERS, 0, requestHeaders(path));
  const streamAt = [5];
  for (let at = 0; at < body.length; at += MAX_FRAME_BYTES) {
    const end = at + MAX_FRAME_BYTES;
    streamAt.push(bytes.length + 5);
    bytes = Buffer.concat([bytes, frame(DATA, end < body.length ? 0 : END_STREAM, 0, body.subarray(at, end))]);
  }
  return { bytes, streamAt };
}

/** The operations of a Txn that do what MSET or MGET does. */
function operationsOf([name, ...words]) {
  const [keys, values] = [1, 2].map((number) => words.map((word) => bytesField(number, Buffer.from(word))));
  if (name === "MGET") return keys.map((key) => bytesField(1, key));
  if (name !== "MSET") throw new Error(`etcd has nothing like ${name}`);
  return keys.flatMap((key, i) => (i % 2 === 0 ? [bytesField(2, Buffer.concat([key, values[i + 1]]))] : []));
}

export class GrpcConnection {
  #socket;
  #put;
  #range;
  #putKeyAt;
  #putValueAt;
  #rangeKeyAt;
  #stream = 1;
  #done = null;
  #answerBytes = 0;
  #wantedBytes = 0;
  #pending = Buffer.alloc(0);
  #valueBytes;

  constructor(value) {
    const key = Buffer.from("k".repeat(KEY_BYTES));
    const valueBuffer = Buffer.from(value);
    this.#valueBytes = valueBuffer.length;
    this.#put = callTemplate("/etcdserverpb.KV/Put", Buffer.concat([bytesField(1, key), bytesField(2, valueBuffer)]));
    this.#range = callTemplate("/etcdserverpb.KV/Range", bytesField(1, key));
    this.#putKeyAt = this.#put.bytes.indexOf(key);
    this.#putValueAt = this.#put.bytes.indexOf(valueBuffer.subarray(0, 64));
    this.#rangeKeyAt = this.#range.bytes.indexOf(key);
  }

  open(port, _ca, host = "127.0.0.1") {
    return new Promise((resolve, reject) => {
      this.#socket = connect({ port, host, noDelay: true }, () => {
        const window = Buffer.alloc(4);
        window.writeUInt32BE(0x7fff0000 - 65_535);
        this.#socket.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
        this.#socket.write(frame(SETTINGS, 0, 0, Buffer.alloc(0)));
        this.#socket.write(frame(WINDOW_UPDATE, 0, 0, window));
        resolve();
      });
      this.#socket.on("error", (error) => {
        reject(error);
        this.#finish(false);
      });
      this.#socket.on("close", () => this.#finish(false));
      this.#socket.on("data", (chunk) => this.#receive(chunk));
    });
  }

  set(key, serial, done) {
    this.#put.bytes.latin1Write(key, this.#putKeyAt, KEY_BYTES);
    this.#put.bytes.latin1Write(serial, this.#putValueAt, 8);
    this.#wantedBytes = 5;
    this.#call(this.#put, done);
  }

  /** A linearizable read of one key, which is etcd's default. */
  get(key, done) {
    this.#range.bytes.latin1Write(key, this.#rangeKeyAt, KEY_BYTES);
    this.#wantedBytes = this.#valueBytes;
    this.#call(this.#range, done);
  }

  /** A function that sends these commands as one Txn without conditions. */
  senderOf(commands) {
    const operations = commands.flatMap(operationsOf).map((operation) => bytesField(2, operation));
    const template = callTemplate("/etcdserverpb.KV/Txn", Buffer.concat(operations));
    const draw = drawerOf(template.bytes);
    return (done) => {
      draw();
      this.#wantedBytes = 5;
      this.#call(template, done);
    };
  }

  close() {
    this.#socket.destroy();
  }

  #call(template, done) {
    this.#done = done;
    this.#answerBytes = 0;
    for (const at of template.streamAt) template.bytes.writeUInt32BE(this.#stream, at);
    this.#stream += 2;
    this.#socket.write(template.bytes);
  }

  #receive(chunk) {
    let bytes = this.#pending.length > 0 ? Buffer.concat([this.#pending, chunk]) : chunk;
    while (bytes.length >= FRAME_HEADER_BYTES) {
      const length = bytes.readUIntBE(0, 3);
      const end = FRAME_HEADER_BYTES + length;
      if (bytes.length < end) break;
      this.#frame(bytes[3], bytes[4], bytes.subarray(FRAME_HEADER_BYTES, end));
      bytes = bytes.subarray(end);
    }
    this.#pending = bytes;
  }

  #frame(type, flags, payload) {
    if (type === DATA) this.#answerBytes += payload.length;
    if ((type === DATA || type === HEADERS) && (flags & END_STREAM) !== 0) {
      this.#finish(this.#answerBytes >= this.#wantedBytes);
    } else if (type === SETTINGS && (flags & ACK) === 0) {
      this.#socket.write(frame(SETTINGS, ACK, 0, Buffer.alloc(0)));
    } else if (type === PING && (flags & ACK) === 0) {
      this.#socket.write(frame(PING, ACK, 0, payload));
    } else if (type === GOAWAY) {
      this.#socket.destroy();
    }
  }

  #finish(ok) {
    const done = this.#done;
    this.#done = null;
    if (done !== null) done(ok);
  }
}
