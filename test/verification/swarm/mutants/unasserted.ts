/** For mutants of the gate. An assertion would end their runs first, but the checkers have to notice the damage too. */
import { RecordWriter } from "../../../../src/replica/loop/record-writer.js";
import { around } from "./replaced.js";

export const writesWhileFrozen = around(RecordWriter, "takes", () => true);
