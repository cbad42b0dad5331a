/**
 * Serves a Disk as a FUSE file system whose root is a single file. A loop device on that file turns each flush into an
 * fsync, so the Disk sees what a real one would. The messages are those of FUSE 7.22.
 */
import { constants as files, read, writeSync } from "node:fs";
import { constants } from "node:os";
import { promisify } from "node:util";
import { hasCode } from "../target.ts";
import type { Disk } from "./blocks.ts";

const OP = {
  forget: 2,
  getattr: 3,
  open: 14,
  read: 15,
  write: 16,
  statfs: 17,
  release: 18,
  fsync: 20,
  flush: 25,
  init: 26,
  interrupt: 36,
  batchForget: 42,
};
const UNANSWERED = [OP.forget, OP.interrupt, OP.batchForget];
const BYTES = { request: 40, reply: 16, write: 40, attributes: 104, statfs: 80 };
const MAX_WRITE_BYTES = 128 << 10;
const BIG_WRITES = 1 << 5;
const DIRECT_IO = 1;

function words(...values: readonly number[]): Buffer {
  return Buffer.from(Uint32Array.from(values).buffer);
}

function attributesOf(bytes: number): Buffer {
  const reply = Buffer.alloc(BYTES.attributes);
  reply.writeUInt32LE(1, 16); // inode
  reply.writeBigUInt64LE(BigInt(bytes), 24);
  reply.writeUInt32LE(files.S_IFREG | 0o600, 76);
  reply.writeUInt32LE(1, 80); // links
  return reply;
}

/** Null: the operation is not supported. */
function answerTo(operation: number, body: Buffer, disk: Disk, bytes: number): Buffer | null {
  switch (operation) {
    case OP.init:
      return words(7, 22, 0, BIG_WRITES, 0, MAX_WRITE_BYTES);
    case OP.getattr:
      return attributesOf(bytes);
    case OP.statfs:
      return Buffer.alloc(BYTES.statfs);
    case OP.open:
      return words(0, 0, DIRECT_IO, 0);
    case OP.read: {
      const offset = Number(body.readBigUInt64LE(8));
      const data = Buffer.alloc(Math.max(0, Math.min(body.readUInt32LE(16), bytes - offset)));
      disk.read(offset, data);
      return data;
    }
    case OP.write:
      disk.write(Number(body.readBigUInt64LE(8)), body.subarray(BYTES.write));
      return words(body.length - BYTES.write, 0);
    case OP.fsync:
      disk.flush();
      return words();
    case OP.flush: // a descriptor was closed
    case OP.release:
      return words();
    default:
      return null;
  }
}

/** `fd`: a mounted /dev/fuse. Resolves when the file is unmounted. This process must never wait for the file itself. */
export async function serveFile(fd: number, disk: Disk, bytes: number): Promise<void> {
  const request = Buffer.alloc(2 * MAX_WRITE_BYTES);
  const receive = promisify(read);
  for (;;) {
    try {
      const { bytesRead } = await receive(fd, request, 0, request.length, null);
      const operation = request.readUInt32LE(4);
      if (UNANSWERED.includes(operation)) continue;
      const answer = answerTo(operation, request.subarray(BYTES.request, bytesRead), disk, bytes);
      const head = words(BYTES.reply + (answer?.length ?? 0), answer === null ? -constants.errno.ENOSYS : 0);
      writeSync(fd, Buffer.concat([head, request.subarray(8, 16), answer ?? words()]));
    } catch (error) {
      if (hasCode(error, "ENODEV", "ECONNABORTED")) return;
      if (!hasCode(error, "ENOENT", "EINTR")) throw error; // these mean that the kernel has withdrawn the request
    }
  }
}
