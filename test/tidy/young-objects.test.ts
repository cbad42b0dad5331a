// Goal: the objects of a request die young. V8 makes a function literal that is assigned to a property in its old
// generation. From there, the dead function keeps all that it can reach alive until the next full collection.
import { expect, it } from "vitest";
import { lineOf, projectFiles, withoutCommentsAndStrings } from "./project.ts";

const OF_REQUESTS =
  /^src\/(api\/(node(?!\/simulated)|calls)|executor(?!\/flushes)|replica|router|server\/calls|services\/keys)\/.*\.ts$/;
const ASSIGNED_FUNCTION = /(?<!typeof \w+)\.#?\w+ =\s+(async )?(\([^()]*\)(: [^=;]+)? =>|function\b)/g;

it("assigns no function literal to a property on the path of a request", () => {
  const places = projectFiles()
    .filter(({ path }) => OF_REQUESTS.test(path))
    .flatMap((file) =>
      [...withoutCommentsAndStrings(file.text).matchAll(ASSIGNED_FUNCTION)].map(
        ({ index }) => `${file.path}:${lineOf(file, index)}`,
      ),
    );
  expect(places, "pass the function as an argument, or call a method").toEqual([]);
});
