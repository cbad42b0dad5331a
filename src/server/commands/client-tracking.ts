/** The subcommands of CLIENT for caches in clients. state/tracking.ts invalidates them. */
import { type Task, waitFor } from "../../base/task.ts";
import { digitsAt, NOT_INTEGER, SYNTAX_ERROR } from "../../redis/plans/arguments.ts";
import { FILTERED, flags } from "../../redis/plans/command-entry.ts";
import { type ErrorPlan, error } from "../../redis/plans/data-plan.ts";
import { setOf, writeData } from "../../redis/plans/reply-data.ts";
import type { ReplyWriter } from "../../redis/resp/reply-writer.ts";
import type { Arguments } from "../../redis/resp/stored-arguments.ts";
import { change, type Handler, keylessEntries, reply, type ServerState, tasked } from "../calls/plan.ts";
import { redirectOf } from "../state/client-lines.ts";
import type { Client } from "../state/client.ts";
import type { ClientAnswers } from "../state/cluster-clients.ts";
import type { TrackingOptions } from "../state/tracker.ts";

const MAX_PREFIXES = 256;
const MAX_PREFIX_BYTES = 64 << 10;

const SWITCHES = ["bcast", "optin", "optout", "noloop"] as const;
const NO_TARGET = "ERR The client ID you want redirect to does not exist";
const RE_ENABLE = "before disabling tracking for this client, and then re-enabling it with a different mode.";

interface Request {
  readonly switches: Set<(typeof SWITCHES)[number]>;
  readonly prefixes: string[];
  id: number | null;
}

/** The connection with the id of REDIRECT. */
type Target = { readonly node: string | null; readonly user: string | null } | undefined;

function requestOf(args: Arguments): Request | ErrorPlan {
  const request: Request = { switches: new Set(), prefixes: [], id: null };
  for (let at = 3; at < args.argc; at++) {
    const word = SWITCHES.find((one) => args.is(at, one));
    if (word !== undefined) request.switches.add(word);
    else if (args.is(at, "prefix") && at + 1 < args.argc) request.prefixes.push(args.latin1(++at));
    else if (args.is(at, "redirect") && at + 1 < args.argc) {
      if (request.id !== null) return error("ERR A client can only redirect to a single other client");
      const digits = digitsAt(args, ++at);
      if (digits === null) return NOT_INTEGER;
      request.id = Number(digits);
    } else return SYNTAX_ERROR;
  }
  return request;
}

/** The new options of the client, or an error. */
function optionsOf(
  { switches, prefixes, id }: Request,
  { tracker, user }: Client,
  target: Target,
): TrackingOptions | string {
  if (id !== null && target === undefined) return NO_TARGET;
  if (target !== undefined && target.user !== user?.name && user?.rights.portable !== null) return NO_TARGET;
  const [mode = "default", second] = (["bcast", "optin", "optout"] as const).filter((one) => switches.has(one));
  const old = tracker?.options ?? { mode, prefixes: [] };
  if (mode !== "bcast" && prefixes.length > 0) return "ERR PREFIX option requires BCAST mode to be enabled";
  if ((old.mode === "bcast") !== (mode === "bcast")) return `ERR You can't switch BCAST mode on/off ${RE_ENABLE}`;
  if (second !== undefined)
    return mode === "bcast"
      ? "ERR OPTIN and OPTOUT are not compatible with BCAST"
      : "ERR You can't specify both OPTIN mode and OPTOUT mode";
  if (old.mode !== mode && ![old.mode, mode].includes("default"))
    return `ERR You can't switch OPTIN/OPTOUT mode ${RE_ENABLE}`;
  const all = [...old.prefixes, ...(mode === "bcast" && prefixes.length === 0 ? [""] : prefixes)];
  if (all.length > MAX_PREFIXES || all.join("").length > MAX_PREFIX_BYTES)
    return `ERR a connection has at most ${MAX_PREFIXES} prefixes, of ${MAX_PREFIX_BYTES} bytes together`;
  const redirect = id === null ? null : { id, node: target?.node ?? null };
  return (
    overlapOf(prefixes, old.prefixes) ?? {
      mode,
      isNoLoop: switches.has("noloop"),
      prefixes: [...new Set(all)],
      redirect,
    }
  );
}

function overlapOf(added: readonly string[], old: readonly string[]): string | null {
  for (const [at, prefix] of added.entries()) {
    const other = [...old, ...added.slice(at + 1)].find((one) => one.startsWith(prefix) || prefix.startsWith(one));
    if (other === undefined) continue;
    const which = old.includes(other) ? "an existing" : "another provided";
    return `ERR Prefix '${prefix}' overlaps with ${which} prefix '${other}'. Prefixes for a single client must not overlap.`;
  }
  return null;
}

function targetHere({ id }: Request, { clusterClients }: ServerState): Target {
  const found = id === null ? undefined : clusterClients.serve({ call: "list", id }).clients?.[0];
  return found && { node: null, user: found.user };
}

function* findTarget(request: Request, server: ServerState): Task<Target> {
  const here = targetHere(request, server);
  const { id } = request;
  if (here !== undefined || id === null) return here;
  const answers = yield* waitFor<ClientAnswers>(
    (done) => void server.clusterClients.ask({ call: "list", id }).then(done),
  );
  return [...answers].flatMap(([node, { clients = [] }]) => clients.map(({ user }) => ({ node, user })))[0];
}

const switchOff = change((out, client, server) => {
  server.tracking.disable(client);
  out.simple("OK");
});

const tracking: Handler = (args, { lastCommand }) => {
  const request = requestOf(args);
  if ("kind" in request) return request;
  if (!args.is(2, "on")) return args.is(2, "off") ? switchOff : SYNTAX_ERROR;
  const switchOn = (out: ReplyWriter, target: Target, server: ServerState, client: Client): void => {
    const options = optionsOf(request, client, target);
    if (typeof options === "string") out.error(options);
    else {
      server.tracking.enable(client, options);
      out.simple("OK");
    }
  };
  // The reads of a transaction are over before its other commands run.
  if (lastCommand === "exec") return error("ERR CLIENT TRACKING ON is not allowed inside a transaction");
  return tasked<Target>(function* (server) {
    yield (resume) => server.tracking.begin(resume);
    return yield* findTarget(request, server);
  }, switchOn);
};

const caching: Handler = (args, { lastCommand }) => {
  const wanted = args.is(2, "yes") ? "optin" : args.is(2, "no") ? "optout" : null;
  const word = args.latin1(2).toUpperCase();
  return change((out, { tracker }) => {
    if (tracker === null)
      out.error(
        "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled",
      );
    else if (wanted === null) out.error(SYNTAX_ERROR.text);
    else if (tracker.options.mode !== wanted)
      out.error(`ERR CLIENT CACHING ${word} is only valid when tracking is enabled in ${wanted.toUpperCase()} mode.`);
    else {
      // In a transaction this runs after the reads, and must not reach the command behind EXEC.
      if (lastCommand !== "exec") tracker.hasException = true;
      out.simple("OK");
    }
  });
};

const getRedirect: Handler = (_args, client) => reply((out) => out.integer(redirectOf(client)));

const trackingInfo: Handler = (_args, client) =>
  reply((out) => {
    const { tracker } = client;
    const { mode = "default", isNoLoop = false, prefixes = [] } = tracker?.options ?? {};
    const words = [
      tracker === null ? "off" : "on",
      mode !== "default" && mode,
      tracker?.hasException === true && (mode === "optin" ? "caching-yes" : "caching-no"),
      isNoLoop && "noloop",
      tracker?.isRedirectBroken === true && "broken_redirect",
    ].filter((word) => word !== false);
    writeData(out, { flags: setOf(words), redirect: redirectOf(client), prefixes: prefixes.toSorted() }, "latin1");
  });

export const TRACKING_ENTRIES = keylessEntries("connection", flags("noscript", "loading", "stale"), [
  ["client|caching", 3, "6.0.0", "Decides whether the keys of the next command are tracked.", caching],
  ["client|getredir", 2, "6.0.0", "Returns the connection that gets the invalidations.", getRedirect],
  ["client|tracking", -3, "6.0.0", "Reports changes of the keys that the client may have cached.", tracking, FILTERED],
  ["client|trackinginfo", 2, "6.2.0", "Returns the options of CLIENT TRACKING.", trackingInfo],
]);
