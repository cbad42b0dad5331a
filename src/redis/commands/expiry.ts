/**
 * The commands that set and read expiry times. Whether a new expiry time
 * applies (NX, XX, GT, LT) is decided by the replica that proposes the key's next entry.
 */
import type { ExpiryRule } from "../../values/operation.ts";
import { type ErrorPlan, error, read, write, type DataHandler } from "../plans/data-plan.ts";
import type { Arguments } from "../resp/stored-arguments.ts";
import { cString, expiryTimeOf, digitsAt, keyAt, NOT_INTEGER, type TimeForm, ttlOf } from "../plans/arguments.ts";
import { entries, flags, oneKey, VARYING } from "../plans/command-entry.ts";
import { renderApplied, renderExpireTime, renderPExpireTime, renderPttl, renderTtl } from "../plans/replies.ts";
import { TIME_FORMS } from "./set-options.ts";

function expireCommand(command: string, form: TimeForm): DataHandler {
  return (args, client, facts) => {
    const rule = ruleFrom(args, 3);
    if (typeof rule === "object" && rule !== null) return rule;
    const digits = digitsAt(args, 2);
    if (digits === null) return NOT_INTEGER;
    const expiryMs = expiryTimeOf(digits, form, command, facts);
    if (typeof expiryMs !== "number") return expiryMs;
    const ttlMs = ttlOf(digits, form);
    const operation =
      rule === null
        ? ({ kind: "expire", expiryMs, ttlMs } as const)
        : ({ kind: "expire-if", expiryMs, ttlMs, rule } as const);
    return write(keyAt(args, 1, client), operation, renderApplied);
  };
}

/** NX, XX, GT and LT from argument `index` on; null: none of them. */
function ruleFrom(args: Arguments, index: number): ExpiryRule | null | ErrorPlan {
  const given = { nx: false, xx: false, gt: false, lt: false };
  for (let at = index; at < args.argc; at++) {
    const word = (["nx", "xx", "gt", "lt"] as const).find((name) => args.is(at, name));
    if (word === undefined) return error(`ERR Unsupported option ${cString(args.latin1(at))}`);
    given[word] = true;
  }
  const { nx, xx, gt, lt } = given;
  if (nx && (xx || gt || lt)) return error("ERR NX and XX, GT or LT options at the same time are not compatible");
  if (gt && lt) return error("ERR GT and LT options at the same time are not compatible");
  if (nx) return "without";
  if (gt) return "later"; // applies only to keys with an expiry time, so XX changes nothing
  if (lt) return xx ? "with-sooner" : "sooner";
  return xx ? "with" : null;
}

const persist: DataHandler = (args, client) => write(keyAt(args, 1, client), { kind: "persist" }, renderApplied);
const expiretime: DataHandler = (args, client) => read(keyAt(args, 1, client), renderExpireTime);
const pexpiretime: DataHandler = (args, client) => read(keyAt(args, 1, client), renderPExpireTime);
const ttl: DataHandler = (args, client) => read(keyAt(args, 1, client), renderTtl);
const pttl: DataHandler = (args, client) => read(keyAt(args, 1, client), renderPttl);

const { ex, px, exat, pxat } = TIME_FORMS;
const UPDATED = oneKey("RW update");
const READ = oneKey("RO access");

const pexpireat = expireCommand("pexpireat", pxat);

export const EXPIRY_COMMANDS = [
  ...entries("generic", flags("write", "fast"), [
    ["expire", -3, "1.0.0", "Sets an expiry time in seconds from now.", expireCommand("expire", ex), UPDATED],
    ["expireat", -3, "1.2.0", "Sets an expiry time in seconds since 1970.", expireCommand("expireat", exat), UPDATED],
    ["persist", 2, "2.2.0", "Drops the expiry time.", persist, UPDATED],
    ["pexpire", -3, "2.6.0", "Sets an expiry time in milliseconds from now.", expireCommand("pexpire", px), UPDATED],
    ["pexpireat", -3, "2.6.0", "Sets an expiry time in milliseconds since 1970.", pexpireat, UPDATED],
  ]),
  ...entries("generic", flags("readonly", "fast"), [
    ["expiretime", 2, "7.0.0", "Returns the expiry time in seconds since 1970.", expiretime, READ],
    ["pexpiretime", 2, "7.0.0", "Returns the expiry time in milliseconds since 1970.", pexpiretime, READ],
    ["pttl", 2, "2.6.0", "Returns the milliseconds until the key expires.", pttl, { ...READ, ...VARYING }],
    ["ttl", 2, "1.0.0", "Returns the seconds until the key expires.", ttl, { ...READ, ...VARYING }],
  ]),
];
