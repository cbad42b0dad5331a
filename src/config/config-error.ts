/**
 * The error for an invalid configuration. It lists all problems at once: the place of each (file, line and column,
 * variable or flag), the key, the reason and the remedy.
 */
import { PlogError } from "../base/plog-error.ts";

export interface ConfigProblem {
  /** "plogdb.yaml:12:5", "PLOGDB_LISTEN" or "--listen". */
  readonly where: string;
  /** With dots, such as nodes.n2.peer. Empty: the whole configuration. */
  readonly key: string;
  /** What is wrong and what to write instead, in one sentence. */
  readonly message: string;
}

export class ConfigError extends PlogError {
  override readonly name = "ConfigError";
  declare readonly code: "CONFIG";
  readonly problems: readonly ConfigProblem[];

  constructor(problems: readonly ConfigProblem[]) {
    super("CONFIG", problems.map(problemLine).join("\n"));
    this.problems = problems;
  }
}

function problemLine(problem: ConfigProblem): string {
  const key = problem.key === "" ? "" : `${problem.key}: `;
  return `${problem.where}: ${key}${problem.message}`;
}
