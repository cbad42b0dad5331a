// `node node.mjs NAME`: one of the nodes n1, n2 and n3. It only stores the data, and knows nothing of the chat.
import { openNode } from "plogdb";
import { ADDRESSES, CLUSTER } from "./chat.mjs";

const name = process.argv[2];
const nodes = Object.fromEntries(ADDRESSES.map((address, at) => [`n${at + 1}`, address]));
const node = await openNode({ cluster: CLUSTER, node: name, nodes, data: `data/${name}`, storage: { size: "64MiB" } });
await node.ready;
console.log(`${name} is ready`);
