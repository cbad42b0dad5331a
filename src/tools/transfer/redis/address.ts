/**
 * Addresses of Redis servers as people type them, and connections to them. No error of this file repeats an address as
 * it was typed, because any part of a malformed one can be a password.
 */
import { statSync } from "node:fs";
import { connect, isIP, type Socket } from "node:net";
import type { SecureContext } from "node:tls";
import { dialTls } from "../../../net/dial.ts";
import { Connection, ConnectionLost } from "../../common/connection.ts";
import { CommandError, EXIT } from "../../common/exit.ts";
import { ReplyError } from "../../common/reply-parser.ts";
import { readPasswordFile, readSecretFile, secureContextOf } from "../../common/secrets.ts";

/** The options of `import` and `export` for the connection to Redis. Those for TLS have the names of redis-cli. */
export interface RedisFlags {
  readonly redisPasswordFile?: string;
  readonly tls?: boolean;
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly sni?: string;
}

export interface RedisAddress {
  /** With port 0: the path of a Unix socket. */
  readonly host: string;
  readonly port: number;
  readonly tls: { readonly context: SecureContext; readonly serverName: string | null } | null;
  /** The first command of a connection, with one character per byte. */
  readonly login: readonly string[];
}

/** Undefined: the address names none. */
export function userOf({ login }: RedisAddress): string | undefined {
  return login.length === 3 ? login[1] : undefined;
}

const DEFAULT_PORT = 6379;
const SCHEME = /^([a-z][a-z0-9+.-]*):\/\//i;
const PLAIN_SCHEMES = ["redis", "valkey", "tcp"];
const TLS_SCHEMES = ["rediss", "valkeys", "tls"];
const SOCKET_SCHEMES = ["unix", "redis+unix", "valkey+unix"];
const PLACE = /^(?:\[([\da-f:.]+)\]|([\w.-]*))(?::(\d{1,5}))?(?:\/(\d*))?$/i;
/** host:port, user:password@host, and addresses with a mistyped scheme. */
const LIKE_ADDRESS =
  /^(?:.*@)?(?:\[.*\]|[\w.-]*):\d+(?:\/\d*)?(?:[?,].*)?$|^[^/:]*:.*@|^(?:redis|valkey)s?(?::|\/\/)/is;

/** False: the text is the path of a file or directory. `./` in front makes any text a path. */
export function isRedisAddress(given: string): boolean {
  const text = given.trim();
  if (SCHEME.test(text)) return true;
  const kind = kindOfPath(given);
  if (kind !== "none") return kind === "socket";
  if (/^\.{0,2}\//.test(text)) return false;
  const host = text.replace(/^.*@/s, "").replace(/^\[(.*)\]$/, "$1");
  return LIKE_ADDRESS.test(text) || host === "localhost" || isIP(host) !== 0;
}

function kindOfPath(path: string): "socket" | "other" | "none" {
  try {
    return statSync(path).isSocket() ? "socket" : "other";
  } catch {
    return "none"; // also for a text that cannot be a path, such as a long password
  }
}

/** Throws a CommandError. */
export function parseRedisAddress(given: string, flags: RedisFlags = {}): RedisAddress {
  if (kindOfPath(given) === "socket") return { host: given, port: 0, tls: null, login: loginOf("", flags) };
  const scheme = SCHEME.exec(given.trim())?.[1]?.toLowerCase() ?? "redis";
  const text = given.trim().replace(SCHEME, "");
  if (/^(redis|valkey)s?[:/]\//i.test(text)) throw malformed();
  if (![...PLAIN_SCHEMES, ...TLS_SCHEMES, ...SOCKET_SCHEMES].includes(scheme)) throw malformed();
  // The last @ ends the password, so a password may contain @, /, ? and #.
  const at = /^[^@]*[?&]password=/.test(text) ? -1 : text.lastIndexOf("@");
  const [, place = "", query = ""] = /^([^?]*)\??(.*)$/s.exec(text.slice(at + 1)) ?? [];
  const login = loginOf(credentialsOfQuery(query) ?? text.slice(0, Math.max(0, at)), flags);
  if (SOCKET_SCHEMES.includes(scheme)) return { host: place, port: 0, tls: null, login };
  const { tls, cacert, cert, key, sni } = flags;
  const isTls = TLS_SCHEMES.includes(scheme) || tls === true || (cacert ?? cert ?? key ?? sni) !== undefined;
  return { ...hostAndPort(place), tls: isTls ? tlsOf(flags) : null, login };
}

function malformed(): CommandError {
  const form = "redis://HOST:PORT or redis://USER:PASSWORD@HOST:PORT (rediss:// for TLS)";
  return new CommandError(EXIT.usage, `the address is not of the form ${form}; for a file, begin the name with ./`);
}

function hostAndPort(place: string): Pick<RedisAddress, "host" | "port"> {
  if (isIP(place) !== 0) return { host: place, port: DEFAULT_PORT };
  const [whole, ipv6, name = "", digits, database = ""] = PLACE.exec(place) ?? [];
  const [host, port] = [ipv6 ?? name, Number(digits ?? DEFAULT_PORT)];
  if (whole === undefined || (host === "" && digits === undefined) || port < 1 || port > 65_535) throw malformed();
  if (Number(database) !== 0) {
    throw new CommandError(EXIT.usage, "name host and port only, as in redis://host:6379: all databases are copied");
  }
  return { host: host === "" ? "localhost" : host, port };
}

/** Turns `username=a&password=b` into `a:b`. Null: the query has no password. */
function credentialsOfQuery(query: string): string | null {
  const parts = query.split("&").filter((part) => part !== "");
  const valueOf = (name: RegExp): string | undefined => parts.find((part) => name.test(part))?.replace(name, "");
  if (parts.some((part) => !/^(user|username|password)=/.test(part))) {
    process.stderr.write("plogdb: of the options after ? in the address, only username and password have an effect\n");
  }
  const password = valueOf(/^password=/);
  return password === undefined ? null : `${valueOf(/^user(name)?=/) ?? ""}:${password}`;
}

/** `credentials`: the part of an address before the @. */
function loginOf(credentials: string, { redisPasswordFile: file }: RedisFlags): readonly string[] {
  const [first = "", ...rest] = credentials.split(":");
  const [user, typed] = [decoded(first), decoded(rest.join(":"))];
  // Other users can read a command line, so the password can also come from a file or a variable.
  const variable = bytesOf(process.env.REDISCLI_AUTH ?? process.env.VALKEYCLI_AUTH ?? "");
  const stored = file === undefined ? variable : readPasswordFile("--redis-password-file", file);
  const password = typed === "" ? stored : typed;
  if (user === "") return password === "" ? ["PING"] : ["AUTH", password];
  // As in redis-cli, a single word before the @ is a password, unless the password comes from elsewhere.
  return password === "" && rest.length === 0 ? ["AUTH", user] : ["AUTH", user, password];
}

/** Replaces %41 and the like by bytes. A text with any other % was not encoded, and stays as it is. */
function decoded(text: string): string {
  const bytes = bytesOf(text);
  if (/%(?![\da-f]{2})/i.test(bytes)) return bytes;
  return bytes.replaceAll(/%../g, (code) => String.fromCharCode(Number.parseInt(code.slice(1), 16)));
}

function bytesOf(text: string): string {
  return Buffer.from(text).toString("latin1");
}

function tlsOf({ cacert, cert, key, sni }: RedisFlags): RedisAddress["tls"] {
  if (key !== undefined && cert === undefined) throw new CommandError(EXIT.usage, "--key needs --cert");
  const files = {
    ...(cacert === undefined ? {} : { ca: readSecretFile("--cacert", cacert) }),
    ...(cert === undefined ? {} : { cert: readSecretFile("--cert", cert), key: readSecretFile("--key", key ?? cert) }),
  };
  return { context: secureContextOf(files), serverName: sni ?? null };
}

export function nameOf({ host, port }: Pick<RedisAddress, "host" | "port">): string {
  return port === 0 ? host : `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

export function dialRedis({ host, port, tls }: RedisAddress): Socket {
  if (port === 0) return connect({ path: host });
  if (tls === null) return connect({ host, port });
  return dialTls({ host, port }, { context: tls.context, serverName: tls.serverName ?? host });
}

/** Rejects with a CommandError. */
export async function connectRedis(address: RedisAddress): Promise<Connection> {
  try {
    return await Connection.over(dialRedis(address), nameOf(address), address.login);
  } catch (error) {
    if (!(error instanceof ReplyError || error instanceof ConnectionLost)) throw error;
    const problem = error instanceof ReplyError ? `${nameOf(address)}: ${error.message}` : error.message.trim();
    throw new CommandError(EXIT.failed, `${problem}${remedyOf(problem, address)}`);
  }
}

function remedyOf(problem: string, { tls }: RedisAddress): string {
  if (/NOAUTH|WRONGPASS/.test(problem)) return " (REDISCLI_AUTH and --redis-password-file take any password as it is)";
  if (/ENOTFOUND|EAI_AGAIN/.test(problem)) return " (write a server as redis://HOST:PORT, and a file as ./NAME)";
  if (/self.signed|unable to (verify|get)/.test(problem)) return " (--cacert names the authority of the server)";
  if (problem.includes("does not match")) return " (--sni gives the name that the server's certificate has)";
  if (!/closed|ECONNRESET|EPIPE|alert/.test(problem)) return "";
  return tls === null ? " (rediss:// connects with TLS)" : " (--cert and --key present a client certificate)";
}
