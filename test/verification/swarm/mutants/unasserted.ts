/** For mutants of the gate. An assertion would end their runs first, but the checkers have to notice the damage too. */
import { RecordWriter } from "../../../../src/replica/loop/record-writer.ts";
import { around } from "./replaced.ts";

export const writesWhileFrozen = around(RecordWriter, "takes", () => true);
