// What tests of the commands for backups need: a cluster, and an output that they can read.
import type { Output } from "../../src/tools/common/output.ts";

export { TestCluster } from "../support/test-cluster.ts";

/** Collects what a command prints. */
export class Printed implements Output {
  readonly json = true;
  readonly events: Readonly<Record<string, unknown>>[] = [];
  readonly lines: string[] = [];

  event(event: string, fields: Readonly<Record<string, unknown>>): void {
    this.events.push({ event, ...fields });
  }

  line(text: string): void {
    this.lines.push(text);
  }

  bold(text: string): string {
    return text;
  }

  dim(text: string): string {
    return text;
  }
}
