// Runs before each file of tests, except for long forms. The tag `long` skips a test, but `it.runIf(true)` overrides a tag.
import { beforeEach } from "vitest";

beforeEach(({ task, skip }) => skip(task.tags?.includes("long") === true));
