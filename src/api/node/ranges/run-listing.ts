/** Runs the work of a listing on the services of a node's present process. */
import { runTask, type Task } from "../../../base/task.ts";
import type { ListProblem } from "../../../executor/lists/list-loads.ts";
import type { Services } from "../../../services/services.ts";
import type { ServingNode } from "../serving.ts";

const NOT_ADDED: ListProblem = { code: "LOADING", message: "this node has not been added to its cluster yet" };

export type Work<Page> = (services: Services) => Task<Page | ListProblem>;

export function runListing<Page>(node: ServingNode, work: Work<Page>): Promise<Page | ListProblem> {
  return node.withServices<Page | ListProblem>("keys", (services) => {
    const { layout, config, clock } = services;
    if (layout.ranges.length === 0 || !layout.nodeIds.includes(config.nodeId)) return Promise.resolve(NOT_ADDED);
    return new Promise((resolve) => runTask(clock, work(services), resolve));
  });
}
