/** Addresses such as redis://user:password@host:6379/0 and rediss://host, and sockets to them. */
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { Connection } from "../connection.js";
import { CommandError, EXIT } from "../exit.js";

export interface RedisAddress {
  readonly host: string;
  readonly port: number;
  readonly isTls: boolean;
  /** The first command of a connection. */
  readonly login: readonly string[];
}

export function isRedisAddress(text: string): boolean {
  return /^rediss?:\/\//i.test(text);
}

/** Throws a CommandError, which never contains the password. */
export function parseRedisAddress(text: string): RedisAddress {
  let url: URL;
  let [user, given] = ["", ""];
  try {
    url = new URL(text);
    [user, given] = [decodeURIComponent(url.username), decodeURIComponent(url.password)];
  } catch {
    const hint = "write special characters of a password as in URLs, such as %25 for %, or use REDISCLI_AUTH";
    throw new CommandError(EXIT.usage, `the address is not of the form redis://user:password@host:port (${hint})`);
  }
  if (url.hostname === "" || !["", "/", "/0"].includes(url.pathname)) {
    throw new CommandError(EXIT.usage, "name host and port only, as in redis://host:6379: all databases are copied");
  }
  // As with redis-cli, the password can come from REDISCLI_AUTH, because other users can read a command line.
  const password = given === "" ? (process.env.REDISCLI_AUTH ?? "") : given;
  return {
    host: url.hostname.replaceAll(/^\[|\]$/g, ""),
    port: url.port === "" ? 6379 : Number(url.port),
    isTls: url.protocol.toLowerCase() === "rediss:",
    login: password === "" ? ["PING"] : user === "" ? ["AUTH", password] : ["AUTH", user, password],
  };
}

export function nameOf({ host, port }: RedisAddress): string {
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

export function dialRedis({ host, port, isTls }: RedisAddress): Socket {
  return isTls ? connectTls({ host, port, servername: host }) : connect({ host, port });
}

export function connectRedis(address: RedisAddress): Promise<Connection> {
  return Connection.over(dialRedis(address), nameOf(address), address.login);
}
