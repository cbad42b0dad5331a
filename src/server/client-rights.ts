/** The users of a server, for the clients of the library. As at the HTTP port, a call needs the rights of the commands that do the same. */
import { clientBytes, userKey } from "../base/key.ts";
import { PlogError } from "../base/plog-error.ts";
import type { NameSpan } from "../replica/group-names.ts";
import type { LogIn } from "../services/hosted-node.ts";
import { spanOfPrefix } from "../services/keys/ranges.ts";
import { logIn, permitOf } from "./http/access.ts";
import { HttpError } from "./http/http-error.ts";
import { isPeerPortOpen } from "./state/access/peer-guard.ts";
import type { ServerContext } from "./state/server-context.ts";
import type { User } from "./state/users.ts";

/** Behind a prefix, only a pattern that ends with a star matches it. */
const ANY_REST = "\xff\0 any key";

export function clientLogins(context: ServerContext): LogIn {
  return async (credentials, address, port) => {
    const isPeer = port === "peer" && credentials === null;
    if (isPeer && !isPeerPortOpen(context.config)) return null;
    const bytesOf = (text: string): string => Buffer.from(text).toString("latin1");
    const given = credentials && ([bytesOf(credentials.user), bytesOf(credentials.password)] as const);
    const login = await logIn(context, given, address).catch(rethrow);
    const { user } = login;
    if (given !== null && given[0] !== user.name) throw new PlogError("DENIED", "the cluster has no such user");
    const permit = permitOf(context, login, address, "toplevel");
    return {
      user: user.name,
      checkLogin: () => {
        if (!context.users.isValid(login) || !user.rules.isOn)
          throw new PlogError("DENIED", "the user was removed, replaced or switched off", "not-applied");
      },
      permit: (command, on) => {
        if (isPeer && !user.isShared) return; // nobody has changed "default"
        const key = on === null ? "0" : typeof on === "string" ? clientBytes(on) : prefixAround(on, user) + ANY_REST;
        try {
          permit([...command.split(" "), key, ...(command.endsWith("streams") ? ["0"] : [])]); // an id follows each stream
        } catch (error) {
          rethrow(error);
        }
      },
      doubt: () => context.users.doubtAbout(user),
      confirm: () => context.users.confirm(user.name),
      watch: (onChange) => {
        context.rightsWatchers.add(onChange);
        return () => context.rightsWatchers.delete(onChange);
      },
    };
  };
}

/** A listing that left out the keys of others would look complete, so it is refused. */
function prefixAround({ low, high }: NameSpan, { rights }: User): string {
  const prefixes = (rights.visibleKeys(0) ?? ["*"]).flatMap((pattern) => /^([^*?[\\]*)\*$/.exec(pattern)?.[1] ?? []);
  const around = prefixes.filter((prefix) => {
    const span = spanOfPrefix(userKey(prefix));
    return span.low <= low && high <= span.high;
  });
  const [longest] = around.toSorted((a, b) => b.length - a.length);
  if (longest !== undefined) return longest;
  throw new PlogError(
    "DENIED",
    "the user may list only within a prefix whose keys it may all read, as with ~prefix*",
    "not-applied",
  );
}

function rethrow(error: unknown): never {
  if (!(error instanceof HttpError)) throw error;
  const code = error.status !== 503 ? "DENIED" : error.code === "BUSY" ? "BUSY" : "LOADING";
  throw new PlogError(code, error.message, "not-applied");
}
