/** Connects the collection of dead keys with the parts of the node that it needs. */
import type { Key } from "../../base/key.js";
import { COLLECTION_LEVEL } from "../../base/levels.js";
import type { CollectionMessage } from "../../codec/collection.js";
import type { ReplicaId } from "../../paxos/ballot.js";
import type { Operation } from "../../values/operation.js";
import type { TurnLoop } from "../loop/turn.js";
import type { ReplicaParts } from "../parts.js";
import type { Losses } from "../peers/losses.js";
import type { PeerSessions } from "../peers/peer-sessions.js";
import { isReady } from "../peers/peers.js";
import type { ReplySink } from "../../values/keys.js";
import { Collection } from "./collection.js";

export interface ConnectedParts {
  readonly parts: ReplicaParts;
  readonly turns: TurnLoop;
  readonly sessions: PeerSessions;
  readonly losses: Losses;
  /** True if this replica may have no vote for some keys (P31). */
  readonly isRestoring: () => boolean;
  readonly isServing: () => boolean;
  readonly acceptsLoss: () => boolean;
  readonly mustYield: () => boolean;
  readonly expiredValues: () => number;
  readonly read: (key: Key, sink: ReplySink, tag: number) => void;
  readonly write: (key: Key, operation: Operation, sink: ReplySink, tag: number) => void;
  readonly onHorizons: () => void;
  readonly onAlarm: (text: string) => void;
}

export function connectCollection(connected: ConnectedParts): Collection {
  const { parts, turns, sessions, losses, isServing } = connected;
  const { context, store, identity, clock, ranges, collection: options } = parts;
  const boundLoss = (replica: ReplicaId): number =>
    replica === context.self ? context.loss : (identity.bindings.get(sessions.peer(replica).nodeId)?.loss ?? 0);
  const isAware = (peer: ReplicaId): boolean => sessions.peer(peer).version >= COLLECTION_LEVEL;
  const collection: Collection = new Collection(
    {
      context,
      store,
      slots: turns.slots,
      turns,
      after: (ticks, run) => {
        clock.after(ticks, () => {
          if (isServing()) run();
        });
      },
      send: (to: ReplicaId, message: CollectionMessage) => {
        if (to !== context.self) {
          if (isAware(to)) sessions.sendCollection(to, message);
        } else
          turns.afterTurn(() => {
            if (isServing()) collection.onMessage(to, message);
          });
      },
      acceptsLoss: connected.acceptsLoss,
      mustYield: connected.mustYield,
      expiredValues: connected.expiredValues,
      read: (key, sink) => connected.read(key, sink, 0),
      write: (key, operation, sink) => connected.write(key, operation, sink, 0),
      hasLoss: () =>
        context.lossOpen ||
        !context.mayVote ||
        !context.storeWorks ||
        connected.isRestoring() ||
        store.stats().corruptKeys > 0,
      boundLoss,
      isAware,
      missing: () => {
        const away = sessions.peers.filter((peer) => !isReady(peer)).map(({ nodeId }) => nodeId);
        const old = sessions.peers.filter(({ version }) => version < COLLECTION_LEVEL).map(({ nodeId }) => nodeId);
        return { away, old };
      },
      nameOf: (replica) => identity.nodeIds[replica] ?? "",
      isFenced: () => losses.isFenced,
      onHorizons: connected.onHorizons,
      onAlarm: connected.onAlarm,
    },
    ranges,
    options,
  );
  return collection;
}
