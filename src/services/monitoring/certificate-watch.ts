/**
 * Notices renewed files of certificates and secrets. It compares their contents, because Kubernetes and certbot swap links, for which the
 * files get no event. Each section of the configuration is renewed by itself, and only with files that pass all checks.
 */
import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { isDeepStrictEqual } from "node:util";
import type { Logger } from "pino";
import type { Clock } from "../../base/clock.ts";
import { shareSecret } from "../../config/secret.ts";
import { OpenError } from "../common/open-error.ts";
import { type NodeSecrets, type SecretSettings, secretsOf } from "../common/tls.ts";
import { certificatesOf, checkFiles, type Files, type Names, pathsOf, SECTIONS } from "./certificates.ts";
import type { Vitals } from "./vitals.ts";

/** Files count when they are equal at two looks in a row, so that their writer has ended. */
const LOOK_MS = 1000;
const SHARES_NONE =
  "the file has none of the present secrets; list the new secret beside the old one first, or reload or restart the node";

export interface CertificateUser {
  readonly config: () => Files & Names & SecretSettings;
  readonly secrets?: NodeSecrets | undefined;
  /** Takes the sections that are not null into use. Throws an OpenError. */
  readonly renew: (files: Files) => void;
  readonly vitals: Pick<Vitals, "certificates">;
  /** The watch ends with its timers. */
  readonly clock: Clock;
  readonly log: Logger;
}

export function watchCertificates(user: CertificateUser): void {
  for (const section of SECTIONS) if (user.config()[section] !== null) watchSection(section, user);
  if (user.secrets !== undefined) watchSecrets(user.secrets, user);
}

function watchSection(section: keyof Files, user: CertificateUser): void {
  const { config, renew, vitals, log } = user;
  const use = (isRenewal: boolean): void => {
    const files = { ...config(), tls: null, httpTls: null, peerTls: null, [section]: config()[section] };
    checkFiles(files);
    const reports = certificatesOf(files);
    renew(files);
    vitals.certificates = vitals.certificates.map(
      (old) => reports.find(({ setting }) => setting === old.setting) ?? old,
    );
    if (isRenewal) log.info(`${section}: new connections use the renewed certificate files`);
  };
  watchFiles(user, "certificates", () => pathsOf(config()[section]), use);
}

function watchSecrets(secrets: NodeSecrets, user: CertificateUser): void {
  const { config, log } = user;
  const use = (): void => {
    const next = secretsOf(config());
    if (next === null || isDeepStrictEqual(next, secrets.inUse)) return;
    if (!shareSecret(next, secrets.inUse)) throw new OpenError("CONFIG", `secretFile: ${SHARES_NONE}`);
    secrets.renew(next);
    log.info("secretFile: the node uses the changed secrets");
  };
  watchFiles(user, "secrets", () => [config().secretFile ?? []].flat(), use);
}

/** `use` throws an OpenError if it refuses the files. */
function watchFiles(
  { clock, log }: CertificateUser,
  what: string,
  paths: () => readonly string[],
  use: (isRenewal: boolean) => void,
): void {
  // The files can have changed during the start, so none count as used yet.
  let [seen, used, refused] = ["", "", ""];
  const tryThem = (): void => {
    try {
      use(used !== "" || refused !== "");
      used = seen;
    } catch (error) {
      if (!(error instanceof OpenError)) throw error;
      if (refused !== seen) log.warn(`the node keeps the ${what} that it has: ${error.message}`);
      refused = seen; // they are tried again, because a certificate can become valid later
    }
  };
  const look = async (): Promise<void> => {
    const before = seen;
    seen = await digestOf(paths());
    if (seen === before && seen !== used) tryThem();
    clock.after(LOOK_MS, () => void look());
  };
  void look();
}

async function digestOf(paths: readonly string[]): Promise<string> {
  const hash = createHash("sha256");
  for (const path of paths) hash.update(await readFile(path).catch(String));
  return hash.digest("hex");
}
