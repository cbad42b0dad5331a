/** How a tool finds a cluster that has no configuration file, and proves itself at the ports of its peers. */
import type { NodeEntry } from "../../config/index.ts";
import { keepingSecrets, parseSecrets, readSecrets, type Secrets } from "../../config/secret.ts";
import { dialled } from "../../config/value-shapes.ts";
import type { Placement } from "../../map/index.ts";
import { atEachDial, type Trust } from "../../net/dial.ts";
import { keyOfSecret } from "../../net/secret-tls.ts";
import { CommandError, EXIT } from "./exit.ts";
import { type Access, askNode, type ClientCertificate } from "./node-client.ts";
import { readSecretFile, secureContextOf } from "./secrets.ts";

const ASK_MS = 5000;

export interface PeerOptions {
  /** Addresses, separated by commas. */
  readonly peers?: string;
  readonly cluster?: string;
  readonly secretFile?: string;
  readonly peerCa?: string;
}

/** What tools take from the configuration of a node. */
export interface ClusterFacts {
  readonly clusterId: string;
  readonly nodes: readonly NodeEntry[];
  readonly placement: Placement;
  readonly maxValueBytes: number;
}

function usage(text: string): never {
  throw new CommandError(EXIT.usage, text);
}

/** Null: the tool uses the Redis ports. */
export function peerProofOf(options: PeerOptions & ClientCertificate): Pick<Access, "tls" | "usesPeers"> | null {
  const { peers, cluster, secretFile, peerCa, clientCert, clientKey } = options;
  if (peers === undefined)
    return (cluster ?? secretFile ?? peerCa) === undefined
      ? null
      : usage("--cluster, --secret-file and --peer-ca need --peers");
  if (cluster === undefined) usage("--peers needs --cluster");
  if (peerCa !== undefined) {
    const trust = (): Trust => {
      const cert = readSecretFile("--client-cert", clientCert ?? usage("--peer-ca needs --client-cert"));
      const key = clientKey === undefined ? cert : readSecretFile("--client-key", clientKey);
      const ca = readSecretFile("--peer-ca", peerCa);
      return { context: secureContextOf({ cert, key, ca, minVersion: "TLSv1.3" }), cluster };
    };
    return { tls: atEachDial(() => [trust()]), usesPeers: true };
  }
  const keys = keepingSecrets(
    () => secretsOf(secretFile),
    (secret) => keyOfSecret(secret, cluster),
  );
  return { tls: atEachDial(keys), usesPeers: true };
}

function secretsOf(secretFile: string | undefined): Secrets {
  const { PLOGDB_SECRET: text = "", PLOGDB_SECRET_FILE: path = "" } = process.env;
  if (secretFile === undefined && text === "" && path === "") return [null];
  const [source, secrets] =
    secretFile !== undefined
      ? ["--secret-file:", readSecrets(secretFile)]
      : text === ""
        ? ["PLOGDB_SECRET_FILE:", readSecrets(path)]
        : ["the secret", parseSecrets(text)];
  return secrets.ok ? secrets.value : usage(`${source} ${secrets.problem}`);
}

/** Asks the first of the peers that answers. */
export async function askFacts({ peers = "", cluster }: PeerOptions, access: Access): Promise<ClusterFacts> {
  const problems: string[] = [];
  for (const text of peers.split(",").map((one) => one.trim())) {
    const address =
      dialled("10.0.0.1:7101").safeParse(text).data ??
      usage(`--peers: ${JSON.stringify(text)} is no address such as 10.0.0.1:7101`);
    const answer = await askNode(address, ["REPLICA", "FACTS"], ASK_MS, access);
    const facts = answer.kind === "text" ? (JSON.parse(answer.text) as ClusterFacts) : null; // the format of our own server
    if (facts !== null && facts.clusterId === cluster)
      return { ...facts, nodes: facts.nodes.map((node, replica) => ({ ...node, replica, client: node.peer })) };
    problems.push(`${text}: ${facts === null ? answer.text.trim() : `it belongs to the cluster ${facts.clusterId}`}`);
  }
  throw new CommandError(
    EXIT.failed,
    `no node of --peers answers; check the addresses, the secret and --cluster (${problems.join("; ")})`,
  );
}
