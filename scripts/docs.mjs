// `npm run docs`: writes the API reference as HTML. `npm pack` calls it, so the package contains the reference.
// @ts-check
import { join } from "node:path";
import { npmScript } from "./options.mjs";
import { readReference } from "./reference.mjs";
import { root } from "./steps.mjs";

const { json } = npmScript("docs", "Writes the API reference to build/api.").parse().opts();
const directory = join(root, "build/api");
const { typedoc, project } = await readReference();
await typedoc.generateDocs(project, directory);
if (typedoc.logger.hasErrors()) process.exit(1);
const index = join(directory, "index.html");
console.log(json === true ? JSON.stringify({ index }) : index);
