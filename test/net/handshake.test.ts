/** Goal: a node refuses everything but the expected peer, and names the reason. Method: one difference at a time. */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  decodeGreeting,
  decodeReason,
  encodeGreeting,
  encodeReason,
  judgeHello,
  judgeVersion,
  MAX_HANDSHAKE_BYTES,
} from "../../src/net/handshake.ts";
import type { Hello } from "../../src/net/transport.ts";
import { helloOf } from "./harness.ts";

const NODES = [0, 1, 2].map((replica) => ({ replica, nodeId: `n${replica}`, host: "127.0.0.1", port: 1 }));

describe("a hello", () => {
  it("is decoded as it was encoded", () => {
    const hello = helloOf(2, {
      clusterId: "käse",
      epoch: 2 ** 53 - 1,
      group: 5,
      placement: 2 ** 32 - 1,
      incarnation: 7,
      nonce: 2 ** 53 - 1,
    });
    expect(decodeGreeting(encodeGreeting(hello, 12))).toEqual({ hello, attempt: 12 });
  });

  it("stays within its size limit with the longest names", () => {
    const longest = "n".repeat(255);
    expect(encodeGreeting(helloOf(1, { clusterId: longest, nodeId: longest }), 1).length).toBeLessThan(
      MAX_HANDSHAKE_BYTES,
    );
  });

  it("in another encoding is refused before the rest is read", () => {
    const bytes = encodeGreeting(helloOf(1), 1).slice();
    bytes[8] = 9;
    expect(decodeGreeting(bytes.subarray(0, 12))).toBe("protocol version 9, expected 7");
  });

  it("reports the newest version of a sender that programs of version 7 accept, and theirs", () => {
    const bytes = encodeGreeting(helloOf(1, { protocolVersion: 9 }), 5).slice();
    expect(new DataView(bytes.buffer, bytes.byteOffset).getUint32(8, true)).toBe(7);
    expect(decodeGreeting(bytes)).toMatchObject({ hello: { protocolVersion: 9 }, attempt: 5 });
    bytes.fill(0, bytes.length - 3); // the high bits of the attempt, which those programs leave empty
    expect(decodeGreeting(bytes)).toMatchObject({ hello: { protocolVersion: 7 }, attempt: 5 });
  });

  it("without the magic number is refused", () => {
    expect(decodeGreeting(Buffer.from("GET / HTTP/1.1\r\n"))).toBe("not a peer of this protocol");
  });

  it("never makes the decoder throw when it was cut or changed", async () => {
    const whole = encodeGreeting(helloOf(1), 3).slice();
    await fc.assert(
      fc.property(fc.nat(whole.length), fc.nat(whole.length - 1), fc.nat(255), (cut, at, byte) => {
        expect(typeof decodeGreeting(whole.subarray(0, cut))).toBe(cut === whole.length ? "object" : "string");
        const changed = whole.slice();
        changed[at] = byte;
        decodeGreeting(changed);
      }),
    );
  });
});

describe("a peer is", () => {
  const own = helloOf(1);
  it.each<[string, Partial<Hello> & { replica: number }, number | null, RegExp | null]>([
    ["accepted when it connects with a higher number", { replica: 2 }, null, null],
    ["accepted when this node connected to it", { replica: 0 }, 0, null],
    ["refused when it is of another cluster", { replica: 2, clusterId: "other" }, null, /"other", expected "test"/],
    ["refused when it is of another epoch", { replica: 2, epoch: 2 }, null, /epoch 2, expected 1/],
    ["refused when it is of another group", { replica: 2, group: 1 }, null, /group 1 has another placement/],
    ["refused when its placement differs", { replica: 2, placement: 9 }, null, /names other nodes or zones/],
    ["refused when its name is not known", { replica: 2, nodeId: "n9" }, null, /"n9" as replica 2: not a node/],
    ["refused when its name has another number", { replica: 2, nodeId: "n0" }, null, /not a node/],
    ["refused when its number is not known", { replica: 3 }, null, /not a node/],
    ["refused when this node connected to itself", { replica: 1 }, null, /this node connected to itself/],
    ["refused when it claims this node's number", { replica: 1, nonce: 5 }, null, /this node has that replica number/],
    ["refused when it connects with a lower number", { replica: 0 }, null, /only the replica with the higher number/],
    ["refused when this node connected to another replica", { replica: 2 }, 0, /replica 0 was expected/],
  ])("%s", (_, { replica, ...changes }, expected, reason) => {
    const verdict = judgeHello(helloOf(replica, changes), own, NODES, expected);
    if (reason === null) expect(verdict).toBeNull();
    else expect(verdict).toMatch(reason);
  });
});

it("a peer with an older version than its group is refused", () => {
  const old = helloOf(2, { protocolVersion: 7 });
  expect(judgeVersion(old, 7)).toBeNull();
  expect(judgeVersion(old, 8)).toMatch(/"n2" has protocol version 7, but the cluster needs version 8: start/);
});

describe("a reason", () => {
  it("is shortened and contains no control characters after decoding", () => {
    expect(decodeReason(encodeReason("x".repeat(5000)))).toBe("x".repeat(300));
    expect(decodeReason(Buffer.from("a\nb\u001b[31m"))).toBe("a?b?[31m");
  });
});
