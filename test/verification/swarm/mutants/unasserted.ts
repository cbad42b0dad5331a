/** For mutants of the gate. An assertion would end their runs first, but the checkers have to notice the damage too. */
import { HashRanges } from "../../../../src/replica/gate/ranges.js";
import { around } from "./replaced.js";

export const writesWhileFrozen = around(HashRanges, "assertNotFrozen", () => undefined);
