/** Searches one scope and describes the result. */
import { MUTANTS } from "../model/mutants.ts";
import { SCOPES } from "./scopes.ts";
import { Search, type SearchResult } from "./search.ts";
import { renderPath } from "./render-path.ts";

export interface ScopeReport extends Omit<SearchResult, "path"> {
  readonly scope: string;
  /** The path to the violation, if there is one. */
  readonly log: readonly string[];
}

/** `mutant` is a name or "". Every `healEvery`th state is continued without faults. */
export function runScope(name: string, maxStates: number, mutant: string, healEvery: number): ScopeReport {
  const scope = SCOPES.find((one) => one.name === name);
  if (scope === undefined) throw new Error(`there is no scope ${name}; --list names them`);
  const broken = MUTANTS.find((one) => one.name === mutant);
  if (mutant !== "" && broken === undefined) throw new Error(`there is no mutant ${mutant}`);
  const variant = broken === undefined ? {} : { hooks: broken.make(), checksLeaving: broken.byConsequences !== true };
  const search = new Search({ scope, maxStates, healEvery, ...variant });
  const { path, ...result } = search.run();
  return { scope: name, ...result, log: result.violation === null ? [] : renderPath(search.cache, path) };
}
