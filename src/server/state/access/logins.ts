/** Who a client is that names a user, or none. The names and passwords have one character per byte. */
import type { AnyClientFacts } from "../client.ts";
import { HELD } from "../restore-hold.ts";
import type { ServerContext } from "../server-context.ts";
import { type Login, UNCONFIRMED, type Users } from "../users.ts";

/** Why a client gets no service. The codes are those of Redis, and each entrance has its own form for them. */
export interface AccessRefusal {
  readonly code: "NOAUTH" | "WRONGPASS" | "NOPERM" | "NOQUORUM" | "LOADING" | "BUSY" | "FAILED";
  readonly message: string;
}

export const NOT_CONFIRMED: AccessRefusal = { code: "NOQUORUM", message: UNCONFIRMED };
export const RECOVERING: AccessRefusal = {
  code: "LOADING",
  message: "the node is recovering its data; try again later",
};
export const RESTORING: AccessRefusal = { code: "LOADING", message: HELD };
export const WRONG_LOGIN: AccessRefusal = {
  code: "WRONGPASS",
  message: "invalid username-password pair or user is disabled.",
};

export type Credentials = readonly [name: string, password: string];

type Server = Pick<ServerContext, "users" | "refusedClients" | "restoreHold">;

/** What the check of a password means for its client. A wrong one is logged. */
export function loginAfter(
  verdict: Awaited<ReturnType<Users["verify"]>>,
  name: string,
  client: AnyClientFacts,
  { users, refusedClients, restoreHold }: Server,
): Login | AccessRefusal {
  if (verdict === "busy") return { code: "BUSY", message: "too many passwords are being checked; try again" };
  if (verdict === "unconfirmed") return NOT_CONFIRMED;
  // The users may have changed since the check.
  if (verdict !== "wrong") return users.isValid(verdict) ? verdict : WRONG_LOGIN;
  refusedClients.onLogin(name, client);
  // The restore may bring this user.
  return restoreHold.isHeld && !users.find(name)?.entry ? RESTORING : WRONG_LOGIN;
}

/** For the entrances whose clients log in before their first request. */
export async function logIn(
  credentials: Credentials | null,
  client: AnyClientFacts,
  server: Server,
): Promise<Login | AccessRefusal> {
  const { users } = server;
  if (credentials === null) {
    if (users.initial !== null && !(await users.confirm("default"))) return NOT_CONFIRMED;
    return users.initial === null ? { code: "NOAUTH", message: "Authentication required" } : { user: users.initial };
  }
  // While there are no users, credentials are ignored. A proxy may pass its own on.
  if (users.initial !== null && users.all.length === 1) return { user: users.initial };
  const [name, password] = credentials;
  if (!users.areKnown && !users.find(name)?.entry) return RECOVERING;
  return loginAfter(await users.verify(name, password), name, client, server);
}
